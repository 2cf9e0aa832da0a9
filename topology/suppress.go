package topology

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/operator/buffer"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/window"
)

// MaxRecords lets at most n rows wait in a Throttle or Suppress. When the buffer is full, the
// oldest row is sent early. With StopWhenFull or UntilWindowCloses the application stops instead.
// Only NewUnordered allows to send rows early, since a buffer is shared by the keys of a partition.
func MaxRecords(n int64) interface {
	BufferOption
	SuppressOption
} {
	return bufferOption{records: true, most: n}
}

// MaxBytes is like MaxRecords, but limits the encoded size of the rows that wait. A row counts with
// its key, its value, and about fifty bytes for the topic and headers of its record.
func MaxBytes(n int64) interface {
	BufferOption
	SuppressOption
} {
	return bufferOption{most: n}
}

// StopWhenFull stops the application when the buffer of a Suppress is full, instead of sending a
// row early. UntilWindowCloses always does so.
func StopWhenFull() SuppressOption { return bufferOption{stop: true} }

type bufferOption struct {
	records, stop bool // neither: the limit is in bytes
	most          int64
}

func (bufferOption) use_MaxRecords_or_MaxBytes_here()              {}
func (bufferOption) use_MaxRecords_MaxBytes_or_StopWhenFull_here() {}

func (o bufferOption) settle(s *settings, wrong func(node, problem, remedy string)) {
	switch {
	case o.stop:
		s.stopFull = true
	case o.most < 1 && o.records:
		wrong("MaxRecords", fmt.Sprintf("%d rows may wait", o.most), "give at least one, or leave it out")
	case o.most < 1:
		wrong("MaxBytes", fmt.Sprintf("%d bytes of rows may wait", o.most), "give at least one, or leave it out")
	case o.records:
		s.maxRecords = o.most
	default:
		s.maxBytes = o.most
	}
}

// Until says how long Suppress holds back a row. UntilTimeLimit returns one.
type Until interface{ until() }

// WindowUntil says how long Suppress holds back a row of a windowed table. UntilTimeLimit and
// UntilWindowCloses return one.
type WindowUntil interface{ windowUntil() }

type until struct {
	limit  time.Duration
	closes bool
}

func (until) until()       {}
func (until) windowUntil() {}

// UntilTimeLimit sends a row when stream time is d past the first update that waits.
func UntilTimeLimit(d time.Duration) interface {
	Until
	WindowUntil
} {
	return until{limit: time.Duration(d)}
}

// UntilWindowCloses sends one result per window, when stream time passes the end of the window plus
// the grace period. Deletes are not sent.
func UntilWindowCloses() WindowUntil { return until{closes: true} }

// Throttle sends at most one update per row in each period d of event time. A row waits from its
// first update until stream time is d past that update. Then its last update is sent, with that
// update's time and headers. Except with NewUnordered, it is also sent before a later update of the
// row that is d past the first.
//
//	updates of a row        1 at 10:00:00, 2 at 10:00:20, 3 at 10:00:50
//	Throttle with a minute  3, sent when stream time is 10:01:00
//
// The rows that wait are kept in the store called name. MaxRecords and MaxBytes limit them: a full
// buffer sends its oldest row early.
//
// All rows that wait are in memory. Each takes about 200 bytes more than MaxBytes counts.
// kolk.Config.Memory includes them but cannot limit them; use MaxRecords or MaxBytes.
//
// With kolk.AtLeastOnce, the tombstones that OnCommit or another Throttle adds for rows that they
// have not sent pass a buffer with such a limit at once, here or in Suppress, unless their row
// waits.
func (t Table[K, V]) Throttle[D duration](name string, d D, opts ...BufferOption) Table[K, V] {
	if t.t == nil {
		return t
	}
	return Table[K, V]{suppressTable(t.t, name, name, until{limit: time.Duration(d)}, gather(t.t.at.b, opts))}
}

// Suppress does what the operator of the same name does in Kafka Streams: same bytes in the
// changelog, and with NewUnordered the same results. It is for applications that come from Kafka
// Streams and have rows in the buffer. New applications should use Throttle, which is simpler.
//
// Only the last update of a row waits, and deletes wait too. The row is sent when its first waiting
// update is as old as u says. Its age is counted from the largest event time that has reached
// Suppress. When MaxRecords or MaxBytes is exceeded, the oldest rows are sent early; with
// StopWhenFull the application stops. The store is called `<name>-store`. As with Throttle, all of
// it is in memory. Except with NewUnordered, a row that is due goes before its next update.
//
// Build rejects Suppress and Throttle on a VersionedTable. It also rejects them on a table that
// Filter or MapValues derives from one, unless Stored gives that table a store of its own.
func (t Table[K, V]) Suppress[U Until](name string, u U, opts ...SuppressOption) Table[K, V] {
	if t.t == nil {
		return t
	}
	o := gather(t.t.at.b, opts)
	return Table[K, V]{suppressTable(t.t, name, name+"-store", untilOf(t.t.at.b, name, u, "give UntilTimeLimit", o), o)}
}

// untilOf converts an Until or WindowUntil. It reports a fault if u is nil.
func untilOf(b *Builder, name string, u any, remedy string, o settings) until {
	x, given := u.(until)
	if !given {
		x.limit = time.Millisecond // avoids a second fault, about the limit
		b.faults.add(len(b.nodes), name, "nothing says what it waits for", remedy, o.place)
	}
	return x
}

func suppressTable[K comparable, V any](from *table[K, V], name, storeName string, u until, o settings) *table[K, V] {
	b := from.at.b
	out := addBufferNode(from.at, name, u, o)
	to := newTable(out, from.key, from.value, tableInfo{parent: from.info, onlyDelays: true})
	from.info.needsOld = true
	b.later = append(b.later, func() {
		if v := from.info.versions(); v != "" {
			out.node.fault("it would hold back updates of the versioned table "+v+", "+
				"and each update changes the past at its own time",
				"store what is to be held back with Stored before it, where the last update holds; or read the topic as a plain "+
					"table")
		}
	})
	out.run.Waits = u.limit.Milliseconds()
	s := suppressionOf(out.node, storeName, from.key, from.value, u, o)
	to.kept.lookup = s.attach(from.at, out, from.info, from.lookup, func(x *operator.Suppression[K, V]) {
		x.SendsDeletes, x.SendsOld = true, to.info.sendsOld
	})
	return to
}

// versions returns the name of the versioned store from which t takes its rows, or "" if there is
// none.
func (t *tableInfo) versions() string {
	for ; t != nil; t = t.parent {
		switch {
		case !t.stored():
		case t.rows.decl.Layout.Form == state.ByVersion:
			return t.rows.decl.Name
		default:
			return "" // a plain store has no versions
		}
	}
	return ""
}

// Throttle is Table.Throttle for each key and window.
func (t WindowTable[K, V]) Throttle[D duration](name string, d D, opts ...BufferOption) WindowTable[K, V] {
	if t.t == nil {
		return t
	}
	return WindowTable[K, V]{suppressWindows(t.t, name, name, until{limit: time.Duration(d)}, gather(t.t.at.b, opts))}
}

// Suppress is Table.Suppress for each key and window. With UntilWindowCloses it sends each window
// once, when the window closes, and stops the application if the buffer is full. Final gives the
// same results without a buffer.
//
// Build rejects UntilWindowCloses downstream of Throttle, OnCommit and UntilTimeLimit, which send
// updates of closed windows.
//
// Sliding windows and sessions are sent one millisecond later than by Kafka Streams, which sends
// them while they can still change.
func (t WindowTable[K, V]) Suppress[U WindowUntil](name string, u U, opts ...SuppressOption) WindowTable[K, V] {
	if t.t == nil {
		return t
	}
	o := gather(t.t.at.b, opts)
	return WindowTable[K, V]{suppressWindows(t.t, name, name+"-store",
		untilOf(t.t.at.b, name, u, "give UntilWindowCloses or UntilTimeLimit", o), o)}
}

func suppressWindows[K comparable, V any](
	from *windowTable[K, V], name, storeName string, u until, o settings,
) *windowTable[K, V] {
	out := addBufferNode(from.at, name, u, o)
	to := derived(from, out, from.value, tableInfo{onlyDelays: true, untilClosed: u.closes})
	from.info.prefersOld = true
	if out.run.Waits = u.limit.Milliseconds(); u.closes {
		out.run.Earliest, out.run.Waits = from.spans.earliest, 0
		if from.info.isHeldBack() {
			out.node.fault("UntilWindowCloses is behind an operator that holds updates back, so a window could be sent "+
				"again after it has closed", "declare this Suppress before Throttle, OnCommit or the other Suppress; "+
				"in place of Lists, use Final of the ranking")
		}
	}
	s := suppressionOf(out.node, storeName, windowCodec(out.node, from.key, from.spans), from.value, u, o)
	s.lazyKey = func() { s.key = windowCodec(out.node, from.key, from.spans) }
	to.kept.lookup = s.attach(from.at, out, from.info, from.lookup, func(x *operator.Suppression[window.Key[K], V]) {
		x.SendsDeletes, x.SendsOld, x.Sessions = !u.closes, to.info.sendsOld && !u.closes, from.spans.session
		if u.closes {
			x.Since, x.Wait = windowEnd[K], from.spans.closing()
			x.StopFull = true
		}
	})
	return to
}

func windowEnd[K comparable](k window.Key[K]) int64 { return k.End().UnixMilli() }

// addBufferNode adds the node of a Suppress or Throttle. The node is always named by the user, so
// it takes no number.
func addBufferNode[K comparable, V any](
	from *typedNode[K, operator.Change[V]], name string, u until, o settings,
) *typedNode[K, operator.Change[V]] {
	o.derived = false
	out := add[K, operator.Change[V]](from.b, opSuppress.named(name), o, from.node)
	out.mergesUpdates = !u.closes
	if !u.closes && u.limit < time.Millisecond {
		out.node.fault(fmt.Sprintf("rows are to wait for %v", u.limit), "give at least a millisecond")
	}
	return out
}

// suppression is the store of a Suppress or Throttle, with the serdes of its rows.
type suppression[K comparable, V any] struct {
	ref     *storeRef
	key     codec[K]
	value   codec[V]
	lazyKey func() // sets key once everything is declared; may be nil
	u       until
	o       settings
}

func suppressionOf[K comparable, V any](
	n *node, name string, key codec[K], value codec[V], u until, o settings,
) *suppression[K, V] {
	d := &state.Decl{Name: name, Place: o.place, Expected: o.maxRecords, Derived: true}
	s := &suppression[K, V]{ref: &storeRef{decl: d, node: n, isUsed: true}, key: key, value: value, u: u, o: o}
	n.uses(d)
	s.ref.complete = func() {
		if problem := badName(name); problem != "" {
			n.b.faults.add(n.id, name, problem, nameRemedy, o.place)
		}
		n.checkBufferLimit(name, u, o)
		if s.lazyKey != nil {
			s.lazyKey()
		}
		ks, ok := s.key.require(n, "key")
		vs, ok2 := s.value.require(n, "value")
		if !ok || !ok2 {
			return
		}
		s.key.s, s.value.s = ks, vs
		d.Version = n.b.version
		buffer.DeclareSuppressed(d, ks, vs)
	}
	return s
}

// attach adds the operator behind from; set completes its settings. The lookup that attach returns
// finds each row as it was last sent, not as it waits.
func (s *suppression[K, V]) attach(
	from, out *typedNode[K, operator.Change[V]], before *tableInfo, rows func(*wiring) operator.Lookup[K, V],
	set func(*operator.Suppression[K, V]),
) func(*wiring) operator.Lookup[K, V] {
	options := func(w *wiring) operator.Suppression[K, V] {
		x := s.running(w)
		set(&x)
		return x
	}
	from.attach(out.node, func(w *wiring) engine.Receive[K, operator.Change[V]] {
		x := options(w)
		x.PassesAbsent = (x.MaxRecords > 0 || x.MaxBytes > 0) && before.sendsOld && before.mayForgetRows(w)
		r, err := operator.Suppress(w.task, out.run, x, out.receive(w))
		w.fail(err)
		return r
	})
	out.b.stores = append(out.b.stores, s.ref)
	return func(w *wiring) operator.Lookup[K, V] {
		x := options(w)
		if w.err != nil {
			return nil
		}
		return operator.SuppressedLookup(w.task, x, rows(w))
	}
}

func (s *suppression[K, V]) running(w *wiring) operator.Suppression[K, V] {
	return operator.Suppression[K, V]{
		Store: s.ref.decl.Name, Key: bind(w, typed[K](s.key.s), s.ref, true),
		Value: bind(w, typed[V](s.value.s), s.ref, false),
		Wait:  s.u.limit.Milliseconds(), MaxRecords: s.o.maxRecords, MaxBytes: s.o.maxBytes, StopFull: s.o.stopFull,
	}
}
