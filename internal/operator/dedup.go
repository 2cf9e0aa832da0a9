package operator

import (
	"context"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator/seen"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
)

// Deduplicate returns the function that drops records whose id has been seen before;
// Stream.Deduplicate of package topology has the rules. horizon is in ms, at least 1. name is the
// name of the store, which DedupStore declared, and of the operator's stream time.
//
// Time is divided into cells of horizon+1 ms. With a horizon of 9 ms, the cells are 0 to 9, 10 to
// 19 and so on. Records of one id that pass lie more than the horizon apart, so a cell has at most
// one entry for an id. All entries within the horizon of a record are in the record's cell or in
// one of its two neighbours. So three lookups are enough, and no search is needed. Usually there
// are two lookups, because the later cell is still in the future.
func Deduplicate[K comparable, V any, ID comparable](
	t *engine.Context, n *graph.Node, name string, horizon int64, id func(K, V) ID, next engine.Receive[K, V],
) (engine.Receive[K, V], error) {
	rows, err := Store[*ids[ID]](t, name)
	if err != nil {
		return nil, err
	}
	// Ids from before floor are forgotten, even if a longer horizon would include them.
	floor := t.Carried().OperatorClock(name + ":floor")
	d := &dedup[ID]{rows: rows, horizon: horizon, width: horizon + 1, clock: t.Clocks().Time(name, timeSuffix), input: -1,
		clocks: t.Clocks(), overtaken: t.Drops().Node(n).Overtaken()}
	t.Clocks().AddItem(clocks.Item{Node: n, Time: d.clock})
	noKeys, late, duplicates := t.Drops().Of(n, string(processor.NullKey)), t.Drops().Of(n, string(processor.Late)),
		t.Drops().Of(n, string(processor.Duplicate))
	call, recordsIn := call2(t, n, id), t.Drops().Node(n).OwnRecordsIn()
	sample, isExact := new(idSample), IsExact[K]()
	return func(r *engine.Rec, k K, v V) {
		*recordsIn++
		if r.NullKey {
			noKeys.Drop(r)
			return
		}
		if r.Reentry.IsBefore(n) {
			next(r, k, v)
			return
		}
		d.clock.Observe(r.Time)
		mark := d.markOf(r)
		if r.Time < max(span.Sub(d.clock.Now(), horizon), *floor) {
			late.Drop(r)
			return
		}
		x, done := call(r, k, v)
		if !done {
			return
		}
		isDuplicate := d.isDuplicate(x, r.Time, mark)
		if sample.takesNext() {
			sample.add(t, n, rows.scratch, hashOfKey(k, isExact), isDuplicate)
		}
		if isDuplicate {
			duplicates.Drop(r)
			return
		}
		next(r, k, v)
	}, nil
}

// dedup is the state of Deduplicate in one task.
type dedup[ID comparable] struct {
	rows      *ids[ID]
	horizon   int64
	width     int64 // length of a cell
	clock     *clocks.Clock
	clocks    *clocks.Operators
	value     []byte // buffer
	overtaken *int64 // counts the records that are dropped for a later one

	// input and offset name the input record being processed. count is the number of records that
	// have come here because of it.
	input  int
	offset int64
	count  uint64
}

// markOf returns the mark of a record.
func (d *dedup[ID]) markOf(r *engine.Rec) mark {
	if r.Input < 0 || r.Kept || r.IsRestored {
		return mark{} // after a restart the record may come with another input record
	}
	if r.Input != d.input || r.Offset != d.offset {
		d.input, d.offset, d.count = r.Input, r.Offset, 0
	}
	d.count++
	return mark{uint64(r.Input) + 1, uint64(r.Offset), d.count - 1}
}

// isDuplicate reports whether the record with this id and time is a duplicate. If not, isDuplicate
// stores an entry for it.
func (d *dedup[ID]) isDuplicate(id ID, at int64, m mark) bool {
	cell := at - at%d.width
	d.rows.seek(id)
	if first, value, ok := d.rows.set.Find(cell); ok {
		if first > at {
			*d.overtaken++
		}
		// Without transactions, the entry can survive a crash in which the record's output is lost.
		// So the record that the entry names passes again.
		return m == mark{} || d.rows.mark(value) != m
	}
	if cell > 0 {
		if first, _, ok := d.rows.set.Find(cell - d.width); ok && first >= at-d.horizon {
			return true
		}
	}
	if later := span.Add(cell, d.width); later <= d.clock.Received() || d.clocks.HasRead(later) {
		if first, _, ok := d.rows.set.Find(later); ok && first <= span.Add(at, d.horizon) {
			*d.overtaken++
			return true
		}
	}
	// Add refuses an entry only if its cell has expired. The cell of a record that is not late has
	// expired only after a crash without transactions, if the store is ahead of the clock. The
	// output of such a record may have been lost. So the record passes without an entry.
	d.value = m.append(d.value[:0])
	d.rows.set.Add(cell, at, d.value)
	return false
}

// ids is the store of a task. It encodes the ids.
type ids[ID comparable] struct {
	set     *seen.Set
	serde   serde.Serde[ID]
	scratch []byte
}

func (s *ids[ID]) seek(id ID) {
	b, err := s.serde.Encode(s.scratch[:0], id)
	if !s.set.Rows.TakesKey(b, err) {
		s.set.Rows.RefuseKey(id, b, err)
	}
	s.scratch = b
	s.set.Seek(b)
}

func (s *ids[ID]) mark(value []byte) mark {
	m, err := parseMark(value)
	if err != nil {
		s.set.Rows.Fail("decode the value of key %x: %w", s.scratch, err)
	}
	return m
}

// mark is the value of an entry. It names the record that has passed, so that the same record is
// not taken for a duplicate when it comes again after a crash. The zero mark stands for a record
// that cannot be recognized again.
type mark struct {
	input  uint64 // number of the input, counted from 1
	offset uint64
	nth    uint64 // place among the records that came from one input record, counted from 0
}

// append encodes the mark as varints: 0 for the zero mark; otherwise input and offset, followed by
// nth if it is not 0.
func (m mark) append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, m.input)
	if m.input == 0 {
		return dst
	}
	if dst = binary.AppendUvarint(dst, m.offset); m.nth > 0 {
		dst = binary.AppendUvarint(dst, m.nth)
	}
	return dst
}

func parseMark(src []byte) (m mark, err error) {
	parts := [3]*uint64{&m.input, &m.offset, &m.nth}
	rest := src
	for i, part := range parts {
		n := 0
		if *part, n = binary.Uvarint(rest); n <= 0 {
			return mark{}, fmt.Errorf("%x is no entry of a deduplication", src)
		}
		if rest = rest[n:]; len(rest) == 0 && i > 0 || i == 0 && m.input == 0 {
			break
		}
	}
	if len(rest) > 0 {
		return mark{}, fmt.Errorf("%x is no entry of a deduplication: %d bytes too many", src, len(rest))
	}
	return m, nil
}

// marks is the serde of marks. Only the declaration of the store needs it.
type marks struct{}

func (marks) String() string { return "seen" }

func (marks) Encode(dst []byte, m mark) ([]byte, error) { return m.append(dst), nil }
func (marks) Decode(src []byte) (mark, error)           { return parseMark(src) }

// DedupStore declares the store of a Deduplicate. Its changelog and its rows look like those of a
// window store whose windows are the cells.
//
// A record may be late by the horizon, and is compared with entries that are earlier by the horizon
// again. So the two cells before that of stream time are needed. A cell expires when its start lies
// the retention behind the latest cell with an entry. So the retention is two cells and one
// millisecond.
func DedupStore[ID comparable](name string, horizon int64, id serde.Serde[ID], opts ...store.Option) *state.Decl {
	width := time.Duration(horizon+1) * time.Millisecond
	d := state.Of(store.NewWindow[ID, mark](name, id, marks{}, width, 2*width+time.Millisecond, opts...))
	d.Key, d.Cell = serde.Name(id), horizon+1 // if the horizon changes, entries are restored into the new cells
	d.Layout = state.Layout{Form: state.ByWindow, Key: id, IsByID: true, IsInternal: true}
	d.IsLate = func(at, streamTime int64) bool { return at < span.Sub(streamTime, horizon) }
	d.IsLost = d.IsLate
	of := *d
	open := func(env state.Env, id serde.Serde[ID]) state.Live {
		set := seen.Open(&of, env)
		set.Operator = &ids[ID]{set: set, serde: id}
		return set
	}
	d.Read = nil // users have no handle to read the store with
	d.Open = func(env state.Env) state.Live { return open(env, id) }
	if d.Bind != nil {
		d.Bind = func(ctx context.Context, topic string) (func(state.Env) state.Live, error) {
			bound, err := serde.Bind(ctx, id, serde.Target{Topic: topic, Key: true, Use: serde.Owns})
			if err != nil {
				return nil, &state.Unbound{Topic: topic, Key: true, Err: err}
			}
			return func(env state.Env) state.Live { return open(env, bound) }, nil
		}
	}
	return d
}
