package recompute

import (
	"fmt"
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/tools/places"
)

// Reach says what can still be recomputed: for each node, from which time, and why not earlier.
//
// Job.Reach lists all causes, from the settings and offsets of the topics. Some are found at once.
// Only a run can find the others (watch.go), and it adds none to the list. So a dry run can name
// every cause. Of follows those that were found through the operators (limits.go).
type Reach struct {
	*lineage
	*Inputs
	job     *Job
	catalog *text.Catalog
	causes  []*Cause
	cuts    map[string]int64 // by task: the event time at which retention lets its records begin
	watch
}

// Kind is a kind of Cause.
type Kind uint8

// The kinds of causes.
const (
	Retention     Kind = iota + 1
	Compaction         // transaction markers look the same
	ShortStart         // a store lacks history in the savepoint
	UnknownStart       // of an input with topology.From
	Restore            // or a dual run
	GlobalTable        // has only its present rows
	Replay             // that the tasks of a run cannot repeat: see replays.go
	Failure            // of a function, which would have stopped the application
	FewerRows          // at a join
	NoLongerAhead      // MaxAhead drops other records than in the application
)

// Cause is a reason why a recomputation may lack what the application has seen.
type Cause struct {
	Kind  Kind
	Why   string // several causes may share it
	Topic string // empty unless the cause is in an input
	Node  *graph.Node
	// Since is the event time at which the records begin, for Retention and ShortStart; else -1.
	Since int64

	isFound bool
	lack    lack // at the input of Node
}

func (c *Cause) find(l lack) { c.isFound, c.lack = true, l }

// Reach returns the reach of a recomputation of a span, for some nodes or else for all. It reads
// only the first records of the partitions that retention has cut.
func (j *Job) Reach(at Position, span Span, catalog *text.Catalog, nodes ...*graph.Node) (*Reach, error) {
	r := &Reach{lineage: newLineage(j.Graph, nodes...), Inputs: j.FindInputs(span), job: j, catalog: catalog,
		cuts: make(map[string]int64)}
	r.lastValues = j.Tables
	saved, _ := j.StartPosition() // without offsets, it has no short store
	for _, n := range r.nodes {
		if in := r.Input[n]; in != nil && !in.IsInternal() {
			if err := r.addInput(in, at, span); err != nil {
				return nil, err
			}
		}
		r.addOperator(n, saved)
	}
	return r, nil
}

// Expected returns the causes that were not found so far. A run may find them, and so may a later
// call of Job.Reach.
func (r *Reach) Expected() []*Cause {
	return slices.DeleteFunc(slices.Clone(r.causes), func(c *Cause) bool { return c.isFound })
}

func (r *Reach) add(k Kind, n *graph.Node, format string, args ...any) *Cause {
	c := &Cause{Kind: k, Node: n, Why: fmt.Sprintf(format, args...), Since: -1}
	if in := r.Input[n]; in != nil && !in.IsInternal() {
		c.Topic = in.Name
	}
	r.causes = append(r.causes, c)
	return c
}

// addOperator lists the causes that arise at a node. saved is nil without a savepoint.
func (r *Reach) addOperator(n *graph.Node, saved Position) {
	for _, table := range n.Globals {
		r.add(GlobalTable, n, "past records are joined with the present rows of global table %q", table).find(doubted)
	}
	if d := r.StoreOf(n); d.Name != "" && !d.MayLag {
		if since := r.job.SinceOf(n, saved); since >= 0 {
			c := r.add(ShortStart, n, "store %q lacks history in the savepoint", d.Name)
			c.Since = since
			c.find(lackBefore(Bound{since + 1, since + 1}))
		}
	}
	if n.LooksUpRows || len(n.Globals) > 0 {
		r.add(FewerRows, n, "operator %q finds fewer rows than it did in the application", n.Label())
	}
	r.add(Failure, n, "a function fails for past records")
}

func (r *Reach) addInput(in *graph.Input, at Position, span Span) error {
	j, n := r.job, in.Node
	var isRestored bool
	for number := range j.c.Topics.Count(in.Name) {
		p := local.Partition{Topic: in.Name, Number: number}
		now, saved := at[p], j.Saved(j.Start, in.Name).Committed(number)
		isRestored = isRestored || now.Meta.RestoredAt() != saved.Meta.RestoredAt()
	}
	// A position that only the offsets show may have skipped nothing, so it refuses no backfill.
	if r.MissingOf(in.Name).HasUnknownStart && in.Start != (graph.Start{}) {
		r.add(UnknownStart, n, "the application may not have begun at the first record of %s", in.Name).find(doubted)
	}
	if isRestored {
		r.add(Restore, n, "a restore or a dual run has set the state, which may have more than the inputs").find(doubted)
	}
	if err := r.addRetention(in, at, span); err != nil {
		return err
	}
	if j.Settings(in.Name).MayCompact() && r.needsEarlier(n, r.nodes) {
		r.add(Compaction, n, "compaction may have removed records of %s", in.Name)
	}
	if r.countsEachRecord(n) {
		r.add(Replay, n, "%s has replayed dead letters that cannot be matched with their originals", in.Name)
	}
	if j.Env.MaxAhead > 0 && !in.ReplacesFutureTimes() || r.lost(at)[reasonAhead] > 0 {
		r.add(NoLongerAhead, n, "MaxAhead may drop other records now than it has in the application")
	}
	return nil
}

// addRetention lists the cause for an input. Each partition is cut at another time, and the latest
// counts, because any of them may have had records of a window.
func (r *Reach) addRetention(in *graph.Input, at Position, span Span) error {
	j := r.job
	settings := j.Settings(in.Name)
	if settings.OnlyCompacts() {
		return nil
	}
	first, latest, late := int64(-1), int64(0), r.lost(at)[reasonLate]
	var known int64 // before this time, records are known to be missing
	for number := range j.c.Topics.Count(in.Name) {
		p := local.Partition{Topic: in.Name, Number: number}
		if !r.isCut(p) {
			continue
		}
		read := span.Ranges[p]
		begins, err := r.timeOfCut(in, p, read, late)
		if err != nil {
			return UnlessDeleted(err)
		}
		reached := max(at[p].Meta.PartitionTime, 0)
		// The offsets of another program have no times. A partition that was empty from the start
		// has none either, and must not make all windows count as cut.
		if reached == 0 && begins != engine.Never {
			reached = min(begins, j.wall.Load())
		}
		begins = min(begins, reached)
		task := r.Sub[in.Node].TaskID(number)
		r.cuts[task] = max(r.cuts[task], begins)
		first, latest = max(first, begins), max(latest, reached)
		known = max(known, j.knownCut(in.Name, read, begins, reached))
	}
	isKeptForever := settings.RetentionMs.Or(0) == -1 && settings.RetentionBytes.Or(0) == -1
	if first < 0 && isKeptForever {
		return nil
	}
	c := r.add(Retention, in.Node, "retention has removed records of %s", in.Name)
	if first >= 0 {
		last := first
		if late >= sampleSize { // all of a sample may be stragglers
			last = max(first, min(j.retainedFrom(in.Name), latest))
		}
		l := lackBefore(Bound{known + 1, last + 1})
		l.atMost = latest + 2 // a sliding window begins 1 ms after a record
		c.Since = first
		c.find(l)
	}
	return nil
}

// fewRecords is how many records a sparse partition may well have gone without.
const fewRecords = 8

// knownCut returns the time before which a partition is known to lack records. Those that it has
// span the event times from begins to reached.
//
// A sparse partition may begin days after its last removed record, and must not make all those days
// count as cut. If a dense one begins later than retention.ms explains, something else has cut it.
func (j *Job) knownCut(topic string, read local.Range, begins, reached int64) int64 {
	retained := j.retainedFrom(topic)
	reached = min(reached, j.wall.Load()) // else one record that is dated ahead makes it look sparse
	if retained <= 0 || retained >= begins || begins >= reached {
		return begins
	}
	rate := float64(read.End-read.From) / float64(reached-begins)
	isSparse := rate*float64(begins-retained) <= fewRecords
	if isSparse {
		return retained
	}
	return begins
}

// retainedFrom returns the time from which on retention.ms keeps the records of a topic; 0 if it is
// unlimited or not known.
func (j *Job) retainedFrom(topic string) int64 {
	ms := j.Settings(topic).RetentionMs.Or(-1)
	if ms < 0 {
		return 0
	}
	return j.wall.Load() - ms
}

// sampleSize is how many records timeOfCut reads.
const sampleSize = 64

// timeOfCut returns the event time at which the records of a range begin; engine.Never without any.
//
// The first record may be a straggler, far behind those that were removed. So this goes one record
// further for each sign of disorder: a step back in time, or one of the application's late records.
func (r *Reach) timeOfCut(in *graph.Input, p local.Partition, read local.Range, late int64) (int64, error) {
	if read.From >= read.End {
		return engine.Never, nil
	}
	j, stragglers := r.job, late
	var sample []int64
	log := changelog.Range{Topic: p.Topic, Partition: p.Number, ID: j.c.Topics.ID(p.Topic), From: read.From, End: read.End}
	err := j.c.Read(j.ctx, log, func(x changelog.Record) error {
		times, err := places.TimesOf(r.catalog, p.Topic, in, x)
		if err != nil || times.At < 0 || order.ExceedsMaxAhead(times.At, j.wall.Load(), j.Env.MaxAhead) {
			return err
		}
		if len(sample) > 0 && times.At < sample[len(sample)-1] {
			stragglers++
		}
		sample = append(sample, times.At)
		if len(sample) == sampleSize {
			return cluster.ErrStop
		}
		return nil
	})
	if err != nil || len(sample) == 0 {
		return engine.Never, err
	}
	return slices.Max(sample[:min(stragglers+1, int64(len(sample)))]), nil
}

// lost returns the application's totals of dropped records, by reason, in the tasks of interest.
func (r *Reach) lost(at Position) map[string]int64 {
	totals := make(map[string]int64)
	for p, c := range at {
		if !r.concerns(p) {
			continue
		}
		for reason, total := range c.Meta.Lost {
			totals[reason] += total.Records
		}
	}
	return totals
}

// concerns reports whether the task of a partition has a node of interest.
func (r *Reach) concerns(p local.Partition) bool {
	sub := r.Sub[r.job.Inputs[p.Topic].Node]
	return slices.ContainsFunc(r.nodes, func(n *graph.Node) bool { return r.Sub[n] == sub })
}

// SinceOf returns the event time from which on the store of a node has all records at a position;
// -1 if none is missing.
func (j *Job) SinceOf(n *graph.Node, at Position) int64 {
	f := j.flow
	d, sub := f.StoreOf(n), f.Sub[n]
	var sinks []*graph.Node
	if !meta.IsBackfilled(d, slices.Collect(maps.Values(at))) {
		sinks = slices.DeleteFunc(f.Upstream(nil, n), func(m *graph.Node) bool { return f.Output[m] == nil })
	}
	since := int64(-1)
	for p, c := range at {
		in := j.Inputs[p.Topic]
		if slices.Contains(sub.Inputs, in) && in.Feeds(slices.Index(sub.Stores, d)) {
			since = max(since, c.Since(meta.NameHash(d.Full()), d.Own))
		}
		for _, sink := range sinks {
			if slices.Contains(sink.Upstream(), in.Node) {
				since = max(since, c.TopicSince(f.Output[sink]))
			}
		}
	}
	return since
}
