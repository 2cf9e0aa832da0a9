package operator

import (
	"encoding/binary"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/operator/rank"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/element"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/serde"
)

// rowHeader names the row from which a Change comes, in a repartition topic that keeps the format
// of Kafka Streams. Its value has the hash of the topic's name, and the row's id. Earlier
// releases pass the header on, so one of another topic must not count.
const (
	rowHeader = "kolk.row"
	topicSize = 4
)

func isRowHeader(h engine.Header) bool { return h.Key == rowHeader }

func topicTag(topic *graph.Topic) (tag [topicSize]byte) {
	binary.BigEndian.PutUint32(tag[:], meta.NameHash(topic.Name))
	return tag
}

// WithRowHeader returns next, behind a function that adds the header of a row.
func WithRowHeader[K comparable, V any](
	row *RowKey, topic *graph.Topic, next engine.Receive[K, V],
) engine.Receive[K, V] {
	var (
		key, value []byte
		with       []engine.Header
	)
	tag := topicTag(topic)
	return func(r *engine.Rec, k K, v V) {
		var err error
		headers := r.Headers
		if key, err = row.encode(key[:0]); err == nil { // else the aggregate is not tracked any more
			id := murmur3(key)
			if value = append(value[:0], tag[:]...); row.closes != nil {
				value = binary.BigEndian.AppendUint64(value, uint64(max(row.closes(), 0)))
			}
			value = append(value, id[:]...)
			with = append(append(with[:0], headers...), engine.Header{Key: rowHeader, Value: value})
			r.Headers = with
		}
		next(r, k, v)
		r.Headers = headers
	}
}

// Tracker keeps the entries of an aggregation with a TTL from taking out rows that they never had.
// Entries are named as in rank.Tracked. A nil Tracker tracks nothing.
type Tracker struct {
	rank.Tracked
	task *engine.Context
	tag  [topicSize]byte
	id   []byte // of the present row; nil if its record has none
}

// NewTracker returns the Tracker with a store, for the rows from a topic. entries is the store
// with the TTL.
func NewTracker(t *engine.Context, store string, entries *state.Decl, topic *graph.Topic) *Tracker {
	slot := slices.Index(t.Stores().All(), t.Stores().Named(store))
	since := func() int64 { return (*engine.Task)(t).Carried().Since(slot) }
	timed := rank.RowsOf(t.Stores().Named(entries.Name))
	hasPassed := func(at int64) bool { return timed.Gone(span.Sub(at, entries.TTL)) }
	return &Tracker{Tracked: rank.Tracked{Rows: rank.RowsOf(t.Stores().Named(store)), Since: since, HasPassed: hasPassed},
		task: t, tag: topicTag(topic)}
}

// WithoutRowHeader returns next, behind a function that gives the header of a row to x. An
// aggregation without a TTL needs it too: it may share its topic, or have had a TTL.
//
//go:noinline
func WithoutRowHeader[K comparable, V any](x *Tracker, next engine.Receive[K, V]) engine.Receive[K, V] {
	return func(r *engine.Rec, k K, v V) {
		headers := r.Headers
		r.Headers = x.take(r)
		next(r, k, v)
		r.Headers = headers
	}
}

// take begins a record, and returns its other headers.
func (x *Tracker) take(r *engine.Rec) []engine.Header {
	if x != nil {
		x.id = nil
		x.Sweep(r.Time)
		for _, h := range r.Headers {
			size := len(h.Value) - topicSize
			if isRowHeader(h) && (size == rank.IDSize || size == rank.WindowIDSize) && [topicSize]byte(h.Value) == x.tag {
				x.id = h.Value[topicSize:]
			}
		}
	}
	switch i := slices.IndexFunc(r.Headers, isRowHeader); i {
	case -1:
		return r.Headers
	case len(r.Headers) - 1:
		return r.Headers[:i:i]
	}
	return slices.DeleteFunc(slices.Clone(r.Headers), isRowHeader)
}

// lacks reports whether an entry is known not to have the present row.
func (x *Tracker) lacks(entry []byte) bool { return x != nil && x.id != nil && x.Lacks(entry, x.id) }

// added is called when an entry has got the present row.
func (x *Tracker) added(entry []byte, isNew bool) {
	if !x.knowsRow(entry) {
		return
	}
	r := x.task.Current().Rec()
	if isNew {
		x.Begin(entry, r.Offset, r.Time)
	}
	x.Add(entry, x.id, r.Time)
}

// removed is called when the present row has left an entry. isLast says that it had no other.
func (x *Tracker) removed(entry []byte, isLast bool) {
	if x.knowsRow(entry) {
		x.Remove(entry, x.id, isLast, x.task.Current().Rec().Time)
	}
}

// knowsRow reports whether the present row can be tracked. If not, neither can its entry.
func (x *Tracker) knowsRow(entry []byte) bool {
	if x != nil && x.id != nil && x.Takes(entry, x.id) {
		return true
	}
	x.forget(entry)
	return false
}

// forget is called when an entry is gone.
func (x *Tracker) forget(entry []byte) {
	if x != nil {
		x.Forget(entry, x.task.Current().Rec().Time)
	}
}

// TrackAggregates returns an aggregation with a TTL, which has its rows in store. build makes
// AggregateTable and Expiry of its arguments, which stand for fold and next.
func TrackAggregates[K comparable, V, A any](
	x *Tracker, n *graph.Node, store string, key serde.Serde[K], fold TableFold[K, V, A],
	next engine.Receive[K, Change[A]],
	build func(TableFold[K, V, A], engine.Receive[K, Change[A]]) engine.Receive[K, Change[V]],
) engine.Receive[K, Change[V]] {
	var (
		name, entry    []byte
		present        K
		isAdded, isHad bool
		isDeleted      bool // by the last update
	)
	rows := rank.RowsOf(x.task.Stores().Named(store))
	fold.Added = &isAdded
	receive := build(fold, func(r *engine.Rec, k K, c Change[A]) {
		if isDeleted = !c.HasNew; isDeleted {
			x.forget(element.Prefix(nil, encodeKey(nil, key, k, x.Rows)))
		}
		next(r, k, c)
	})
	find := guarded(x.task, n, func() {
		name = encodeKey(name, key, present, rows)
		_, at, ok := rows.Last(name, 0)
		entry, isHad = element.Prefix(entry[:0], name), ok && !rows.Gone(at)
	})
	return func(r *engine.Rec, k K, in Change[V]) {
		if r.NullKey {
			receive(r, k, in)
			return
		}
		if present = k; !find(r) {
			return
		}
		if in.HasOld && isHad && x.lacks(entry) {
			if in.HasOld = false; !in.HasNew {
				return
			}
		}
		isAdded = false
		if receive(r, k, in); isAdded && !isDeleted {
			x.added(entry, !isHad)
		} else if in.HasOld {
			x.removed(entry, false)
		}
	}
}
