package protobuf

import (
	"fmt"
	"hash/crc32"
	"iter"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/kolkstreams/kolk/serde/registry"
)

// The holder is the message that OneOf writes to changelogs and repartition topics. It has a field
// for each message of the struct, and a record has one of them:
//
//	syntax = "proto3";
//	package kolk;
//	import "shop/order.proto";
//	message OneOf {
//	  .shop.Order type_123 = 123;
//	}
//
// The number of a field is a hash of the message's name. So a registry finds two holders compatible
// when the struct gains, loses or reorders fields. A oneof would forbid a loss. Readers take the
// numbers from the record's schema.

const holderName = "kolk.OneOf"

// numberOf returns a field number above the reserved ones.
func numberOf(m protoreflect.MessageDescriptor) uint32 {
	return uint32(protowire.LastReservedNumber) + 1 + crc32.ChecksumIEEE([]byte(m.FullName()))>>5
}

// holderOf returns the schema of the holder. It does not depend on the order of the messages.
func holderOf(messages []protoreflect.MessageDescriptor) (s registry.Schema, err error) {
	files, fields := make(map[string]protoreflect.FileDescriptor), make(map[uint32]protoreflect.FullName)
	for _, m := range messages {
		if other, ok := fields[numberOf(m)]; ok {
			return s, fmt.Errorf("the names %s and %s have the same hash: rename a message", other, m.FullName())
		}
		files[m.ParentFile().Path()], fields[numberOf(m)] = m.ParentFile(), m.FullName()
	}
	var text strings.Builder
	text.WriteString("syntax = \"proto3\";\npackage kolk;\n")
	for _, path := range slices.Sorted(maps.Keys(files)) {
		fmt.Fprintf(&text, "import %q;\n", path)
		if s.References, err = appendReference(s.References, files[path]); err != nil {
			return s, err
		}
	}
	text.WriteString("message OneOf {\n")
	for _, number := range slices.Sorted(maps.Keys(fields)) {
		fmt.Fprintf(&text, "  .%s type_%d = %[2]d;\n", fields[number], number)
	}
	s.Type, s.Text = schemaType, text.String()+"}\n"
	return s, nil
}

// heldIn returns the fields of a holder that have a message.
func heldIn(holder protoreflect.MessageDescriptor) iter.Seq[protoreflect.FieldDescriptor] {
	return func(yield func(protoreflect.FieldDescriptor) bool) {
		for i := range holder.Fields().Len() {
			if f := holder.Fields().Get(i); isMessage(f) && !yield(f) {
				return
			}
		}
	}
}

// holderPrefix returns the message indexes of the holder, and the tag of a field. The length of the
// message follows.
func holderPrefix(f protoreflect.FieldDescriptor) []byte {
	return protowire.AppendTag([]byte{0}, f.Number(), protowire.BytesType)
}

// holderPrefixes returns the prefix of each message in a registered holder, which must hold them.
func holderPrefixes(with registry.Schema, messages []protoreflect.MessageDescriptor) (all [][]byte, _ error) {
	holder, err := find(with, holderName)
	if err != nil {
		return nil, err
	}
	fields := slices.Collect(heldIn(holder))
	for _, m := range messages {
		i := slices.IndexFunc(fields, func(f protoreflect.FieldDescriptor) bool {
			return f.Message().FullName() == m.FullName()
		})
		if i < 0 {
			return nil, fmt.Errorf("the schema has no field for %s", m.FullName())
		}
		if err := holds(fields[i].Message(), m); err != nil {
			return nil, fmt.Errorf("%s: %w", m.FullName(), err)
		}
		all = append(all, holderPrefix(fields[i]))
	}
	return all, nil
}
