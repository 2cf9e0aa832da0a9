// Package collection keeps maps, lists and timers for each key, with a row for each element. It
// knows only bytes: package store has the typed fronts. Restores, standbys and savepoints see the
// rows of a key-value store, named as package element says.
//
// A prefix is what element.Prefix returns for a key, and a name is a prefix with an element.
package collection

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/rand/v2"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/element"
	"github.com/kolkstreams/kolk/internal/state/rows"
)

// The kinds of stores.
const (
	MapKind    = "map"
	ListKind   = "list"
	TimersKind = "timers"
)

// MaxKey is the most bytes that a key and an element may have together. The rest is for the indexes
// of timers and of a TTL, and for the position in a list.
const MaxKey = state.MaxKey - element.Overhead - 16

var be = binary.BigEndian

// base is what all collections have in common.
type base struct {
	*rows.Table
	// stamp is nil with transactions. Without them a crash can leave a part of a commit in the
	// changelog, so a header counts only if it ends with the stamp of this open store.
	stamp       []byte
	seesExpired bool
	headerName  []byte
	scratch     []byte
}

func (b *base) open(d *state.Decl, env state.Env) {
	if env.KeepsAborted {
		b.stamp = be.AppendUint64(nil, rand.Uint64())
	}
	streamTime := env.StreamTime
	env.StreamTime = func() int64 {
		if b.seesExpired {
			return math.MinInt64
		}
		return streamTime()
	}
	b.Table = rows.NewTable(d, env)
}

// keyOf returns the key in a prefix or a name, and its prefix.
func (b *base) keyOf(name []byte) (key, prefix []byte) {
	key, e, ok := element.Cut(name)
	if !ok {
		b.Fail("the row %x does not have the layout of its store", name)
	}
	return key, name[:len(name)-len(e)]
}

// header returns the header of a key, also if it has expired. Its value has size bytes, and is nil
// if there is none. Unless isTrusted, the header may not fit the elements.
func (b *base) header(prefix []byte, size int) (value []byte, at int64, isTrusted bool) {
	key, _ := b.keyOf(prefix)
	b.headerName = element.Header(b.headerName[:0], key)
	value, _, at, ok := b.Last(b.headerName)
	if !ok {
		return nil, math.MinInt64, b.stamp == nil
	}
	if len(value) < size {
		b.Fail("the header of key %x has only %d bytes", key, len(value))
	}
	return value[:size], at, bytes.Equal(value[size:], b.stamp)
}

// setHeader writes the header that was read last. Without numbers it deletes it.
func (b *base) setHeader(at int64, numbers ...int64) {
	var value []byte
	if len(numbers) > 0 {
		b.scratch = b.scratch[:0]
		for _, n := range numbers {
			b.scratch = be.AppendUint64(b.scratch, uint64(n))
		}
		b.scratch = append(b.scratch, b.stamp...)
		value = b.scratch
	}
	b.Set(b.headerName, value, at)
}

// eachRow visits the names of all elements of a key, also of those that have expired.
func (b *base) eachRow(prefix []byte, visit func(name []byte)) {
	b.seesExpired = true
	defer func() { b.seesExpired = false }()
	b.Scan(prefix, element.After(prefix), false, func(f rows.Found) bool {
		visit(f.Name)
		return true
	})
}
