package operator

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/operator/rank"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
)

// RowKey tells the operators behind GroupTable from which row of the table a change comes.
type RowKey struct {
	encode func(dst []byte) ([]byte, error)
	tail   int          // length of the window at the end of a key
	closes func() int64 // when the row changes no more; nil without windows
	named  []any        // the functions of NameRows
}

// NoteRowKeys returns next, behind a function that sets row. closes is nil without windows.
func NoteRowKeys[K comparable, V any](
	row *RowKey, key serde.Serde[K], closes func(K) int64, next engine.Receive[K, V],
) engine.Receive[K, V] {
	var present K
	if closes != nil {
		row.closes = func() int64 { return closes(present) }
	}
	row.encode, row.tail = func(dst []byte) ([]byte, error) { return key.Encode(dst, present) }, span.TailOf(key)
	return func(r *engine.Rec, k K, v V) {
		present = k
		next(r, k, v)
	}
}

// NamedRow says what a row of a table has in a group now. Unlike a Change, it may be applied twice.
type NamedRow[V any] struct {
	Key   []byte // of the row; valid while its record is processed
	Start int64  // of its window, if the group has the same windows
	Value V
	Has   bool // the row is in the group
	// IsCorrection is set if the row has a window, and `state set` or `state erase` has changed it.
	IsCorrection bool
}

// NameRows returns the function that turns changes into NamedRows. keepsWindows is set if the rows
// have windows, and the groups have the same.
func NameRows[K comparable, V any](
	t *engine.Context, n *graph.Node, row *RowKey, keepsWindows bool, next engine.Receive[K, NamedRow[V]],
) engine.Receive[K, Change[V]] {
	var key []byte
	var name engine.Receive[K, Change[V]] = func(r *engine.Rec, k K, c Change[V]) {
		var err error
		t.Current().SetNode(n)
		if key, err = row.encode(key[:0]); err != nil {
			t.Drops().Fail("produce", n, r, fmt.Errorf("encode the key of the row: %w", err))
			return
		}
		x := NamedRow[V]{Key: key, Value: c.New, Has: c.HasNew}
		if end := len(key) - row.tail; keepsWindows {
			x.Key, x.Start = key[:end], int64(binary.BigEndian.Uint64(key[end:]))
			x.IsCorrection = t.Stores().Edits().IsCorrecting()
		}
		next(r, k, x)
	}
	row.named = append(row.named, name)
	return name
}

// LeaveSkippedGroups lets a row leave the groups of the values that an OnCommit skips.
// At-least-once, a task may have died after it has sent such a value, and before it has stored it.
// That group would keep the row for ever. Only operators that take NamedRows are told, because they
// ignore a row that they do not have. key and group are the serdes of the old and the new keys.
func LeaveSkippedGroups[K comparable, V any, K2 comparable, V2 any](
	h *CommitBuffer[K, V], row *RowKey, key serde.Serde[K], f func(K, V) (K2, V2), group serde.Serde[K2],
) {
	if !h.task.Env().KeepsAborted || len(row.named) == 0 {
		return
	}
	var name, other []byte
	// A row for which f or the serde fails is in no group.
	groupOf := func(dst *[]byte, k K, x Row[V]) (k2 K2, ok bool) {
		ok = x.Exists && recoverIf(true, func() (err error) {
			k2, _ = f(k, x.Value)
			*dst, err = group.Encode((*dst)[:0], k2)
			return err
		}) == nil
		return k2, ok
	}
	h.Skips = append(h.Skips, func(r *engine.Rec, k K, skipped V, sent, next Row[V]) {
		left, ok := groupOf(&name, k, Row[V]{skipped, true})
		for _, x := range [...]Row[V]{next, sent} { // the commit sees to these groups
			if _, has := groupOf(&other, k, x); !ok || has && bytes.Equal(name, other) {
				return
			}
		}
		encode := row.encode
		row.encode = func(dst []byte) ([]byte, error) { return key.Encode(dst, k) }
		for _, send := range row.named {
			send.(engine.Receive[K2, Change[V2]])(r, left, Change[V2]{})
		}
		row.encode = encode
	})
}

// An encoded NamedRow begins with one of these. Then come the start and the length of the key as
// uvarints, the key, and the value. In a correction, the start is padded with a zero byte. Release
// 0.4.0 reads that as the same number, whereas a third kind would stop it.
const (
	rowLeaves = iota
	rowHasValue
)

// NamedRows returns the serde for a repartition topic of NamedRows. A value that the serde encodes
// as null is in no group.
func NamedRows[V any](value serde.Serde[V]) serde.Serde[NamedRow[V]] { return &namedRows[V]{value} }

type namedRows[V any] struct{ value serde.Serde[V] }

func (s *namedRows[V]) String() string { return "row(" + serde.Name(s.value) + ")" }

func (s *namedRows[V]) Encode(dst []byte, x NamedRow[V]) ([]byte, error) {
	flag := len(dst)
	dst = binary.AppendUvarint(append(dst, rowLeaves), uint64(x.Start))
	if x.IsCorrection {
		dst[len(dst)-1] |= 0x80
		dst = append(dst, 0)
	}
	if dst = append(binary.AppendUvarint(dst, uint64(len(x.Key))), x.Key...); !x.Has {
		return dst, nil
	}
	longer, err := s.value.Encode(dst, x.Value)
	if err != nil || longer == nil {
		return dst, err
	}
	longer[flag] = rowHasValue
	return longer, nil
}

func (s *namedRows[V]) Decode(src []byte) (x NamedRow[V], err error) {
	var value []byte
	if x.Key, x.Start, value, err = splitNamedRow(src); value != nil {
		x.Value, err = s.value.Decode(value)
		x.Has = err == nil
	}
	if err == nil {
		_, n := binary.Uvarint(src[1:])
		x.IsCorrection = n > 1 && src[n] == 0
	}
	return x, err
}

var errNamedRow = errors.New("a row of a grouped table ends too early")

// splitNamedRow takes an encoded NamedRow apart. The results share memory with src.
func splitNamedRow(src []byte) (key []byte, start int64, value []byte, err error) {
	if len(src) > 0 && src[0] > rowHasValue {
		return nil, 0, nil, meta.Newer("the kind of row", uint64(src[0]))
	}
	at, n := binary.Uvarint(src[min(1, len(src)):])
	if n <= 0 || int64(at) < 0 {
		return nil, 0, nil, errNamedRow
	}
	rest := src[1+n:]
	size, n := binary.Uvarint(rest)
	if n <= 0 || size > uint64(len(rest)-n) {
		return nil, 0, nil, errNamedRow
	}
	if key = rest[n : n+int(size)]; src[0] == rowHasValue {
		value = rest[n+int(size):]
	}
	return key, int64(at), value, nil
}

// rowOperator is what differs between the operators that take NamedRows.
type rowOperator[K comparable, V any] struct {
	store string // name of rows
	key   serde.Serde[K]
	rows  rank.Rows // the second store
	// seek selects a key and a window. It returns the time of a row, or 0, and whether the store can
	// have the row.
	seek func(key []byte, start int64, id []byte) (at int64, fits bool)
	// prepare does all with a value that can fail. It reports whether the row is in the group.
	prepare func(id []byte, v V) bool
	// set sets the row to the prepared value, or deletes it.
	set func(r *engine.Rec, k K, start int64, id []byte, has bool, at int64)
}

// takeRows returns the function that passes rows to x. admits is that of RowResults. If the value
// of a row fails or has expired, the row leaves its group.
func takeRows[K comparable, V any](
	t *engine.Context, n *graph.Node, x rowOperator[K, V], admits func(*engine.Rec, int64) bool,
) engine.Receive[K, NamedRow[V]] {
	var (
		key       K
		row       NamedRow[V]
		name, id  []byte
		at        int64
		fits, has bool
	)
	seek := guarded(t, n, func() {
		name, id = encodeKey(name, x.key, key, x.rows), rank.AppendID(id[:0], row.Key)
		if at, fits = x.seek(name, row.Start, id); !fits && row.Has {
			refuseRow(x.rows, id)
		}
	})
	prepare := guarded(t, n, func() { has = x.prepare(id, row.Value) })
	noKeys, expired := t.Drops().Of(n, string(processor.NullKey)), t.Drops().Of(n, string(processor.Expired))
	onMemberErased(t, n, x)
	return func(r *engine.Rec, k K, in NamedRow[V]) {
		if in.IsCorrection && !t.Stores().Edits().IsCorrecting() { // it also passes the closed windows further downstream
			t.Stores().Edits().SetCorrecting(true)
			defer t.Stores().Edits().SetCorrecting(false)
		}
		if r.NullKey {
			noKeys.Drop(r)
			return
		}
		if key, row, has = k, in, false; !admits(r, in.Start) || !seek(r) || !fits {
			return
		}
		if at = max(at, r.Time); in.Has && x.rows.Gone(at) {
			expired.Drop(r)
		} else if in.Has {
			prepare(r)
		}
		t.Current().SetNode(n)
		x.set(r, k, in.Start, id, has, at)
	}
}

func refuseRow(rows rank.Rows, id []byte) {
	rows.Refuse("row %.80q: its key, its group and its score or member are too long together; make them shorter", id)
}

// RowResults is Results for an operator that takes NamedRows.
type RowResults[K comparable, A any] struct {
	Results[K, A]
	// admits reports whether the window of a record is open, or for a correction, retained.
	// Otherwise it drops the record.
	admits func(r *engine.Rec, start int64) bool
}

// RowResultsByKey returns a table without windows.
func RowResultsByKey[K comparable, A any](to Results[K, A]) RowResults[K, A] {
	return RowResults[K, A]{to, func(*engine.Rec, int64) bool { return true }}
}

// RowResultsByWindow returns the table of an aggregation that has the windows of its rows.
func RowResultsByWindow[K comparable, A any](w *WindowAggregate[K, A], n *graph.Node) RowResults[K, A] {
	t, rows := w.task, rank.RowsOf(w.task.Stores().Named(w.Store))
	late, expired := t.Drops().Of(n, string(processor.Late)), t.Drops().Of(n, string(processor.Expired))
	return RowResults[K, A]{ResultsByWindow(w, n), func(r *engine.Rec, start int64) bool {
		switch closed := w.observe(r); {
		case w.Spec.End(start) <= closed && !t.Stores().Edits().IsCorrecting():
			late.Drop(r)
		case !rows.Admits(start):
			expired.Drop(r)
		default:
			return true
		}
		return false
	}}
}
