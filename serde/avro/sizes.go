package avro

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/avro"
)

// Limits for values that are decoded.
const (
	deepest    = 1000    // levels of nesting
	emptyItems = 4 << 10 // items of zero bytes in a value, in addition to one item for each byte

	emptyValues    = 64 << 10 // nulls and empty records in a value, in addition to emptiesPerByte
	emptiesPerByte = 16

	extraDigits   = 1 << 20 // digits of all converted decimals in a value, in addition to digitsPerByte
	digitsPerByte = 16
)

// sizesOf returns a function that checks a value before it is decoded. The value must have as many
// items and bytes as its sizes say, and its numbers must fit their types.
func sizesOf(s *avro.Schema) func([]byte) error {
	m, _ := measureOf(s, nil)
	return func(src []byte) error {
		w := walks.Get().(*walk)
		defer w.release()
		_, err := w.convert(m, src)
		return err
	}
}

// measureOf returns the measure of a schema. empties reports whether it has items or fields of zero
// bytes, such as nulls. Then a few bytes can stand for billions of values, so they need a check.
func measureOf(s *avro.Schema, conversions map[string]conversion) (m *measure, empties bool) {
	root := s.Root()
	c := sizes{types: types(root), known: make(map[*avro.SchemaNode]*measure), conversions: conversions}
	m = c.of(root)
	for _, m := range c.known {
		empties = empties || m.kind != "union" && slices.ContainsFunc(m.parts, func(p *measure) bool { return p.empty })
	}
	return m, empties
}

// measure says how to find the end of a value.
type measure struct {
	kind  string
	size  int        // of a fixed value, in bytes
	parts []*measure // fields of a record, types of a union, or the items
	empty bool       // values have zero bytes

	convert conversion // if not nil, it reads the value
}

type sizes struct {
	types map[string]*avro.SchemaNode
	known map[*avro.SchemaNode]*measure

	conversions map[string]conversion
}

func (c *sizes) of(n *avro.SchemaNode) *measure {
	n = defined(c.types, n)
	if m := c.known[n]; m != nil {
		return m
	}
	key, _ := n.Props[conversionKey].(string)
	m := &measure{kind: n.Type, size: n.Size, convert: c.conversions[key]}
	c.known[n] = m // add m before its parts, because a record may contain itself
	switch n.Type {
	case "record", "error":
		m.kind = "record"
		for i := range n.Fields {
			m.parts = append(m.parts, c.of(&n.Fields[i].Type))
		}
	case "union":
		for i := range n.Branches {
			m.parts = append(m.parts, c.of(&n.Branches[i]))
		}
	case "array":
		m.parts = []*measure{c.of(n.Items)}
	case "map":
		m.parts = []*measure{{kind: "record", parts: []*measure{{kind: "string"}, c.of(n.Values)}}}
	}
	m.empty = m.kind == "null" || m.kind == "fixed" && m.size == 0 ||
		m.kind == "record" && !slices.ContainsFunc(m.parts, func(p *measure) bool { return !p.empty })
	return m
}

// walk reads through a value without decoding it.
type walk struct {
	src   []byte
	items int // number of items that are still allowed
	depth int

	empties  int    // number of values of zero bytes that are still allowed
	digits   int    // number of digits of decimals that are still allowed
	dst      []byte // the converted value so far
	uncopied []byte // the part of the value that is not in dst
}

var errShort = errors.New("the value ends too early")

func (w *walk) skip(n int64) error {
	if n < 0 || n > int64(len(w.src)) {
		return errShort
	}
	w.src = w.src[n:]
	return nil
}

func (w *walk) long() (int64, error) {
	v, n := binary.Varint(w.src)
	if n <= 0 {
		return 0, errShort
	}
	w.src = w.src[n:]
	return v, nil
}

func (w *walk) pass(m *measure) error {
	if w.depth++; w.depth > deepest {
		return fmt.Errorf("more than %d values are within each other", deepest)
	}
	defer func() { w.depth-- }()
	if m.convert != nil {
		return w.replace(m.convert)
	}
	if m.empty {
		if w.empties--; w.empties < 0 {
			return fmt.Errorf("the value has more nulls and empty records than the limit of %d, and %d for each byte",
				emptyValues, emptiesPerByte)
		}
	}
	switch m.kind {
	case "null":
		return nil
	case "boolean":
		return w.skip(1)
	case "int", "enum":
		n, err := w.long()
		if err == nil && n != int64(int32(n)) {
			err = fmt.Errorf("%d is too large for an %s", n, m.kind) // goavro would drop the high bits
		}
		return err
	case "long":
		_, err := w.long()
		return err
	case "float":
		return w.skip(4)
	case "double":
		return w.skip(8)
	case "fixed":
		return w.skip(int64(m.size))
	case "bytes", "string":
		n, err := w.long()
		if err != nil {
			return err
		}
		return w.skip(n)
	case "record":
		for _, part := range m.parts {
			if err := w.pass(part); err != nil {
				return err
			}
		}
		return nil
	case "union":
		i, err := w.long()
		if err != nil {
			return err
		}
		if i < 0 || i >= int64(len(m.parts)) {
			return fmt.Errorf("a union has no type %d", i)
		}
		return w.pass(m.parts[i])
	case "array", "map":
		return w.blocks(m.parts[0])
	}
	return fmt.Errorf("unknown type %q", m.kind)
}

func (w *walk) blocks(item *measure) error {
	for {
		block := w.src
		n, err := w.long()
		if err != nil || n == 0 {
			return err
		}
		if n < 0 {
			n, w.src = -n, block
			if err := w.replace(dropSize); err != nil {
				return err
			}
		}
		if n < 0 || n > int64(w.items) {
			return fmt.Errorf("a block says that it has %d items, which is more than the value can hold", n)
		}
		w.items -= int(n)
		for range n {
			if err := w.pass(item); err != nil {
				return err
			}
		}
	}
}

// dropSize removes the size in bytes that follows a negative count. Conversions would change it.
func dropSize(w *walk) error {
	n, _ := w.long() // the caller has read it
	_, err := w.long()
	w.dst = binary.AppendVarint(w.dst, -n)
	return err
}
