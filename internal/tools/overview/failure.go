package overview

import (
	"context"
	"encoding/json/v2"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/global"
	"github.com/kolkstreams/kolk/internal/notice"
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
	if e.Task == global.TaskName { // no committed offset would tell when the failure is over
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	c, err := admin.Open(ctx, cfg)
	if err != nil {
		return err
	}
	defer c.Close()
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
	value, err := Marshal(f)
	if err != nil {
		return err
	}
	t := failuresTable(c)
	return c.Retry(ctx, "failure", func() error {
		if err = t.Create(ctx); err == nil {
			_, err = t.Write(ctx, map[string][]byte{e.Task: value})
		}
		return err
	})
}

func failuresTable(c *admin.Client) cluster.Table {
	return c.Table(admin.FailuresTopic(c.Application), "failures")
}

// cut limits a text that may have a whole record.
func cut(text string) string {
	if len(text) > 1000 {
		return strings.ToValidUTF8(text[:1000], "") + "…"
	}
	return text
}

func readFailures(ctx context.Context, c *admin.Client) (map[string]failure, error) {
	r, err := failuresTable(c).Range(ctx, cluster.Stable)
	if err != nil {
		return nil, err
	}
	r.From = max(r.From, r.End-failuresRead)
	entries, err := failuresTable(c).Entries(ctx, r, "")
	byTask := make(map[string]failure)
	for task, e := range entries {
		if f := (failure{}); json.Unmarshal(e.Value, &f) == nil && f.Version == failureVersion {
			byTask[task] = f
		}
	}
	return byTask, err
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
		a := Attention{Severity: notice.Critical, Kind: "failure", Subject: "task " + f.Task, Tasks: []string{f.Task},
			Node: f.Node,
			Problem: fmt.Sprintf("ended an instance at %s: %s at %q: %s", f.At.Format(time.RFC3339), f.Stage,
				t.label(f.Node), f.Error)}
		if f.Skip == "" {
			a.Problem = "an error " + a.Problem
			a.Remedy = "no input record can be skipped for it; correct the cause, or set an error policy"
		} else {
			a.Problem, a.Command = "record "+f.Skip+" "+a.Problem, t.command(skip...)
			a.Remedy = "correct the cause, or lose the record: start all instances with this command; do not move the offsets"
		}
		t.add(f.Task, a)
	}
	if t.failuresErr != nil && len(t.members) == 0 {
		t.add("", Attention{Severity: notice.Info, Kind: "failure", Subject: "topic " + admin.FailuresTopic(t.application),
			Problem: "the last failures cannot be read: " + t.failuresErr.Error(), Remedy: "read the logs of the instances"})
	}
}
