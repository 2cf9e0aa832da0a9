package reconcile

import (
	"errors"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/scratch"
)

// isAhead reports whether the application's rows may have records that it has not committed.
func (j *job) isAhead(v *view) bool { return j.Env.KeepsAborted && v.isRunning }

// startOf returns the offset of an input at the start.
func (j *job) startOf(p local.Partition) int64 {
	if j.Start == nil {
		return j.resetStart(p)
	}
	return max(0, j.saved(j.Start, p.Topic).Committed(p.Number).Next)
}

// findRanges sets what a recomputation reads.
func (j *job) findRanges(v *view) error {
	if j.reset != nil && v.after.isRestored() {
		j.reset.AtEnd = nil // the restore has set all offsets again
	}
	j.findOrdered(v)
	all, err := j.c.Ranges(j.ctx, cluster.Written, j.userInputs()...)
	v.ranges, v.ends = make(map[local.Partition]local.Range), make(map[local.Partition]int64)
	for _, r := range all {
		p := partitionOf(r)
		v.ends[p] = r.End
		if c, isInput := v.after[p]; isInput {
			switch start := j.startOf(p); {
			case j.Start != nil && start > max(0, v.before[p].Next):
				return misuse("the start is later than the end: %s is at offset %d there, and at %d at the end",
					p, start, v.before[p].Next)
			case c.Next > r.End:
				return cannotTell("%s ends at offset %d, but the application has read it up to %d", p, r.End, c.Next)
			case !j.isAhead(v):
				r.End = max(0, c.Next)
			}
			r.From = min(max(r.From, j.startOf(p)), r.End)
		}
		v.ranges[p] = local.Range{From: r.From, End: r.End}
	}
	return err
}

// lastGoal returns the goal at which all is recomputed that the application's rows can have.
func (j *job) lastGoal(v *view) local.Goal {
	g := j.goal(v.after)
	for p, r := range v.ranges {
		g.Offsets[p] = r.End
	}
	if j.isAhead(v) {
		g.Clocks = nil
	}
	return g
}

// fetch appends the first records of a range to recs, up to a share of the memory.
func (j *job) fetch(recs []engine.Record, p local.Partition, r local.Range, room int64) (
	_ []engine.Record, next int64, err error) {
	log := changelog.Range{Topic: p.Topic, Partition: p.Number, ID: j.c.Topics.ID(p.Topic), From: r.From, End: r.End}
	next, err = j.reader.Restore(j.ctx, log, func(batch []changelog.Record) error {
		for i := 0; i < len(batch) && room >= 0; i++ {
			b := &batch[i]
			recs = append(recs, engine.Record{Key: b.Key, Value: b.Value, Time: b.Timestamp, Offset: b.Offset,
				Headers: headersOf(b)})
			room -= int64(len(b.Key) + len(b.Value) + 100)
		}
		if len(recs) < len(batch)/2 {
			detach(recs)
		}
		return cluster.ErrStop
	}, nil)
	if errors.Is(err, cluster.ErrStop) {
		return recs, recs[len(recs)-1].Offset + 1, nil
	}
	return nil, next, unlessDeleted(err)
}

// detach copies the bytes of records, so that each of many partitions does not hold a whole fetch.
func detach(recs []engine.Record) {
	for i := range recs {
		r := &recs[i]
		r.Key, r.Value = slices.Clone(r.Key), slices.Clone(r.Value)
		for n, h := range r.Headers {
			r.Headers[n] = engine.Header{Key: strings.Clone(h.Key), Value: slices.Clone(h.Value)}
		}
	}
}

func headersOf(r *changelog.Record) (all []engine.Header) {
	for _, h := range r.Headers {
		all = append(all, engine.Header(h))
	}
	return all
}

// stops reports whether a policy of the application ends it at a record that fails.
func stops(p graph.Policy) bool { return p.Kind == graph.Unset || p.Kind == graph.Stop }

// env returns the environment of a recomputation.
func (j *job) env() engine.Env {
	env := j.Env
	env.KeepsAborted = false
	// The application has got past all these records, so it has skipped those that stop it.
	for _, p := range []*graph.Policy{&env.OnDecode, &env.OnProcess, &env.OnProduce} {
		if stops(*p) {
			p.Kind = graph.Skip
		}
	}
	env.SkipRecords = slices.DeleteFunc(slices.Clone(env.SkipRecords), func(name string) bool {
		topic, _, _, _ := engine.ParseRecordName(name)
		return j.inputs[topic] == nil || j.inputs[topic].Repartition // its offsets are others here
	})
	return env
}

// replay opens a recomputation, and calls run. w may be nil.
func (j *job) replay(v *view, o local.Order, h local.Hooks, w *witness, run func(*local.Replay) error) error {
	c := local.Config{Graph: j.graph, Env: j.env(), Memory: j.Memory, Ranges: v.ranges, Order: o, Hooks: h,
		Overlaps: true}
	c.Disk = func() (state.Backend, error) { return scratch.New(j.dir, j.Memory/8) }
	var done, total int64
	var recs []engine.Record
	for _, r := range v.ranges {
		total += r.End - r.From
	}
	c.Fetch = func(p local.Partition, r local.Range) (_ []engine.Record, next int64, err error) {
		if recs, next, err = j.fetch(recs[:0], p, r, j.Memory/8/int64(len(v.ranges))); w != nil {
			w.fetched(p, recs)
		}
		done += next - r.From
		j.Progress(min(done, total), total)
		return recs, next, err
	}
	if j.Start != nil {
		c.Offsets = make(map[local.Partition]local.Offset)
		for p := range v.after {
			if t := j.saved(j.Start, p.Topic); t.Committed(p.Number).Known {
				c.Offsets[p] = local.Offset{Next: t.Partitions[p.Number].Next, Metadata: t.Partitions[p.Number].Metadata}
			}
		}
		c.Saved = func(p local.Partition, visit func(*engine.Record) error) error {
			return j.Start.Read(j.ctx, j.saved(j.Start, p.Topic), p.Number, visit)
		}
	}
	j.addPlaces(v, &c)
	r, err := local.Open(c)
	if err == nil {
		err = errors.Join(run(r), r.Close())
	}
	if _, ok := errors.AsType[*engine.RecordError](err); ok && !engine.IsOutage(err) {
		return cannotTell("the recomputation stops: %w; give --start a savepoint from after this record", err)
	}
	return err
}
