package recompute

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/global"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/scratch"
	"github.com/kolkstreams/kolk/internal/tools/places"
)

// Pass describes one recomputation.
type Pass struct {
	Span  Span
	Order local.Order // usually Job.Live
	Hooks local.Hooks
	// Fetched sees the records of the users' topics before the tasks do. It may be nil.
	Fetched func(local.Partition, []engine.Record)
	Skips   []string // records of the users' topics to leave out, besides Env.SkipRecords
}

// Run is an open recomputation. Advance takes it to a goal within its span.
type Run struct {
	*local.Replay
	job *Job
}

// Replay opens a recomputation, calls use, and closes it.
func (j *Job) Replay(pass Pass, use func(*Run) error) (err error) {
	r := &Run{job: j}
	c := local.Config{Graph: j.Graph, Env: j.env(), Memory: j.Memory, Ranges: maps.Clone(pass.Span.Ranges),
		Order: pass.Order, Until: pass.Span.Waiting.Until, Hooks: pass.Hooks, Overlaps: true,
		Loads: make(map[local.Partition]int64)}
	c.Disk = func() (state.Backend, error) { return scratch.New(j.Dir, j.Memory/8) }
	c.Env.SkipRecords = append(c.Env.SkipRecords, pass.Skips...)
	c.Env.Replays = j.Env.Replays.StartingAt(func(topic string, partition int32) int64 {
		return pass.Span.Ranges[local.Partition{Topic: topic, Number: partition}].From
	})
	var recs []engine.Record
	done, total := int64(0), pass.Span.Size()
	c.Fetch = func(p local.Partition, left local.Range) (_ []engine.Record, next int64, err error) {
		recs, next, err = j.fetch(recs[:0], p, left, j.Memory/8/int64(len(c.Ranges)))
		if pass.Fetched != nil {
			pass.Fetched(p, recs)
		}
		done += next - left.From
		j.Progress(min(done, total), total)
		return recs, next, err
	}
	for p, committed := range pass.Span.at {
		c.Loads[p] = LoadOf(committed.Meta)
	}
	if j.Start != nil {
		j.addStart(&c, pass.Span.at)
	}
	r.Replay, err = local.Open(c)
	if err == nil {
		err = errors.Join(use(r), r.Close())
	}
	e, ok := errors.AsType[*current.RecordError](err)
	isOfTask := ok && e.Task != global.TaskName // a global table loads its topic whatever the start
	if isOfTask && !current.IsOutage(err) {
		return CannotTell("the recomputation stops: %w; give --start a savepoint from after this record", err)
	}
	return err
}

// ApproachWithin is ApproachBefore, and takes no clock past those of a later position: one from
// after the records that were in repartition topics have been processed. passed may be nil.
func (r *Run) ApproachWithin(at, passed Position, before int64, catalog *text.Catalog) error {
	return r.approach(at, passed, before, catalog)
}

// ApproachBefore is approach, and also stops an ordered run before the places of some time.
func (r *Run) ApproachBefore(at Position, before int64, catalog *text.Catalog) error {
	return r.approach(at, nil, before, catalog)
}

// approach advances to a position from which the run will continue. ordered tasks commit at
// different places, so a record beyond these offsets may be earlier than some before them. The run
// then stops before the earliest such record of its span.
func (r *Run) approach(at, passed Position, before int64, catalog *text.Catalog) error {
	j := r.job
	goal := j.Goal(at)
	goal.Passed = j.Goal(passed).Clocks
	if !j.Graph.IsOrdered {
		return r.Advance(goal)
	}
	var beyond []places.Unread
	for p, x := range r.Ranges {
		if c, isInput := at[p]; isInput {
			beyond = append(beyond, places.Unread{Input: j.Inputs[p.Topic], Marks: c.Meta.Marked(),
				Range: changelog.Range{Topic: p.Topic, Partition: p.Number, From: max(c.Next, x.From), End: x.End}})
		}
	}
	// A tombstone counts with its earliest place. A later one might let the run pass it.
	first, err := places.Reader{Cluster: j.c.Cluster, Catalog: catalog, MaxAhead: j.Env.MaxAhead}.First(j.ctx, beyond)
	if err != nil {
		return UnlessDeleted(err)
	}
	goal.Before = new(min(first, before))
	return r.Advance(goal)
}

// Extend lengthens the run's span to later offsets, so that it can advance to them. It reports
// whether any is later, or records were kept waiting. Global tables keep the rows with which the
// run was opened.
func (r *Run) Extend(ends map[local.Partition]int64) (isLonger bool) {
	r.job.readClock()
	isLonger, r.Until = len(r.Until) > 0, nil
	for p, x := range r.Ranges {
		if r.job.Inputs[p.Topic] != nil && ends[p] > x.End {
			r.Ranges[p] = local.Range{From: x.From, End: ends[p]}
			isLonger = true
		}
	}
	return isLonger
}

// fetch appends the first records of a range to recs, up to a share of the memory.
func (j *Job) fetch(recs []engine.Record, p local.Partition, r local.Range, room int64) (
	_ []engine.Record, next int64, err error) {
	log := changelog.Range{Topic: p.Topic, Partition: p.Number, ID: j.c.Topics.ID(p.Topic), From: r.From, End: r.End}
	next, err = j.reader.Restore(j.ctx, log, func(batch []changelog.Record) error {
		for i := 0; i < len(batch) && room >= 0; i++ {
			b := &batch[i]
			recs = append(recs, engine.Record{Key: b.Key, Value: b.Value, Time: b.Timestamp, Offset: b.Offset,
				Headers: HeadersOf(b)})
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
	return nil, next, UnlessDeleted(err)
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

// HeadersOf returns the headers of a record as the engine has them.
func HeadersOf(r *changelog.Record) (all []engine.Header) {
	for _, h := range r.Headers {
		all = append(all, engine.Header(h))
	}
	return all
}

// Stops reports whether a policy of the application ends it at a record that fails.
func Stops(p graph.Policy) bool { return p.Kind == graph.Unset || p.Kind == graph.Stop }

// env returns the environment of a recomputation.
func (j *Job) env() engine.Env {
	env := j.Env
	env.KeepsAborted, env.ScratchDir = false, j.Dir
	// The application has got past all these records, so it has skipped those that stop it.
	for _, p := range []*graph.Policy{&env.OnDecode, &env.OnProcess, &env.OnProduce} {
		if Stops(*p) {
			p.Kind = graph.Skip
		}
	}
	env.SkipRecords = slices.DeleteFunc(slices.Clone(env.SkipRecords), func(name string) bool {
		topic, _, _, _ := current.ParseRecordName(name)
		if in := j.Inputs[topic]; in != nil {
			return in.Repartition // its offsets are others here
		}
		return !j.Graph.HasGlobalOf(topic)
	})
	return env
}
