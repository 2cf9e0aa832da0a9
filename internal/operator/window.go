package operator

import (
	"math"
	"reflect"
	"time"

	"github.com/kolkstreams/kolk/internal/codec/deep"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/rows"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/window"
)

// InWindow returns the key k in a window. start and end are in ms.
func InWindow[K comparable](k K, start, end int64) window.Key[K] {
	return window.Of(k, time.UnixMilli(start), time.UnixMilli(end))
}

// timeSuffix is the suffix under which the stream time of an operator with a store is committed.
const timeSuffix = ":time"

// WindowOutput says where an aggregate in windows or sessions sends its results, and when.
type WindowOutput[K comparable, A any] struct {
	// Store is the name of the store.
	Store string
	// Old reports whether updates need old values.
	Old bool
	// Next receives every update, and a delete for each session that was merged into a longer one.
	Next engine.Receive[window.Key[K], Change[A]]
	// Final receives the last value of each window when the window closes. It is nil if final
	// results are not needed.
	Final engine.Receive[window.Key[K], A]

	task  *engine.Context
	time  *clocks.Clock
	delay int64 // how far stream time is ahead of the ends of windows that close
	final *finalResults[K, A]
}

func (o *WindowOutput[K, A]) setTime(t *engine.Context, delay int64) {
	o.task, o.time, o.delay = t, t.Clocks().Time(o.Store, timeSuffix), delay
	t.Clocks().TakeTimeFrom(o.Store, o.time, delay)
}

// observe moves stream time to the time of a record, and sends the results of the windows that
// close. A session is closed if it ends before closed. The results must be sent before the record
// is added: it may open a window that makes the store delete the closed ones.
func (o *WindowOutput[K, A]) observe(r *engine.Rec) (closed int64) {
	moved := o.time.Observe(r.Time)
	closed = o.final.closedUpTo(span.Sub(o.time.Now(), o.delay))
	if moved && o.final != nil {
		o.final.sendUpTo(r, closed)
	}
	return closed
}

// observeFixed is observe for windows with fixed bounds. It also counts those as closed that are
// over at the record's LatePlace, although they still wait for earlier records of other tasks.
func (o *WindowOutput[K, A]) observeFixed(r *engine.Rec) (closed int64) {
	return max(o.observe(r), span.Sub(r.LatePlace, o.delay))
}

// windowUpdated is called when a window has received a value.
func (o *WindowOutput[K, A]) windowUpdated(end int64) {
	if o.final != nil {
		o.final.windowUpdated(end)
	}
}

// WindowAggregate is an aggregate for each key and window. Several streams may feed it.
type WindowAggregate[K comparable, A any] struct {
	WindowOutput[K, A]
	Rows state.Windows[K, A]
	Spec span.Windows

	folding *int64 // start of the window whose aggregate the last stream's functions get
}

// NewWindowAggregate prepares w for a task.
func NewWindowAggregate[K comparable, A any](
	t *engine.Context, n *graph.Node, w WindowAggregate[K, A],
) *WindowAggregate[K, A] {
	w.setTime(t, w.Spec.Grace())
	if w.Final != nil {
		w.final = newFinalResults(t, n, &w)
	}
	w.final.register(w.time, t, n, w.delay)
	return &w
}

// windowStep computes the new value of one window. Its method update is passed to Modify, so it
// reads its arguments from these fields.
type windowStep[K comparable, V, A any] struct {
	fold      Fold[K, V, A]
	old       bool
	isMutable bool // aggregates can be changed in place, so old values are read separately
	isNull    func(A) bool

	watch       *ValueWatch // all windows of a record share its value; may be nil
	fingerprint uint64
	overtaken   *int64 // see drops.Node.Overtaken

	key   K
	value V
	time  int64 // time of the record
	c     Change[A]
	at    int64 // time of the new entry
	// If seeded is true and the window has no entry yet, its initial value is seed. seed is a copy
	// of the value of the window that starts at seedStart.
	seeded bool
	seed   A

	seedStart int64
}

func newWindowStep[K comparable, V, A any](fold Fold[K, V, A], old bool, overtaken *int64) *windowStep[K, V, A] {
	return &windowStep[K, V, A]{fold: fold, old: old, isMutable: !deep.IsShareable(reflect.TypeFor[A]()),
		isNull: IsNull[A](), overtaken: overtaken}
}

// start returns the initial aggregate.
func (s *windowStep[K, V, A]) start() (a A) {
	if s.fold.Start != nil {
		return s.fold.Start()
	}
	return a
}

func (s *windowStep[K, V, A]) isNil(a A) bool { return s.isNull != nil && s.isNull(a) }

// setRecord sets the arguments of the next update.
func (s *windowStep[K, V, A]) setRecord(k K, v V, at int64) {
	s.key, s.value, s.time, s.seeded, s.c = k, v, at, false, Change[A]{}
}

func (s *windowStep[K, V, A]) update(previous A, previousAt int64, ok bool) (A, int64, bool) {
	if s.watch != nil {
		s.watch.checkReuse(&s.fingerprint, &s.value)
	}
	s.at = s.time
	switch {
	case ok:
		if previousAt > s.time {
			s.at = previousAt
			*s.overtaken++
		}
		if s.old && !s.isMutable {
			s.c.Old, s.c.HasOld = previous, true
		}
		s.c.New = s.fold.Add(s.key, s.value, previous)
	case s.seeded:
		if s.old && !s.isMutable {
			s.c.Old, s.c.OldIsInitial = s.seed, true
		}
		s.c.New = s.fold.Add(s.key, s.value, s.seed)
	case s.fold.First != nil:
		s.c.New = s.fold.First(s.value)
	default:
		if s.old {
			s.c.Old, s.c.OldIsInitial = s.start(), true
		}
		s.c.New = s.fold.Add(s.key, s.value, s.start())
	}
	s.c.HasNew = !s.isNil(s.c.New)
	return s.c.New, s.at, s.c.HasNew
}

// AggregateWindows returns the function that adds the records of one stream to windows. n is the
// stream's node. A failure of a function in fold is reported for n.
func AggregateWindows[K comparable, V, A any](
	w *WindowAggregate[K, A], n *graph.Node, fold Fold[K, V, A],
) engine.Receive[K, V] {
	if w.Spec.Kind() == span.Sliding {
		return aggregateSliding(w, n, fold)
	}
	t := w.task
	noKeys := t.Drops().Of(n, string(processor.NullKey))
	u := newWindowUpdate(w, n, fold)
	recordsIn := t.Drops().Node(n).OwnRecordsIn()
	return func(r *engine.Rec, k K, v V) {
		*recordsIn++
		if r.NullKey {
			noKeys.Drop(r)
			return
		}
		closed := w.observeFixed(r)
		start, advance, count := w.Spec.Starts(r.Time)
		u.fingerprint = 0
		if u.continues {
			u.clearPlans() // a record that has failed may have left some
		}
		if count > 1 && u.continues {
			for i := range count {
				if at := start + int64(i)*advance; w.Spec.End(at) > closed {
					u.setRecord(k, v, r.Time)
					if !u.plan(r, at) {
						return
					}
				}
			}
		}
		for range count {
			end := w.Spec.End(start)
			if end <= closed {
				u.late.Drop(r)
			} else {
				u.setRecord(k, v, r.Time)
				if !u.apply(r, start, end) {
					return
				}
			}
			start += advance
		}
	}
}

// windowUpdate changes the windows of one stream with a step.
type windowUpdate[K comparable, V, A any] struct {
	*windowStep[K, V, A]
	w             *WindowAggregate[K, A]
	node          *graph.Node
	late, expired *drops.Counter
	windowStart   int64 // start of the window
	windowEnd     int64
	admitted      bool
	kept          *rows.Keeper
	run           func(*engine.Rec) bool

	// If continues is true, the policy lets the task continue after a failed record. Then the
	// changes of all windows of a record are computed before the first is stored. So if a function
	// fails, no window changes.
	continues   bool
	tryStep     func(*engine.Rec) bool
	planned     []plannedUpdate[A] // changes of this record's windows, in order
	nextPlanned int
	current     *plannedUpdate[A] // change of the window that is being updated; nil if it was not planned
}

type plannedUpdate[A any] struct {
	c  Change[A]
	at int64
}

// clearPlans discards the plans of the previous record.
func (u *windowUpdate[K, V, A]) clearPlans() {
	clear(u.planned)
	u.planned, u.nextPlanned = u.planned[:0], 0
}

// plan computes the change that a later call of apply will store, for the window that begins at
// start. It returns false if a function failed; then the policy has handled the record.
func (u *windowUpdate[K, V, A]) plan(r *engine.Rec, start int64) bool {
	u.windowStart = start
	if !u.tryStep(r) {
		return false
	}
	u.planned = append(u.planned, plannedUpdate[A]{u.c, u.at})
	return true
}

func newWindowUpdate[K comparable, V, A any](
	w *WindowAggregate[K, A], n *graph.Node, fold Fold[K, V, A],
) *windowUpdate[K, V, A] {
	t := w.task
	kept := keep(t, n, w.Rows, w.Spec.Kind() == span.Sliding)
	u := &windowUpdate[K, V, A]{
		windowStep: newWindowStep(fold, w.Old, t.Drops().Node(n).Overtaken()), w: w, node: n,
		late: t.Drops().Of(n, string(processor.Late)), expired: t.Drops().Of(n, string(processor.Expired)), kept: kept,
	}
	w.folding = &u.windowStart
	modify := u.windowStep.update
	if u.continues = t.Drops().Guarded(n); u.continues {
		modify = u.applyPlanned
	}
	if w.Spec.Overlaps() {
		u.watch = newReuseWatch[V](t, n)
	}
	u.tryStep = guarded(t, n, func() { u.windowStep.update(w.Rows.Lookup(u.key, u.windowStart)) })
	u.run = guarded(t, n, func() { u.admitted = w.Rows.Modify(u.key, u.windowStart, modify) })
	return u
}

// applyPlanned is update, except that it uses the planned change if there is one.
func (u *windowUpdate[K, V, A]) applyPlanned(previous A, previousAt int64, ok bool) (A, int64, bool) {
	p := u.current
	if p == nil {
		return u.windowStep.update(previous, previousAt, ok)
	}
	c := p.c
	if u.isMutable && !c.OldIsInitial { // the old value was read separately
		c.Old, c.HasOld, c.OldIsInitial = u.c.Old, u.c.HasOld, u.c.OldIsInitial
	}
	u.c, u.at = c, p.at
	return u.c.New, u.at, u.c.HasNew
}

// apply updates one window and sends the update. It returns false if a function failed; then the
// policy has handled the record.
func (u *windowUpdate[K, V, A]) apply(r *engine.Rec, start, end int64) bool {
	w := u.w
	u.windowStart, u.windowEnd = start, end
	if u.current = nil; u.nextPlanned < len(u.planned) {
		u.current = &u.planned[u.nextPlanned]
		u.nextPlanned++
	}
	if u.old && u.isMutable {
		u.kept.SkipOld()
		if u.c.Old, _, u.c.HasOld = w.Rows.Lookup(u.key, start); !u.c.HasOld && u.seeded {
			u.c.Old, _, u.c.OldIsInitial = w.Rows.Lookup(u.key, u.seedStart)
		}
	}
	if !u.run(r) {
		return false
	}
	if !u.admitted {
		u.expired.Drop(r)
		return true
	}
	w.windowUpdated(end)
	u.send(r, u.at)
	return true
}

func (u *windowUpdate[K, V, A]) send(r *engine.Rec, at int64) {
	c, previous := u.c, r.Time
	r.Time = at
	u.w.Next(r, InWindow(u.key, u.windowStart, u.windowEnd), c)
	r.Time = previous
}

// never is a time that no stream time exceeds.
const never = math.MaxInt64
