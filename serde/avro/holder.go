package avro

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/codec/oneof"
)

// The holder is the record that OneOf writes to changelogs and repartition topics. It has an
// optional field for each type. Avro's rules would match these by the names of the fields, and so
// give a row another type when a field of the struct gets one.

// givenHolder is the name of a holder whose records are from WithSchema, and not from Go types.
const givenHolder = "_OneOf"

// slot is a field of a holder.
type slot struct {
	field  string
	names  []string // the full name of its type, then the others that its writer has read as this type
	record *node
	null   byte // the encoded index of null in its union
}

// slotsOf returns the fields of a holder, or nil if one of them is no optional record.
func slotsOf(holder *node) (all []slot) {
	known := types(holder)
	for _, f := range holder.Fields {
		x := slot{field: f.Name, record: optionalRecord(known, &f.Type)}
		if x.record == nil || len(f.Type.Branches) != 2 {
			return nil
		}
		if f.Type.Branches[1].Type == "null" {
			x.null = secondBranch
		}
		switch isGiven := holder.Name == givenHolder || fullName(x.record) != shortName(x.record); {
		case isGiven:
			x.names = []string{fullName(x.record)}
		case len(x.record.Aliases) > 0:
			x.names = x.record.Aliases
		default:
			x.names = []string{f.Name}
		}
		all = append(all, x)
	}
	return all
}

// secondBranch is the index 1 in Avro's encoding.
const secondBranch = 2

// readBy returns the member for the type of x, or nil.
func (x slot) readBy(members []*member) *member {
	for _, name := range x.names {
		if m := memberFor(members, name); m != nil {
			return m
		}
	}
	for _, m := range members {
		isSameName := slices.ContainsFunc(m.aliases, func(alias string) bool { return isShortFor(x.names[0], alias) })
		if isSameName && m.field == x.field { // the field has only got a namespace
			return m
		}
	}
	return nil
}

// checkSameTypes returns an error if a registered holder has another type in a field. Its records
// may have the same bytes, but would be read as that type.
func checkSameTypes(own, registered []slot) error {
	for _, x := range own {
		if !slices.ContainsFunc(registered, func(y slot) bool { return x.field == y.field && x.names[0] == y.names[0] }) {
			return fmt.Errorf("the registered schema has no field %s of the type %s", x.field, x.names[0])
		}
	}
	return nil
}

var errNotHeld = errors.New("the record does not hold exactly one event")

// holderDecoder returns the decoder for the records of a holder.
func (f oneOf[T]) holderDecoder(members []*member, slots []slot) (decodeFunc[T], error) {
	decoders, nulls := make([]decodeFunc[T], len(slots)), make([]byte, len(slots))
	for i, x := range slots {
		nulls[i] = x.null
		m := x.readBy(members)
		if m == nil {
			errLacking := oneof.Lacks(f.at.State, x.names[0])
			decoders[i] = func([]byte) (null T, _ error) { return null, errLacking }
			continue
		}
		o, w, err := m.heldWith(x.record)
		if err == nil {
			decoders[i], err = f.decoder(o, w)
		}
		if err != nil {
			return nil, err
		}
	}
	return func(src []byte) (null T, _ error) {
		i := 0
		for i < len(nulls) && i < len(src) && src[i] == nulls[i] {
			i++
		}
		if i == len(nulls) || i == len(src) || src[i] != secondBranch-nulls[i] {
			return null, errNotHeld
		}
		record, ok := bytes.CutSuffix(src[i+1:], nulls[i+1:])
		if !ok {
			return null, errNotHeld
		}
		return decoders[i](record)
	}, nil
}
