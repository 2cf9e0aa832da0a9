package operator

import (
	"cmp"
	"fmt"
	"reflect"

	"github.com/kolkstreams/kolk/internal/codec/deep"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/serde"
)

// CommitBuffer keeps the last update of each row until the next commit.
type CommitBuffer[K comparable, V any] struct {
	task   *engine.Context
	key    serde.Serde[K]
	walker *deep.Walker // see ProtectHeld
	watch  *ValueWatch
	byKey  map[K]int      // index of rows, if key is nil
	byName map[string]int // index of rows, otherwise
	rows   []bufferedRow[K, V]
	oldest int64 // the earliest time of the updates since the last commit
	// skipsAbsent means that a row that was added and deleted since the last commit is not sent.
	skipsAbsent bool
	// Next receives the held updates at a commit.
	Next engine.Receive[K, Change[V]]
	// Each function in Skips is called when an update replaces a held value. sent is the last row
	// that the buffer sent for the key.
	Skips []func(r *engine.Rec, k K, skipped V, sent, next Row[V])
}

type bufferedRow[K comparable, V any] struct {
	key    K
	name   string // the encoded key, if the CommitBuffer has a serde
	change Change[V]
	time   int64

	fingerprint uint64           // of change.Old, for checkReuse
	erasure     *current.Erasure // of one of the updates
}

// NewCommitBuffer returns a CommitBuffer whose Next is not set yet. key is the serde by whose bytes
// keys are compared; nil if K IsExact. It need not be able to encode keys if there are no lookups:
// each update is then sent. skipsAbsent requires that updates have their old values.
func NewCommitBuffer[K comparable, V any](t *engine.Context, key serde.Serde[K], skipsAbsent bool) *CommitBuffer[K, V] {
	return &CommitBuffer[K, V]{task: t, key: key, byKey: make(map[K]int), byName: make(map[string]int),
		skipsAbsent: skipsAbsent, oldest: never}
}

// ProtectHeld is for joins downstream of n, which get held values before they are sent. They get
// copies of stored values. Other values are only watched: see arguments.go.
func (h *CommitBuffer[K, V]) ProtectHeld(n *graph.Node, isStored bool) {
	if isStored {
		h.walker = deep.NewWalker(reflect.TypeFor[V]())
	} else {
		h.watch = newReuseWatch[V](h.task, n)
	}
}

// Hold is for clocks.Operators.Hold.
func (h *CommitBuffer[K, V]) Hold() int64 { return h.oldest }

// IsExact reports whether == tells keys that were read from a topic apart as their bytes do. Three
// kinds of fields prevent this:
//
//   - time.Time: a moment has the same bytes in every time zone, but == also compares the zones.
//   - float64: 0 equals -0, but their bytes differ. NaN does not equal itself.
//   - any: == panics if both fields hold a slice.
func IsExact[K comparable]() bool { return deep.IsExact(reflect.TypeFor[K]()) }

// find returns the index of a key's row, if the row is held, and the encoded key.
func (h *CommitBuffer[K, V]) find(k K) (i int, held bool, name string, err error) {
	if h.key == nil {
		i, held = h.byKey[k]
		return i, held, "", nil
	}
	b, err := h.key.Encode(nil, k)
	if err != nil {
		return 0, false, "", err
	}
	i, held = h.byName[string(b)]
	return i, held, string(b), nil
}

// LookupSent returns a Lookup that shows each row as it was last sent. Updates must have their old
// values.
//
// A join of tables needs this Lookup. Suppose that the join saw a new row that is still held, and
// that the row is deleted before the commit. Then no update of the row would be sent, and the
// joined row would stay for ever.
//
// If both sides of the join come from one table, a new row can reach the other side first. The join
// then looks the row up here before the row is held, and finds it. So skipsAbsent must not be set:
// Flush then sends the delete of such a row, although the row itself was never sent.
//
//go:noinline
func (h *CommitBuffer[K, V]) LookupSent(from Lookup[K, V]) Lookup[K, V] {
	return func(r *engine.Rec, k K) (v V, at int64, ok, done bool) {
		i, held, _, err := h.find(k)
		if err != nil {
			current.Throw(fmt.Errorf("encode the key of a row that waits for the commit: %w", err))
		}
		if held {
			c := &h.rows[i].change
			checkReuse(h.watch, &h.rows[i].fingerprint, c.Old)
			return cloned(h.walker, c.Old), -1, c.HasOld, true // the time of the old value is unknown
		}
		return from(r, k)
	}
}

// Receive holds an update. The old value of the first held update stays the old value of the row.
func (h *CommitBuffer[K, V]) Receive(r *engine.Rec, k K, c Change[V]) {
	if c.OnlyHistory {
		return // an update of an older version does not change the present row
	}
	h.oldest = min(h.oldest, r.Time)
	i, held, name, err := h.find(k)
	if !held {
		switch {
		case h.key == nil:
			h.byKey[k] = len(h.rows)
		case err == nil:
			h.byName[name] = len(h.rows)
		}
		h.rows = append(h.rows, bufferedRow[K, V]{k, name, c, r.Time, 0, r.Erasure})
		return
	}
	row := &h.rows[i]
	for _, skip := range h.Skips {
		if old := row.change; old.HasNew {
			sent, next := Row[V]{cloned(h.walker, old.Old), old.HasOld}, Row[V]{cloned(h.walker, c.New), c.HasNew}
			var fingerprint uint64
			checkReuse(h.watch, &fingerprint, c.New)
			skip(r, k, cloned(h.walker, old.New), sent, next)
			checkReuse(h.watch, &fingerprint, c.New)
		}
	}
	row.change.New, row.change.HasNew, row.time = c.New, c.HasNew, r.Time
	row.erasure = cmp.Or(r.Erasure, row.erasure)
}

// Flush sends the held updates, in the order in which the rows first changed. The updates have no
// headers. With skipsAbsent, a row that was added and deleted since the last commit is left out.
func (h *CommitBuffer[K, V]) Flush() {
	settle(h.task)
	r := h.task.Current().Rec()
	previous := *r
	for i := range h.rows {
		row := &h.rows[i]
		if h.key == nil {
			delete(h.byKey, row.key)
		} else if h.byName[row.name] == i { // else the key could not be encoded
			delete(h.byName, row.name)
		}
		if h.skipsAbsent && !row.change.HasOld && !row.change.HasNew && row.erasure == nil {
			continue
		}
		r.Time, r.NullKey, r.Headers, r.Erasure = row.time, false, nil, row.erasure
		checkReuse(h.watch, &row.fingerprint, row.change.Old)
		h.Next(r, row.key, row.change)
		*r = previous
	}
	clear(h.rows)
	h.rows, h.oldest = h.rows[:0], never
}
