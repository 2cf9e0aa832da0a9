package operator

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state/rows"
	"github.com/kolkstreams/kolk/serde"
)

// A grouped table computes the old value of a row again, with today's functions. After a deploy
// that changes one of them, that is not what the aggregate has got. So each repartition topic of a
// grouping has a store with the contribution of each row: the group and the value that the topic
// has got last. A row without an entry is in no group.
//
// That holds while the offsets have the mark meta.WholeStore. Whatever changes the table or the
// aggregate without the store drops the mark, as earlier releases do with every commit. The task
// then goes by the computed old values, and fills the store from the table: see Grouping.Fill.

// Contributions stands before a repartition topic of a grouped table.
type Contributions[K comparable, V any] struct {
	slot  int
	rows  *rows.Table
	whole *int64 // the mark
	key   serde.Serde[K]
	value serde.Serde[V]
	tag   uint32 // of the two serdes
	next  engine.Receive[K, Change[V]]

	old, now contribution[K, V] // of the row that is being grouped
}

// contribution is what a row has in a group. Its entry consists of the tag (4), the length of the
// group's key plus 1 or else 0 for a null key (uvarint), the key and the value.
type contribution[K comparable, V any] struct {
	key   K
	value V
	has   bool

	encoded  []byte
	groupEnd int // in encoded; 0 if the key or the value cannot be encoded
	isNull   bool
	keyBuf   []byte
}

const tagSize = 4

// entry returns nil if the topic gets no value.
func (c *contribution[K, V]) entry() []byte {
	if c.groupEnd == 0 || c.isNull {
		return nil
	}
	return c.encoded
}

func (c *contribution[K, V]) sharesGroup(other *contribution[K, V]) bool {
	return c.groupEnd > 0 && bytes.Equal(c.encoded[:c.groupEnd], other.encoded[:other.groupEnd])
}

// NewContributions returns those in the store of a slot. key and value are the serdes of the topic
// that next writes.
func NewContributions[K comparable, V any](
	t *engine.Context, slot int, key serde.Serde[K], value serde.Serde[V], next engine.Receive[K, Change[V]],
) *Contributions[K, V] {
	return &Contributions[K, V]{slot: slot, rows: t.Stores().All()[slot].(*rows.Table),
		whole: t.Carried().WholeStore(slot), key: key, value: value, next: next,
		tag: meta.NameHash(serde.Name(key) + " " + serde.Name(value))}
}

// Receive takes what GroupTable has computed for the present row. KeepContributions sends it.
func (x *Contributions[K, V]) Receive(_ *engine.Rec, k K, c Change[V]) {
	if c.HasOld {
		x.old.key, x.old.value, x.old.has = k, c.Old, true
	}
	if c.HasNew {
		x.now.key, x.now.value, x.now.has = k, c.New, true
	}
}

func (x *Contributions[K, V]) hasReceived() bool { return x.old.has || x.now.has }

func (x *Contributions[K, V]) isWhole() bool { return *x.whole >= 0 }

// has reports whether the row with a name is known to be in a group.
func (x *Contributions[K, V]) has(name []byte) bool {
	if !x.isWhole() || !x.rows.TakesKey(name, nil) {
		return false
	}
	_, _, _, ok := x.rows.Last(name)
	return ok
}

// send ends the update of the row with a name. The name is nil if the row's key cannot be encoded.
func (x *Contributions[K, V]) send(r *engine.Rec, name []byte) {
	old, now := &x.old, &x.now
	x.encode(old)
	x.encode(now)
	if x.rows.TakesKey(name, nil) {
		var e rows.Entry
		stored, _, _, _ := x.rows.Open(&e, name)
		switch {
		case !x.isWhole():
		case stored == nil:
			old.has, old.groupEnd = false, 0
		case !bytes.Equal(stored, old.entry()):
			x.recall(stored)
		}
		if !bytes.Equal(stored, now.entry()) {
			x.rows.Write(&e, now.entry(), r.Time)
		}
	}
	switch {
	case old.sharesGroup(now):
		x.next(r, now.key, Change[V]{Old: old.value, New: now.value, HasOld: true, HasNew: true})
	case old.has:
		x.next(r, old.key, Change[V]{Old: old.value, HasOld: true})
		fallthrough
	default:
		if now.has {
			x.next(r, now.key, Change[V]{New: now.value, HasNew: true})
		}
	}
}

// keep makes now the contribution of a row, and sends nothing.
func (x *Contributions[K, V]) keep(name []byte, at int64) {
	x.encode(&x.now)
	x.write(name, x.now.entry(), at)
}

// keepUnknown gives a row an entry that cannot be decoded, so that send goes by the computed old
// value. Without an entry, the row would never leave the group that it may be in.
func (x *Contributions[K, V]) keepUnknown(name []byte, at int64) { x.write(name, []byte{0}, at) }

func (x *Contributions[K, V]) write(name, entry []byte, at int64) {
	if !x.rows.TakesKey(name, nil) {
		return
	}
	var e rows.Entry
	if stored, _, _, _ := x.rows.Open(&e, name); !bytes.Equal(stored, entry) {
		x.rows.Write(&e, entry, at)
	}
}

// encode sets the bytes of c. The sink reports a key or a value that cannot be encoded.
func (x *Contributions[K, V]) encode(c *contribution[K, V]) {
	c.groupEnd = 0
	if !c.has {
		return
	}
	stopAtOutage(recoverIf(true, func() error {
		key, err := x.key.Encode(c.keyBuf[:0], c.key)
		if err != nil {
			return err
		}
		size := 0
		if key != nil {
			c.keyBuf, size = key, len(key)+1
		}
		c.encoded = binary.BigEndian.AppendUint32(c.encoded[:0], x.tag)
		c.encoded = append(binary.AppendUvarint(c.encoded, uint64(size)), key...)
		groupEnd := len(c.encoded)
		longer, err := x.value.Encode(c.encoded, c.value)
		if err != nil {
			return err
		}
		if c.groupEnd, c.isNull = groupEnd, longer == nil; !c.isNull {
			c.encoded = longer
		}
		return nil
	}))
}

// recall replaces the computed old contribution by the stored one.
//
// A deploy may have changed the type of the values too. A renamed JSON field would then be read as
// zero, so the computed value stays unless the stored one is encoded to the same bytes again.
func (x *Contributions[K, V]) recall(stored []byte) {
	computed := x.old
	if !x.decode(stored, &x.old) {
		return
	}
	x.encode(&x.old)
	if computed.has && !bytes.Equal(x.old.entry(), stored) {
		x.old.value = computed.value
		x.encode(&x.old)
	}
}

// decode sets c to an entry, unless other serdes have written it.
func (x *Contributions[K, V]) decode(entry []byte, c *contribution[K, V]) (ok bool) {
	if len(entry) <= tagSize || binary.BigEndian.Uint32(entry) != x.tag {
		return false
	}
	size, n := binary.Uvarint(entry[tagSize:])
	if n <= 0 || size == 0 || size-1 > uint64(len(entry)-tagSize-n) {
		return false
	}
	rest := bytes.Clone(entry[tagSize+n:]) // a serde may keep its input, and the entry is about to change
	err := recoverIf(true, func() error {
		key, err := x.key.Decode(rest[:size-1])
		if err != nil {
			return err
		}
		value, err := x.value.Decode(rest[size-1:])
		if err == nil {
			c.key, c.value, c.has = key, value, true
		}
		return err
	})
	stopAtOutage(err)
	return err == nil
}

// stopAtOutage lets the task try again later. Otherwise the store would differ from what is sent.
func stopAtOutage(err error) {
	if err != nil && current.IsOutage(err) {
		current.Fatal(err)
	}
}

// Grouping is a grouped table with the contributions of its topics.
type Grouping[K comparable, V any, K2 comparable, V2 any] struct {
	Task   *engine.Context
	Node   *graph.Node
	Topics []*Contributions[K2, V2]
	Keys   serde.Serde[K]
	Rows   Lookup[K, V] // as they were last sent

	name    []byte
	last    K // the key of the last update, if hasLast is set
	hasLast bool
}

// nameOf returns the name of a row's entries, or nil. It is valid until the next call.
func (g *Grouping[K, V, K2, V2]) nameOf(k K) []byte {
	name, err := g.Keys.Encode(g.name[:0], k)
	if stopAtOutage(err); err != nil || name == nil {
		return nil
	}
	g.name = name
	return name
}

// KeepContributions returns group, followed by the sending of its results. group is the GroupTable
// whose results reach Contributions.Receive.
func (g *Grouping[K, V, K2, V2]) KeepContributions(group engine.Receive[K, Change[V]]) engine.Receive[K, Change[V]] {
	return func(r *engine.Rec, k K, c Change[V]) {
		g.last, g.hasLast = k, true
		if c.OnlyHistory {
			return // the aggregate has the row's newest value already
		}
		for _, x := range g.Topics {
			x.old.has, x.now.has = false, false
		}
		group(r, k, c)
		name, hasResult := g.nameOf(k), slices.ContainsFunc(g.Topics, (*Contributions[K2, V2]).hasReceived)
		for _, x := range g.Topics {
			if x.hasReceived() || !hasResult { // a replayed dead letter may be meant for one topic
				x.send(r, name)
			}
		}
	}
}

// Follower wraps the sending of an update by a stored table upstream of a grouping.
type Follower[K comparable] struct{ Before, After func(*engine.Rec, K) }

// Follow returns the Follower that deletes a row whose delete has not arrived. A filter or a join
// skips the update of a row that it lacks before and after, although it may have sent the row
// before a deploy. receive gets the updates of the grouped table.
func (g *Grouping[K, V, K2, V2]) Follow(receive engine.Receive[K, Change[V]]) Follower[K] {
	keys := g.Keys
	if IsExact[K]() {
		keys = nil
	}
	return Follower[K]{
		Before: func(*engine.Rec, K) { g.hasLast = false },
		After: func(r *engine.Rec, k K) {
			if g.hasLast && isSameKey(keys, g.last, k) || !g.isInGroup(k) {
				return
			}
			if _, _, exists := g.find(k); !exists {
				receive(r, k, Change[V]{})
			}
		},
	}
}

func (g *Grouping[K, V, K2, V2]) find(k K) (v V, at int64, exists bool) {
	g.Task.Current().SetNode(g.Node) // else the table's watch would take this for a read by the last node
	v, at, exists, _ = g.Rows(nil, k)
	return v, at, exists
}

func (g *Grouping[K, V, K2, V2]) isInGroup(k K) bool {
	name := g.nameOf(k)
	for _, x := range g.Topics {
		if x.has(name) {
			return true
		}
	}
	return false
}

// Followed returns next, between the two functions of f.
//
//go:noinline
func Followed[K comparable, V any](f Follower[K], next engine.Receive[K, V]) engine.Receive[K, V] {
	return func(r *engine.Rec, k K, v V) {
		f.Before(r, k)
		next(r, k, v)
		f.After(r, k)
	}
}
