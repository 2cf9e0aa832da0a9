// Package doctor checks whether a cluster is fit for an application: brokers, ACLs, replication,
// topic settings and transactions.
package doctor

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/cluster/markers"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The levels of findings.
const (
	OK        = "ok"
	Unchecked = "unchecked"
	Warning   = "warning" // it can do harm later
	Problem   = "problem" // it does harm now, or stops a start
)

// Finding is a result of a check.
type Finding struct {
	Check    string   `json:"check"`
	Level    string   `json:"level"`
	Subjects []string `json:"subjects"`
	Text     string   `json:"text"`
	Remedy   string   `json:"remedy,omitempty"`
}

// Options say what the application needs.
type Options struct {
	Role          admin.Role // whose ACLs the client must have; if empty, those of an instance give a warning
	IsExactlyOnce bool
	Session       time.Duration    // Config.SessionTimeout
	Notices       *[]notice.Notice // where the client puts its notices
	SharedOutputs []string
}

// Report has the findings of all checks.
type Report struct {
	Findings     []Finding             `json:"findings"`
	Transactions []markers.Transaction `json:"transactions"`
}

// Problems returns the number of findings of that level.
func (r *Report) Problems() (n int) {
	for _, f := range r.Findings {
		if f.Level == Problem {
			n++
		}
	}
	return n
}

type examiner struct {
	Report
	Options
	c       *admin.Client
	check   string
	ok      string             // what the check says if it finds nothing
	topics  []kadm.TopicDetail // all that the application uses, as far as they exist and are visible
	configs map[string]cluster.Settings
}

// Examine runs all checks. It changes nothing. A check that fails is a finding.
func Examine(ctx context.Context, c *admin.Client, o Options) *Report {
	x := &examiner{Options: o, c: c, configs: make(map[string]cluster.Settings)}
	x.Transactions = []markers.Transaction{}
	for _, check := range []struct {
		name, ok string
		run      func(context.Context) error
	}{
		{"brokers", "", x.brokers},
		{"ACLs", "the brokers report none as missing", x.acls},
		{"topics", "they have the settings that the application needs", x.topicSettings},
		{"replication", "each partition survives the loss of a broker", x.replication},
		{"transactions", "none hangs", x.transactions},
		{"writers", "", x.otherWriters},
		{"keys", "", x.keys},
	} {
		x.check, x.ok = check.name, check.ok
		before := len(x.Findings)
		if err := check.run(ctx); err != nil {
			x.add(Problem, "", "the check has failed: "+err.Error(), "")
		} else if len(x.Findings) == before {
			x.add(OK, "", x.ok, "")
		}
	}
	return &x.Report
}

// add notes a finding. Subjects with the same text share one.
func (x *examiner) add(level, subject, text, remedy string) {
	i := slices.IndexFunc(x.Findings, func(f Finding) bool {
		return f.Check == x.check && f.Text == text && f.Remedy == remedy
	})
	if i < 0 {
		i, x.Findings = len(x.Findings), append(x.Findings, Finding{x.check, level, []string{}, text, remedy})
	}
	if f := &x.Findings[i]; subject != "" && !slices.Contains(f.Subjects, subject) {
		f.Subjects = append(f.Subjects, subject)
	}
}

// settings are those of a broker.
type settings map[string]string

func settingsOf(all kadm.ResourceConfigs, err error) (settings, error) {
	out := make(settings)
	for _, r := range all {
		err = cmp.Or(err, r.Err)
		for _, c := range r.Configs {
			out[c.Key] = c.MaybeValue()
		}
	}
	return out, err
}

// number returns 0 for a setting that is not known.
func (s settings) number(key string) int {
	n, _ := strconv.Atoi(s[key])
	return n
}

// metadataWithIDs is the first version of the request that has topic ids.
const metadataWithIDs = 10

func (x *examiner) brokers(ctx context.Context) error {
	all, err := x.c.Admin.ApiVersions(ctx)
	if err != nil {
		return err
	}
	needs := []kmsg.Key{kmsg.JoinGroup, kmsg.DeleteRecords}
	if x.IsExactlyOnce {
		needs = append(needs, kmsg.InitProducerID, kmsg.TxnOffsetCommit, kmsg.EndTxn)
	}
	for _, b := range all.Sorted() {
		name := fmt.Sprint("broker ", b.NodeID)
		if b.Err != nil {
			x.add(Problem, name, "no response: "+b.Err.Error(), "check the broker, and its advertised.listeners")
			continue
		}
		if v, _ := b.KeyMaxVersion(kmsg.Metadata.Int16()); v < metadataWithIDs {
			x.add(Problem, name, "has no topic ids, like Kafka before 2.8, so a recreated topic goes unnoticed",
				"upgrade the broker, or delete all state directories with each reset, and each restore of a savepoint")
		} else {
			x.add(OK, name, "version by its requests: "+plausibleVersion(b.VersionGuess()), "")
		}
		for _, key := range needs {
			if _, ok := b.KeyMaxVersion(key.Int16()); !ok {
				x.add(Problem, name, "lacks the request "+key.Name(), "see docs/requirements.md")
			}
		}
		x.brokerSettings(ctx, name, b.NodeID, len(all))
	}
	isAffected, err := x.c.Markers().AreAffected(ctx)
	if isAffected && x.IsExactlyOnce {
		x.add(Warning, "", "Kafka 4.3 and 4.4 lose transaction markers when a partition has no leader (KAFKA-20734)",
			"replicate all topics, and run `doctor` after an outage (docs/requirements.md)")
	}
	return err
}

func (x *examiner) brokerSettings(ctx context.Context, name string, id int32, brokers int) {
	s, err := settingsOf(x.c.Admin.DescribeBrokerConfigs(ctx, id))
	if err != nil {
		x.add(Unchecked, name, "its settings cannot be read: "+err.Error(), "grant DESCRIBE_CONFIGS on the cluster")
	}
	atLeast := func(level, key string, least int, harm string) {
		if n := s.number(key); n > 0 && n < least {
			x.add(level, name, fmt.Sprintf("%s is %d: %s", key, n, harm), fmt.Sprint("raise it to ", least))
		}
	}
	atLeast(Warning, "offset.metadata.max.bytes", 4096, "tasks with many stores cannot commit")
	atLeast(Warning, "offsets.retention.minutes", 7*24*60, "an application that stops for longer loses its offsets")
	if x.IsExactlyOnce {
		atLeast(Problem, "transaction.max.timeout.ms", int(x.c.TransactionTimeout.Milliseconds()),
			"Config.TransactionTimeout is refused")
		x.coordinators(ctx, name, s, cluster.OfTransactions, brokers)
	}
	x.coordinators(ctx, name, s, cluster.OfGroups, brokers)
	const shortest, longest, refused = "group.min.session.timeout.ms", "group.max.session.timeout.ms",
		"%s is %d: Config.SessionTimeout, %v, is refused"
	switch session := int(x.Session.Milliseconds()); {
	case session > 0 && session < s.number(shortest):
		x.add(Problem, name, fmt.Sprintf(refused, shortest, s.number(shortest), x.Session), "raise the timeout")
	case s.number(longest) > 0 && session > s.number(longest):
		x.add(Problem, name, fmt.Sprintf(refused, longest, s.number(longest), x.Session), "lower the timeout")
	}
	if s["log.cleaner.enable"] == "false" {
		x.add(Warning, name, "log.cleaner.enable is false: changelogs are never compacted, so they and their restores grow",
			"set it to true")
	}
}

// coordinators checks that a broker can create the topic of coordinators. Once the topic exists,
// the check of replication judges it.
func (x *examiner) coordinators(ctx context.Context, name string, s settings, k cluster.Coordinators, brokers int) {
	if problem, remedy := cluster.Exceeds(s, k.MinISR, brokers); problem != "" {
		x.add(Warning, name, problem+": the brokers may refuse every transaction", remedy)
	}
	problem, remedy := cluster.Exceeds(s, k.Replicas, brokers)
	if problem == "" {
		return
	}
	found, err := x.c.Admin.Metadata(ctx, k.Topic)
	switch err = cmp.Or(err, found.Topics[k.Topic].Err); {
	case cluster.IsGone(err):
		x.add(Problem, name, problem+": "+k.Topic+" cannot be created, so no instance starts", remedy)
	case err != nil:
		x.add(Warning, name, problem+": no instance starts unless "+k.Topic+" exists, which cannot be looked up", remedy)
	}
}

func (x *examiner) acls(ctx context.Context) error {
	c, role, level := x.c, cmp.Or(x.Role, admin.Runs), Problem
	if x.Role == "" {
		level = Warning // these may be the credentials of an operator
	}
	needs := slices.DeleteFunc(admin.ACLs(c.Resolved(), c.Application, c.DeadLetters, role), func(a admin.ACL) bool {
		return a.IsOptional || a.IsPrefix && role == admin.Runs && !x.IsExactlyOnce
	})
	missing, err := c.MissingACLs(ctx, needs)
	if len(missing) > 0 {
		x.add(level, "", fmt.Sprintf("these credentials lack ACLs of the role %q", role), "grant "+admin.Grants(missing))
	}
	if !c.HasTopology() {
		x.add(Unchecked, "", "those of topics need the topology", ownBinary)
	}
	return err
}

const ownBinary = "run `doctor` in the application's own binary"
