package engine

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/engine/stores"
	"github.com/kolkstreams/kolk/internal/engine/witness"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/collection"
	stored "github.com/kolkstreams/kolk/internal/state/rows"
)

// Samples is how a task without Ordered looks for reads that order has changed: see package
// witness. The samples begin anew after each Rollback, so an aborted read is never a witness.
//
// It reads all parts of the task, so it is no package of its own.
type Samples struct {
	env     *Env
	sub     *graph.Sub
	queues  *input.Queues
	current *current.Record
	stores  *stores.Set
	clocks  *clocks.Clocks

	lags    []sourceLag // by input
	watches []*storeWatch
	views   map[*graph.Node]RowView
	found   []OrderWitness // at most one for each node
}

// sourceLag measures how far the records of an input are out of order.
type sourceLag struct {
	lag       witness.Meter
	sharesLag bool // a sample needs it, here or downstream
}

// start takes the metadata of an input's committed offset.
func (t *Samples) start(input int, m *meta.Meta) { t.lags[input].lag.Lag = progress.LagOf(m) }

// noteRecord is called when the head of an input has been taken.
func (t *Samples) noteRecord(input int) {
	if q := &t.lags[input]; q.sharesLag {
		q.lag.Note(t.queues.PartitionTime(input) - t.current.Rec().Time)
	}
}

// OrderWitness is a witness with the node that has made the read.
type OrderWitness struct {
	witness.Witness
	Node    *graph.Node
	Store   *state.Decl
	IsTimer bool // Name is then that of an element
}

// RowView returns what a join gets of the stored row of a key, after the filters and functions of
// tables that are not stored.
type RowView func(key any) (row any, ok bool)

// SetRowView is called by each join with a table when it is built.
func (t *Samples) SetRowView(n *graph.Node, view RowView) {
	if t.views == nil {
		t.views = make(map[*graph.Node]RowView)
	}
	t.views[n] = view
}

// Witnesses returns the witnesses that the task has found since it was opened, or since Renew.
func (t *Samples) Witnesses() []OrderWitness { return t.found }

// Renew forgets the witnesses, so that their nodes are watched again. The samples begin anew,
// because the old ones would give the same witnesses.
func (t *Samples) Renew() {
	t.found = nil
	t.watchOrder()
}

// watchOrder gives each exposed node a new sample. The processors must have opened their timers.
func (t *Samples) watchOrder() {
	if !t.env.WatchesOrder {
		return
	}
	t.watches = nil
	last := make(map[*stored.Table]*storeWatch)
	for _, x := range t.env.Plan.Exposures() {
		for i, in := range t.sub.Inputs {
			isUpstream := hasSource(x.Reads, in) || hasSource(x.Writes, in)
			if isUpstream && !in.HasUpstream() {
				t.lags[i].sharesLag = true
			}
		}
		if w := t.newStoreWatch(x); w != nil {
			w.next, last[w.table], w.table.Watcher = last[w.table], w, w
			t.watches = append(t.watches, w)
		}
	}
}

func hasSource(inputs []*graph.Input, in *graph.Input) bool {
	return slices.ContainsFunc(inputs, func(other *graph.Input) bool { return other.Node == in.Node })
}

// newStoreWatch returns nil if the task lacks the store, or if its timers go by the wall clock.
func (t *Samples) newStoreWatch(x *progress.Exposure) *storeWatch {
	w := &storeWatch{Exposure: x, samples: t}
	switch s := t.stores.Named(x.Store.Name).(type) {
	case *stored.Table:
		w.table = s
	case *collection.Timers:
		if t.clocks.View().HasKeyedTimers(x.Store.Name) {
			w.table, w.timers = s.Table, s
		}
	}
	if w.table == nil {
		return nil
	}
	if w.mayLoad() {
		w.loadedBy = t.env.Wall()
	}
	w.sample = witness.NewSample(x.Rule, w.floor())
	return w
}

// reviewSamples is called after each commit.
func (t *Samples) reviewSamples() {
	for i := range t.lags {
		if q := &t.lags[i]; q.sharesLag {
			q.lag.Age(t.env.Wall(), t.queues.PartitionTime(i))
		}
	}
	for _, w := range t.watches {
		switch {
		case w.barrier != nil || t.has(w.Node):
		case w.sample.Suspect():
			w.barrier = w.Barrier()
		default:
			w.sample.Rotate(t.env.Wall(), w.floor(), w.clock())
		}
	}
}

func (t *Samples) has(n *graph.Node) bool {
	return slices.ContainsFunc(t.found, func(w OrderWitness) bool { return w.Node == n })
}

// barriers returns those for which suspect reads wait.
func (t *Samples) barriers() (all []*progress.Barrier) {
	for _, w := range t.watches {
		if w.barrier != nil {
			all = append(all, w.barrier)
		}
	}
	return all
}

// awaitsVerdict reports whether the task needs surveys to judge a read. In a pause it does not: a
// barrier would pass although records are left.
func (t *Samples) awaitsVerdict() bool {
	hasBarrier := func(w *storeWatch) bool { return w.barrier != nil }
	return !t.queues.HasLimits() && slices.ContainsFunc(t.watches, hasBarrier)
}

// judgeSamples takes a survey that was asked for after some barriers were made.
func (t *Samples) judgeSamples(asked []*progress.Barrier, s *progress.Survey) {
	if !t.awaitsVerdict() {
		return
	}
	for _, w := range t.watches {
		if !slices.Contains(asked, w.barrier) {
			continue
		}
		hasPassed := w.barrier.Pass(s)
		if !hasPassed {
			continue
		}
		w.barrier = nil
		all := w.sample.Judge(witness.Lags{Reads: s.Lag(w.Reads), Writes: s.Lag(w.Writes)})
		if i := slices.IndexFunc(all, w.showsAtNode); i >= 0 && !t.has(w.Node) {
			t.found = append(t.found, OrderWitness{all[i], w.Node, w.Store, w.timers != nil})
		}
	}
}

// shareLag adds the lag of a source to the marks of its offset, if a sample downstream needs it.
func (q *sourceLag) shareLag(x *meta.Marks) {
	if q.sharesLag && q.lag.Most > 0 {
		x.Lag = meta.Some(q.lag.Most)
	}
	if q.sharesLag && q.lag.From > 0 {
		x.LagFrom = meta.Some(q.lag.From)
	}
}
