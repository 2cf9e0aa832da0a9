package cluster

import (
	"context"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Setting is one setting of a topic. It is zero if the brokers do not tell it.
type Setting struct {
	Text    string
	IsKnown bool
	IsOwn   bool // it is set for the topic, and is no default of the brokers
}

// Or returns the setting as a number, or unknown if it is none.
func (s Setting) Or(unknown int64) int64 {
	n, err := strconv.ParseInt(s.Text, 10, 64)
	if err != nil {
		return unknown
	}
	return n
}

// Settings are those of a topic. In the zero value, none is known. Some hosted brokers leave
// settings out, so one may be unknown although Err is nil.
type Settings struct {
	Err error // why none is known

	// Policy is cleanup.policy, for messages. Compacts and Deletes say what it lists.
	Policy            Setting
	Compacts, Deletes bool
	// HasAppendTime says that the brokers replace the timestamps of records.
	HasAppendTime bool

	RetentionMs, RetentionBytes, CompactionLagMs, DeleteRetentionMs Setting

	all map[string]Setting
}

// Get returns a setting that has no field.
func (s Settings) Get(name string) Setting { return s.all[name] }

// MayCompact reports whether the topic is compacted, or the brokers do not tell.
func (s Settings) MayCompact() bool { return s.Compacts || !s.Deletes }

// OnlyCompacts reports whether compaction is known to be all that removes records.
func (s Settings) OnlyCompacts() bool { return s.Compacts && !s.Deletes }

// ReadSettings asks for the settings of topics in one request, which needs DESCRIBE_CONFIGS on
// each. The map has every topic, also with an error: the request has failed, or access to a topic
// is denied. Other errors, such as that of a missing topic, are only in Settings.Err.
func ReadSettings(ctx context.Context, cl *kgo.Client, topics ...string) (map[string]Settings, error) {
	return readSomeSettings(ctx, cl, nil, topics)
}

// readSomeSettings is ReadSettings for the settings with some names; nil stands for all.
func readSomeSettings(ctx context.Context, cl *kgo.Client, names, topics []string) (map[string]Settings, error) {
	found := make(map[string]Settings, len(topics))
	if len(topics) == 0 {
		return found, nil
	}
	req := kmsg.NewPtrDescribeConfigsRequest() // kadm would leave out the topics after a denied one
	for _, topic := range topics {
		found[topic] = Settings{Err: kerr.UnknownTopicOrPartition} // unless the response has it
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: names})
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		for _, topic := range topics {
			found[topic] = Settings{Err: err}
		}
		return found, err
	}
	var denied error
	for _, r := range resp.Resources {
		s := parseSettings(r)
		found[r.ResourceName] = s
		if IsDenied(s.Err) {
			denied = s.Err
		}
	}
	return found, denied
}

func parseSettings(r kmsg.DescribeConfigsResponseResource) Settings {
	if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
		return Settings{Err: err}
	}
	all := make(map[string]Setting, len(r.Configs))
	for _, c := range r.Configs {
		if c.Value != nil {
			all[c.Name] = Setting{Text: *c.Value, IsKnown: true, IsOwn: c.Source == kmsg.ConfigSourceDynamicTopicConfig}
		}
	}
	policy := all["cleanup.policy"]
	return Settings{
		Policy:            policy,
		Compacts:          strings.Contains(policy.Text, "compact"),
		Deletes:           strings.Contains(policy.Text, "delete"),
		HasAppendTime:     all["message.timestamp.type"].Text == "LogAppendTime",
		RetentionMs:       all["retention.ms"],
		RetentionBytes:    all["retention.bytes"],
		CompactionLagMs:   all["min.compaction.lag.ms"],
		DeleteRetentionMs: all["delete.retention.ms"],
		all:               all,
	}
}
