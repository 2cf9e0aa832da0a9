package overview

import (
	"context"
	"encoding/json/v2"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
)

const (
	failureVersion = 1
	failuresRead   = 500 // of the newest; a crash loop repeats them until compaction
)

// failure is a RecordError that has ended an instance. The committed offset does not name the
// record, and the log may be gone with its pod.
type failure struct {
	Version   int              `json:"version"`
	At        time.Time        `json:"at"`
	Task      string           `json:"task"`
	Stage     string           `json:"stage"`
	Node      string           `json:"node"`
	Error     string           `json:"error"`
	Skip      string           `json:"skip"`
	Topic     string           `json:"topic"`
	Partition int32            `json:"partition"`
	Offset    int64            `json:"offset"`
	Committed map[string]int64 `json:"committed"` // by input of the task
}

// RecordFailure leaves a failure in Kafka for the verb status.
func RecordFailure(ctx context.Context, cfg admin.Config, e *kolk.RecordError) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	c, err := admin.Open(ctx, cfg)
	if err != nil {
		return err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, c.Client.Close)() // a record that is on its way ignores ctx
	committed, err := c.Committed(ctx, false)
	if err != nil {
		return err
	}
	id := parseTask(e.Task)
	f := failure{failureVersion, time.Now().UTC(), e.Task, e.Stage, e.Node, cut(e.Err.Error()), e.Skip, e.Topic,
		id.Partition, e.Offset, make(map[string]int64)}
	for _, s := range subsOf(c) {
		for _, o := range committed {
			if s.ID == id.Sub && o.Partition == id.Partition && slices.Contains(s.Topics, o.Topic) {
				f.Committed[o.Topic] = o.Next
			}
		}
	}
	r := &kgo.Record{Topic: admin.FailuresTopic(c.Application), Key: []byte(e.Task)}
	if r.Value, err = Marshal(f); err != nil {
		return err
	}
	return c.Retry(ctx, "failure", func() error {
		_, err := changelog.Ensure(ctx, c.Admin, []changelog.Spec{{Name: r.Topic, Kind: changelog.KeyValue, Partitions: 1,
			Replicas: c.Internal.Replicas, Common: c.Internal.Config, For: "failures"}})
		if err != nil {
			return err
		}
		return c.Client.ProduceSync(ctx, r).FirstErr()
	})
}

// cut limits a text that may have a whole record.
func cut(text string) string {
	if len(text) > 1000 {
		return strings.ToValidUTF8(text[:1000], "") + "…"
	}
	return text
}

func readFailures(ctx context.Context, c *admin.Client) (map[string]failure, error) {
	ranges, err := c.Ranges(ctx, admin.Stable, admin.FailuresTopic(c.Application))
	if cluster.IsGone(err) {
		return nil, nil
	} else if err != nil || len(ranges) == 0 {
		return nil, err
	}
	r, byTask := ranges[0], make(map[string]failure)
	r.From = max(r.From, r.End-failuresRead)
	return byTask, c.Read(ctx, r, func(record changelog.Record) error {
		var f failure
		if delete(byTask, string(record.Key)); json.Unmarshal(record.Value, &f) == nil && f.Version == failureVersion {
			byTask[string(record.Key)] = f
		}
		return nil
	})
}

// holds reports whether a task has not got past its failure.
func (t *triage) holds(f failure) bool {
	if f.Skip != "" {
		left, ok := t.partitions[f.Topic][f.Partition]
		return ok && left.lag > 0 && (left.committed == nil || *left.committed <= f.Offset)
	}
	for topic, then := range f.Committed {
		if now := t.partitions[topic][f.Partition].committed; now == nil || *now != then {
			return false
		}
	}
	// A timer passes without a new offset.
	return len(f.Committed) > 0 && !slices.ContainsFunc(t.members, func(m member) bool {
		return m.report.Instance.State != "unreachable"
	})
}

func (t *triage) checkFailures() {
	var open []failure
	skip := []string{"run"}
	for _, task := range slices.Sorted(maps.Keys(t.failures)) {
		if f := t.failures[task]; t.holds(f) {
			if open = append(open, f); f.Skip != "" {
				skip = append(skip, "--skip", f.Skip)
			}
		}
	}
	for _, f := range open {
		a := Attention{Severity: Critical, Kind: "failure", Subject: "task " + f.Task, Tasks: []string{f.Task}, Node: f.Node,
			Problem: fmt.Sprintf("ended an instance at %s: %s at %q: %s", f.At.Format(time.RFC3339), f.Stage, f.Node, f.Error)}
		if f.Skip == "" {
			a.Problem = "an error " + a.Problem
			a.Remedy = "no input record can be skipped for it; correct the cause, or set an error policy"
		} else {
			a.Problem, a.Command = "record "+f.Skip+" "+a.Problem, t.command(skip...)
			a.Remedy = "correct the cause, or lose the record: start all instances with --skip; do not move the offsets"
		}
		t.add(f.Task, a)
	}
	if t.failuresErr != nil && len(t.members) == 0 {
		t.add("", Attention{Severity: Info, Kind: "failure", Subject: "topic " + admin.FailuresTopic(t.application),
			Problem: "the last failures cannot be read: " + t.failuresErr.Error(), Remedy: "read the logs of the instances"})
	}
}
