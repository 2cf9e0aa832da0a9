package worker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/fetch"
	"github.com/kolkstreams/kolk/internal/cluster/retention"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/replica"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/notice"
)

// Changelogs reads the changelogs of a task from the brokers. It implements replica.Log.
type Changelogs struct {
	Env     *Env
	Context context.Context
	Replica *replica.Replica
	Owner   Owner // who reads
	// BeginLoad, if it is set, replaces Env.Loads.
	BeginLoad func() (done func(), err error)

	progress []*changelog.Progress // by store
	tails    []emptyTail           // by store
	records  int64                 // read so far
}

func (c *Changelogs) taskName() string { return c.Replica.Sub.TaskID(c.Replica.Partition) }

// wait calls f until the brokers answer. The other tasks of the instance run meanwhile, so a broker
// that is away must not end the instance.
func (c *Changelogs) wait(what string, f func() error) error {
	for {
		err := c.Env.Cluster.Retry(c.Context, what, f)
		if err == nil || !cluster.IsTemporary(err) || cluster.IsGone(err) || c.Context.Err() != nil {
			return err
		}
		c.reportWait(err)
	}
}

// reportWait sets a notice for a task that has not been opened for long.
func (c *Changelogs) reportWait(err error) {
	remedy := "check whether all brokers answer, and look for hanging transactions"
	if errors.Is(err, fetch.ErrThrottled) {
		remedy = fetch.QuotaRemedy
	}
	c.Env.Observer.Notice(notice.Notice{Kind: notice.Unopened, Subject: c.Owner.Name, Task: c.Owner.Task,
		Problem: fmt.Sprintf("it cannot be opened yet: %v", err),
		Remedy:  remedy + "; the task is opened as soon as it can be"})
}

// Compare refuses state that does not fit the topology: another version of the application may have
// run since the instance started. It returns the clocks that the task's offsets lack.
func (c *Changelogs) Compare(offsets *cluster.Offsets) (former meta.Meta, err error) {
	env, r := c.Env, c.Replica
	err = c.wait("comparison of state and topology", func() error {
		err := upgrade.Task(c.Context, env.Graph, r.App, r.Resolved, r.Partition, offsets.OfTask(), r.Formats(),
			env.AllowMovedOffsets)
		if err == nil {
			former, err = offsets.Starts().Clocks(c.Context, r.Resolved, r.Partition)
		}
		return err
	})
	return former, err
}

// Track must be called before the ranges are read. It returns those that have records.
func (c *Changelogs) Track(ranges []replica.Range) (all []report.Restore) {
	c.progress = make([]*changelog.Progress, len(ranges))
	c.tails = make([]emptyTail, len(ranges))
	for slot, r := range ranges {
		if !r.IsEmpty() {
			c.progress[slot] = &changelog.Progress{}
			c.progress[slot].Plan(c.logRange(slot, r), r.Start)
			all = append(all, report.Restore{Store: c.Replica.Sub.Stores[slot].Name, Progress: c.progress[slot]})
		}
	}
	return all
}

func (c *Changelogs) logRange(slot int, r replica.Range) changelog.Range {
	topic := c.Replica.Topic(slot)
	return changelog.Range{Topic: topic, Partition: c.Replica.Partition, ID: c.Env.Cluster.Topics.ID(topic),
		From: r.From, End: r.End}
}

// Bounds implements replica.Log.
func (c *Changelogs) Bounds(slot int) (b replica.Bounds, err error) {
	b.Expires = retention.Expires(c.Replica.Sub.Stores[slot])
	err = c.wait("ends of a changelog", func() (err error) {
		b.Start, b.End, err = c.Env.Cluster.Changelogs.End(c.Context, c.Replica.Topic(slot), c.Replica.Partition)
		return err
	})
	return b, err
}

// Read implements replica.Log.
func (c *Changelogs) Read(slot int, r replica.Range, take func([]engine.Record) error) (int64, error) {
	d := c.Replica.Sub.Stores[slot]
	var batch []engine.Record
	var headers []engine.Header
	afterLast := max(r.From, 0)
	apply := func(recs []changelog.Record) error {
		afterLast = recs[len(recs)-1].Offset + 1
		batch, headers = batch[:0], headers[:0]
		for i := range recs {
			rec, first := &recs[i], len(headers)
			for _, h := range rec.Headers {
				headers = append(headers, engine.Header{Key: h.Key, Value: h.Value})
			}
			batch = append(batch, engine.Record{Key: rec.Key, Value: rec.Value, Time: rec.Timestamp, Offset: rec.Offset,
				Headers: slices.Clip(headers[first:])})
		}
		defer clear(batch) // so that the memory of the fetch can be freed
		defer clear(headers)
		c.records += int64(len(recs))
		return take(batch)
	}
	for {
		next, err := c.Env.Cluster.Changelogs.Restore(c.Context, c.logRange(slot, r), apply, c.progress[slot])
		switch {
		case errors.Is(err, changelog.ErrTruncated) && retention.Expires(d): // the owner has deleted expired records
			b, err := c.Bounds(slot)
			if err != nil {
				return 0, err
			}
			r.From = min(b.Start, r.End)
		case errors.Is(err, changelog.ErrStalled):
			c.reportWait(err)
			r.From = next
		case err != nil:
			return next, err
		default:
			c.tails[slot] = emptyTail{from: afterLast, end: next}
			return next, nil
		}
	}
}

// Load implements replica.Log.
func (c *Changelogs) Load(slots []int, written func() float64, load func() error) error {
	var all []*changelog.Progress
	var records int64
	for _, slot := range slots {
		if p := c.progress[slot]; p != nil {
			p.Load(written)
			s := p.State()
			all, records = append(all, p), records+s.End-s.From
		}
	}
	begin := func() (func(), error) { return c.Env.Loads.begin(c.Context, records) }
	if c.BeginLoad != nil && records > 0 {
		begin = c.BeginLoad
	}
	done, err := begin()
	if err != nil {
		return err
	}
	defer done()
	began := time.Now()
	if err := load(); err != nil {
		return err
	}
	var read, bytes int64
	for _, p := range all {
		p.Finish()
		s := p.State()
		read, bytes = read+s.Records, bytes+s.Bytes
	}
	c.Env.Loads.speed.Restored(read, bytes, time.Since(began))
	return nil
}

// Retry implements replica.Log.
func (c *Changelogs) Retry(f func() error) error { return c.Env.Retry(c.Context, c.Owner, f) }

// Lost implements replica.Log.
func (c *Changelogs) Lost(slot int, b replica.Bounds) {
	r := c.Replica
	c.Env.Cluster.LostChanges(r.Sub.Stores[slot], r.Topic(slot), r.Partition, b.End)
}

// Checkpointed implements replica.Log.
func (c *Changelogs) Checkpointed(rows int, bytes int64, took time.Duration, err error) {
	c.Env.Observer.Checkpoint(c.taskName(), rows, bytes, took, err)
}
