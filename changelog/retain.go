package changelog

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// OldLog describes a changelog whose records have event times far in the past. Its configuration no
// longer protects them.
type OldLog struct {
	// Topic is the name of the changelog, and Store the name of its store.
	Topic, Store string
	// Kind decides which setting protects the records: retention.ms for Windowed and JoinBuffer,
	// min.compaction.lag.ms for Versioned.
	Kind Kind
	// At is the time that the store has reached, for messages.
	At time.Time
	// Lag is for Versioned: records that are younger must not be compacted. Zero means all records.
	Lag time.Duration
}

// setting returns the configuration that protects the records.
func (o OldLog) setting() (key, value string) {
	switch {
	case o.Kind != Versioned:
		return retentionMS, unlimited
	case o.Lag == 0:
		return compactionLag, strconv.FormatInt(1<<63-1, 10)
	}
	return compactionLag, strconv.FormatInt(o.Lag.Milliseconds(), 10)
}

// Protect changes the topic's configuration so that the broker keeps the records that the store
// still needs. Otherwise the broker may delete or compact them, because it compares their event
// times with its own clock. Protect returns when the leaders of all partitions have the new
// configuration. So records that are written afterwards are safe. Protect does not change a
// configuration that keeps the records, or keeps them for longer.
//
// If the broker refuses the change, the error is a [TopicError] with the command to run. Other
// errors may be temporary.
func Protect(ctx context.Context, cl *kgo.Client, o OldLog) error {
	meta := kmsg.NewPtrMetadataRequest()
	of := kmsg.NewMetadataRequestTopic()
	of.Topic = kmsg.StringPtr(o.Topic)
	meta.Topics = append(meta.Topics, of)
	found, err := meta.RequestWith(ctx, cl)
	if err != nil {
		return fmt.Errorf("look up the leaders of %s: %w", o.Topic, err)
	}
	leaders := make(map[int32]bool)
	for _, t := range found.Topics {
		if err := codeError(t.ErrorCode); err != nil {
			return fmt.Errorf("look up the leaders of %s: %w", o.Topic, err)
		}
		for _, p := range t.Partitions {
			if p.Leader < 0 {
				return fmt.Errorf("look up the leader of %s/%d: %w", o.Topic, p.Partition, kerr.LeaderNotAvailable)
			}
			leaders[p.Leader] = true
		}
	}
	for leader := range leaders {
		for gap := ensureFirstGap; ; gap = min(2*gap, ensureLastGap) {
			protects, err := o.protects(ctx, cl, leader)
			if err != nil {
				return err
			}
			if protects {
				break
			}
			// Once may not be enough: another instance may set a lower value at the same moment.
			if err := o.alter(ctx, cl, found); err != nil {
				return err
			}
			select {
			case <-ctx.Done():
				return fmt.Errorf("waiting until broker %d knows the new configuration of %s: %w", leader, o.Topic,
					context.Cause(ctx))
			case <-time.After(gap):
			}
		}
	}
	return nil
}

func (o OldLog) alter(ctx context.Context, cl *kgo.Client, found *kmsg.MetadataResponse) error {
	key, value := o.setting()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	res := kmsg.NewIncrementalAlterConfigsRequestResource()
	res.ResourceType, res.ResourceName = kmsg.ConfigResourceTypeTopic, o.Topic
	c := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
	c.Name, c.Op, c.Value = key, kmsg.IncrementalAlterConfigOpSet, kmsg.StringPtr(value)
	res.Configs = append(res.Configs, c)
	req.Resources = append(req.Resources, res)
	resp, err := req.RequestWith(ctx, cl)
	if err != nil && cannotAlter(ctx, kadm.NewClient(cl)) {
		return o.refusal(errCannotAlter, "set it with the tools of your Kafka service")
	}
	if err != nil {
		return fmt.Errorf("set %s of %s: %w", key, o.Topic, err)
	}
	for _, r := range resp.Resources {
		err := codeError(r.ErrorCode)
		if err == nil {
			continue
		}
		if !final(err) {
			return fmt.Errorf("set %s of %s: %w", key, o.Topic, err)
		}
		if r.ErrorMessage != nil && *r.ErrorMessage != "" {
			err = fmt.Errorf("%w: %s", err, *r.ErrorMessage)
		}
		e := ensurer{broker: "BROKER:9092"}
		if len(found.Brokers) > 0 {
			e.broker = net.JoinHostPort(found.Brokers[0].Host, strconv.Itoa(int(found.Brokers[0].Port)))
		}
		return o.refusal(err, "allow this client ALTER_CONFIGS on the topic, or "+e.commandFor(o.Topic, key, value))
	}
	return nil
}

func (o OldLog) refusal(cause error, remedy string) error {
	key, value := o.setting()
	return &TopicError{o.Topic, fmt.Sprintf("event times of store %q are at %s, "+
		"so far back that the broker would remove records that it still needs, and %s cannot be set to %s: %v",
		o.Store, o.At.UTC().Format(time.RFC3339), key, value, cause), remedy}
}

// protects reports whether a broker has a configuration that protects the records.
func (o OldLog) protects(ctx context.Context, cl *kgo.Client, broker int32) (bool, error) {
	key, value := o.setting()
	req := kmsg.NewPtrDescribeConfigsRequest()
	res := kmsg.NewDescribeConfigsRequestResource()
	res.ResourceType, res.ResourceName, res.ConfigNames = kmsg.ConfigResourceTypeTopic, o.Topic, []string{key}
	req.Resources = append(req.Resources, res)
	resp, err := cl.Broker(int(broker)).RetriableRequest(ctx, req)
	if err != nil {
		return false, fmt.Errorf("read %s of %s at broker %d: %w", key, o.Topic, broker, err)
	}
	for _, r := range resp.(*kmsg.DescribeConfigsResponse).Resources {
		if err := codeError(r.ErrorCode); err != nil {
			return false, fmt.Errorf("read %s of %s at broker %d: %w", key, o.Topic, broker, err)
		}
		for _, c := range r.Configs {
			if c.Name != key || c.Value == nil {
				continue
			}
			if *c.Value != "" && !shorter(key, *c.Value, value) {
				return true, nil
			}
		}
	}
	return false, nil
}
