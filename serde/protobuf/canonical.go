package protobuf

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// canonical returns the bytes of a key. Stores find their rows by them, so they must never change.
//
// Go's library writes extensions first, and oneofs and unknown fields last. In that order, a key
// would differ from Python's, and between a build that knows a field and one that does not.
func canonical(m proto.Message) ([]byte, error) {
	b, err := proto.MarshalOptions{Deterministic: true, AllowPartial: true}.Marshal(m)
	if err != nil {
		return nil, err
	}
	return b, sortFields(b, m.ProtoReflect().Descriptor())
}

type encodedField struct {
	number protowire.Number
	bytes  []byte // with the tag
}

// sortFields sorts the fields of an encoded message in place, also those of nested messages.
func sortFields(b []byte, message protoreflect.MessageDescriptor) error {
	fields := make([]encodedField, 0, 16)
	for rest := b; len(rest) > 0; {
		number, kind, size := protowire.ConsumeField(rest)
		if size < 0 {
			return protowire.ParseError(size)
		}
		field := message.Fields().ByNumber(number)
		if content := nestedMessage(rest[:size], kind, field); content != nil {
			err := sortFields(content, field.Message())
			if err != nil {
				return err
			}
		}
		fields, rest = append(fields, encodedField{number, rest[:size]}), rest[size:]
	}
	byNumber := func(x, y encodedField) int { return cmp.Compare(x.number, y.number) }
	if slices.IsSortedFunc(fields, byNumber) {
		return nil
	}
	slices.SortStableFunc(fields, byNumber) // the elements of a repeated field keep their order
	sorted := make([]byte, 0, len(b))
	for _, f := range fields {
		sorted = append(sorted, f.bytes...)
	}
	copy(b, sorted)
	return nil
}

// nestedMessage returns the message in an encoded field, or nil. field is nil if it is unknown.
func nestedMessage(b []byte, kind protowire.Type, field protoreflect.FieldDescriptor) (content []byte) {
	number, _, tag := protowire.ConsumeTag(b)
	switch {
	case field == nil:
	case field.Kind() == protoreflect.MessageKind && kind == protowire.BytesType:
		content, _ = protowire.ConsumeBytes(b[tag:])
	case field.Kind() == protoreflect.GroupKind && kind == protowire.StartGroupType:
		content, _ = protowire.ConsumeGroup(number, b[tag:])
	}
	return content
}
