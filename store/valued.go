package store

import (
	"reflect"
	"unsafe"

	"github.com/kolkstreams/kolk/internal/codec/deep"
	"github.com/kolkstreams/kolk/internal/codec/jsonplan"
	"github.com/kolkstreams/kolk/internal/state/rows"
	"github.com/kolkstreams/kolk/serde"
)

// values encodes and decodes the values of an open store, and has its cells.
type values[V any] struct {
	serde   serde.Serde[V]
	m       *rows.Memory
	cells   []V
	isPlain bool            // each write goes into a cell: see keepsDecoded
	floats  jsonplan.Floats // of a plain aggregate: the serde refuses them unless they are finite
	buf     []byte
	// kept is set for aggregates that are not plain. It works on now.
	kept *rows.Keeper
	now  V
}

func (c *values[V]) init(m *rows.Memory, t *rows.Types, value *codec) {
	c.serde, c.m = value.serde.(serde.Serde[V]), m
	isPlain := keepsDecoded(c.serde)
	// A cell would return the fields that JSON skips, but only until the next commit.
	c.isPlain = isPlain && !jsonplan.OfSerde(value.serde).MayLoseFields()
	m.SetCells(c)
	t.NewKeeper = func(isTrusted bool) *rows.Keeper {
		c.isPlain = isPlain
		if c.isPlain && !isTrusted {
			c.floats, c.isPlain = jsonplan.Lossless(value.serde)
		}
		// Only its serde knows whether a value is null. Operators know it of pointers.
		_, hasNulls := value.serde.(interface{ IsNull(V) bool })
		if !c.isPlain && (!hasNulls || value.typ.Kind() == reflect.Pointer) {
			c.kept = rows.NewKeeper(m, value, jsonplan.OfSerde(value.serde), &c.now)
		}
		return c.kept
	}
}

// get returns the value that a read of the store has found, as a copy.
func (c *values[V]) get(name, value []byte, cell int32, ok bool) V {
	if c.kept == nil {
		return c.read(name, value, cell, ok)
	}
	if c.now = c.read(name, value, cell, ok); !ok {
		value, cell = nil, rows.NoCell
	}
	c.kept.Read(cell, len(value))
	return c.now
}

func (c *values[V]) read(name, value []byte, cell int32, ok bool) (v V) {
	switch {
	case !ok:
		return v
	case cell != rows.NoCell:
		return c.cells[cell]
	}
	v, err := c.serde.Decode(value)
	if err != nil {
		c.m.FailValue(name, err)
	}
	return v
}

// encode returns the encoded value, or nil if the serde writes it as null. The next call overwrites
// it.
func (c *values[V]) encode(name []byte, v V) []byte {
	b, err := c.serde.Encode(c.buf[:0], v)
	if c.m.CheckValue(name, b, err); b != nil {
		c.buf = b
	}
	return b
}

// prepare does the part of a write that can fail, and returns the argument for put.
func (c *values[V]) prepare(name []byte, v V) []byte {
	if c.isPlain && !c.m.Encodes() && c.floats.AreFinite(unsafe.Pointer(&v)) {
		return nil
	}
	return c.encode(name, v)
}

// put sets the value of an entry as part of the open transaction.
func (c *values[V]) put(e *rows.Entry, v V, prepared []byte, at int64) {
	if c.isPlain {
		c.putCell(e, v, at)
	} else {
		c.m.Write(e, prepared, at)
	}
}

func (c *values[V]) putCell(e *rows.Entry, v V, at int64) int32 {
	i := c.m.WriteCell(e, at)
	if int(i) < len(c.cells) {
		c.cells[i] = v
	} else {
		c.cells = append(c.cells, v)
	}
	return i
}

// modify replaces the value that Open has read by the result of f.
func (c *values[V]) modify(
	e *rows.Entry, value []byte, cell int32, at int64, ok bool, f func(old V, at int64, ok bool) (V, int64, bool),
) {
	v, k := c.read(e.Name(), value, cell, ok), c.kept
	if k != nil {
		c.now = v
		k.Lend(cell, len(value))
		v = c.now
	}
	v, at, keep := f(v, at, ok)
	if cell = rows.NoCell; k != nil {
		c.now = v
	}
	switch {
	case !keep:
		c.m.Write(e, nil, at)
	case k != nil && k.Takes(e, ok):
		cell = c.putCell(e, c.now, at)
	default:
		c.put(e, v, c.prepare(e.Name(), v), at)
	}
	if k != nil {
		k.Wrote(cell)
	}
}

// Encoded implements rows.Cells.
func (c *values[V]) Encoded(cell int32) ([]byte, error) {
	if err := c.kept.Err(); err != nil {
		return nil, err
	}
	b, err := c.serde.Encode(c.buf[:0], c.cells[cell])
	if b != nil {
		c.buf = b
	}
	return b, err
}

// Drop implements rows.Cells.
func (c *values[V]) Drop(cell int32) {
	clear(c.cells[cell : cell+1])
	c.kept.Drop(cell)
}

// Reset implements rows.Cells.
func (c *values[V]) Reset() {
	var zero V
	c.now = zero
	c.kept.Reset()
	if c.cells = rows.Emptied(c.cells); cap(c.buf) > mostScratch {
		c.buf = nil
	}
}

// mostScratch is the space for a value that a store keeps for the next transaction.
const mostScratch = 1 << 20

// Held implements rows.Cells.
func (c *values[V]) Held() int64 {
	return int64(cap(c.cells))*int64(unsafe.Sizeof(c.now)) + c.kept.Held()
}

// keepsDecoded reports whether the open transaction keeps values of the type decoded. It does so
// only for types without pointers. Through a pointer, map or slice, a caller could change the value
// in the store. A string cannot be changed, but may be a small part of a much larger one, which
// would then stay in memory.
//
// The serde must not write values as null either. Storing such a value is a delete, and the store
// notices that only when it encodes the value.
//
// For an aggregate that is not enough: its serde must be lossless too, or the user must vouch.
func keepsDecoded[V any](s serde.Serde[V]) bool {
	if !deep.IsPointerFree(reflect.TypeFor[V]()) {
		return false
	}
	if _, nullable := s.(serde.Nullable[V]); nullable {
		return false
	}
	var zero V
	b, err := s.Encode(nil, zero)
	return err == nil && b != nil
}
