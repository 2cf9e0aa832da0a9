package engine

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/engine/witness"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/collection"
	stored "github.com/kolkstreams/kolk/internal/state/rows"
)

// witnesses is how a task without Ordered looks for reads that order has changed: see package
// witness. The samples begin anew after each Rollback, so an aborted read is never a witness.
type witnesses struct {
	watches []*storeWatch
	views   map[*graph.Node]RowView
	found   []OrderWitness // at most one for each node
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
func (t *Context) SetRowView(n *graph.Node, view RowView) {
	if t.witnesses.views == nil {
		t.witnesses.views = make(map[*graph.Node]RowView)
	}
	t.witnesses.views[n] = view
}

// OrderWitnesses returns the witnesses that the task has found since it was opened.
func (t *Task) OrderWitnesses() []OrderWitness { return t.witnesses.found }

// watchOrder gives each exposed node a new sample. The processors must have opened their timers.
func (t *Task) watchOrder() {
	if !t.env.WatchesOrder {
		return
	}
	t.witnesses.watches = nil
	last := make(map[*stored.Table]*storeWatch)
	for _, x := range t.env.Plan.Exposures() {
		for i, in := range t.Sub.Inputs {
			isUpstream := hasSource(x.Reads, in) || hasSource(x.Writes, in)
			if isUpstream && !in.HasUpstream() {
				t.sources[i].sharesLag = true
			}
		}
		if w := t.newStoreWatch(x); w != nil {
			w.next, last[w.table], w.table.Watcher = last[w.table], w, w
			t.witnesses.watches = append(t.witnesses.watches, w)
		}
	}
}

func hasSource(inputs []*graph.Input, in *graph.Input) bool {
	return slices.ContainsFunc(inputs, func(other *graph.Input) bool { return other.Node == in.Node })
}

// newStoreWatch returns nil if the task lacks the store, or if its timers go by the wall clock.
func (t *Task) newStoreWatch(x *progress.Exposure) *storeWatch {
	w := &storeWatch{Exposure: x, task: t}
	switch s := t.stores.Named(x.Store.Name).(type) {
	case *stored.Table:
		w.table = s
	case *collection.Timers:
		if slices.ContainsFunc(t.agenda.of(KeyedTimers), func(y *Item) bool { return y.store == x.Store.Name }) {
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
func (t *Task) reviewSamples() {
	for i := range t.sources {
		if q := &t.sources[i]; q.sharesLag {
			q.lag.Age(t.env.Wall(), t.queues.PartitionTime(i))
		}
	}
	for _, w := range t.witnesses.watches {
		switch {
		case w.barrier != nil || t.witnesses.has(w.Node):
		case w.sample.Suspect():
			w.barrier = w.Barrier()
		default:
			w.sample.Rotate(t.env.Wall(), w.floor(), w.clock())
		}
	}
}

func (x *witnesses) has(n *graph.Node) bool {
	return slices.ContainsFunc(x.found, func(w OrderWitness) bool { return w.Node == n })
}

// barriers returns those for which suspect reads wait.
func (x *witnesses) barriers() (all []*progress.Barrier) {
	for _, w := range x.watches {
		if w.barrier != nil {
			all = append(all, w.barrier)
		}
	}
	return all
}

// awaitsVerdict reports whether the task needs surveys to judge a read. In a pause it does not: a
// barrier would pass although records are left.
func (t *Task) awaitsVerdict() bool {
	hasBarrier := func(w *storeWatch) bool { return w.barrier != nil }
	return !t.queues.HasLimits() && slices.ContainsFunc(t.witnesses.watches, hasBarrier)
}

// judgeSamples takes a survey that was asked for after some barriers were made.
func (t *Task) judgeSamples(asked []*progress.Barrier, s *progress.Survey) {
	if !t.awaitsVerdict() {
		return
	}
	for _, w := range t.witnesses.watches {
		if !slices.Contains(asked, w.barrier) {
			continue
		}
		hasPassed := w.barrier.Pass(s)
		if !hasPassed {
			continue
		}
		w.barrier = nil
		all := w.sample.Judge(witness.Lags{Reads: s.Lag(w.Reads), Writes: s.Lag(w.Writes)})
		if i := slices.IndexFunc(all, w.showsAtNode); i >= 0 && !t.witnesses.has(w.Node) {
			t.witnesses.found = append(t.witnesses.found, OrderWitness{all[i], w.Node, w.Store, w.timers != nil})
		}
	}
}

// shareLag adds the lag of a source to the marks of its offset, if a sample downstream needs it.
func (q *source) shareLag(x *meta.Marks) {
	if q.sharesLag && q.lag.Most > 0 {
		x.Lag = meta.Some(q.lag.Most)
	}
	if q.sharesLag && q.lag.From > 0 {
		x.LagFrom = meta.Some(q.lag.From)
	}
}
