package protobuf

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
)

// indexes has the message indexes of a message. Confluent's Java serdes count the messages in the
// text of the schema. The legacy encoding also counts the entry message that a compiler adds for
// each map, and so does Confluent's Python client.
type indexes struct {
	at                usertopic.Binding
	message           protoreflect.MessageDescriptor
	confluent, legacy []int // nil if records with them are not read
}

func indexesOf(at usertopic.Binding, m protoreflect.MessageDescriptor) *indexes {
	x := &indexes{at: at, message: m, confluent: place(m, false), legacy: place(m, true)}
	switch {
	case at.Encoding == usertopic.Legacy && !slices.Equal(x.confluent, x.legacy):
		x.confluent = nil
	case at.Encoding == usertopic.Confluent || messageAt(m.ParentFile(), x.legacy, false) != "":
		x.legacy = nil // else they mean nothing to Java's serdes, so Python's records are safe to read
	}
	return x
}

// prefix returns the bytes before a message: the number of indexes, then each index.
func (x *indexes) prefix() []byte {
	path := x.confluent
	if path == nil {
		path = x.legacy
	}
	if !slices.Equal(path, place(x.message, true)) {
		x.at.NoteKeyChange(usertopic.KeyChange{IsWritten: true})
	}
	if isFirst(path) {
		return []byte{0}
	}
	return longForm(path)
}

func longForm(path []int) []byte {
	b := binary.AppendVarint(nil, int64(len(path)))
	for _, i := range path {
		b = binary.AppendVarint(b, int64(i))
	}
	return b
}

// isFirst reports whether path is the first message of a file, which has a short form.
func isFirst(path []int) bool { return len(path) == 1 && path[0] == 0 }

// deepest is the maximum number of message indexes in a record.
const deepest = 64

var errNoIndexes = errors.New("no list of message indexes follows the id of the schema")

// cut returns the bytes after the message indexes, or an error if they name another message.
func (x *indexes) cut(src []byte) ([]byte, error) {
	if isFirst(x.confluent) && len(src) > 0 && src[0] == 0 {
		return src[1:], nil
	}
	got, rest, err := new(sr.ConfluentHeader).DecodeIndex(src, deepest)
	switch {
	case err != nil:
		return nil, errNoIndexes
	case slices.Equal(got, x.confluent), slices.Equal(got, x.legacy):
		return rest, nil
	}
	return nil, otherMessage(x.at.Encoding, x.message.ParentFile(), got, wrongType, x.message.FullName())
}

// otherMessage returns the error for message indexes that are not those of a wanted message.
func otherMessage(
	e usertopic.Encoding, file scope, got []int, unwanted func(name string) error, wanted ...protoreflect.FullName,
) error {
	var confluent, legacy string
	if e != usertopic.Legacy {
		confluent = messageAt(file, got, false)
	}
	if e != usertopic.Confluent {
		legacy = messageAt(file, got, true)
	}
	isWanted := func(name string) bool { return slices.Contains(wanted, protoreflect.FullName(name)) }
	switch {
	case confluent == "" && legacy == "":
		return fmt.Errorf("the record names message %v of its schema, which does not exist", got)
	case isWanted(confluent), isWanted(legacy) && confluent != "":
		return fmt.Errorf("the record is a %s, or a %s if the message indexes count the entries of maps: give the "+
			"serde registry.LegacyEncoding if they do, else registry.ConfluentEncoding (docs/formats.md#two-encodings)",
			confluent, legacy)
	}
	return unwanted(cmp.Or(confluent, legacy))
}

func wrongType(name string) error { return fmt.Errorf("the record is a %s", name) }

// place returns the message indexes, which identify a message in its file. For example, [2 0] is
// the first message declared in the third message of the file.
func place(m protoreflect.MessageDescriptor, entries bool) (path []int) {
	for ok := true; ok; m, ok = m.Parent().(protoreflect.MessageDescriptor) {
		path = append(path, slices.Index(declared(m.Parent().(scope), entries), m))
	}
	slices.Reverse(path)
	return path
}

// messageAt is the inverse of place. It returns "" if no record can be the message at path.
func messageAt(in scope, path []int, entries bool) (name string) {
	for _, i := range path {
		all := declared(in, entries)
		if i < 0 || i >= len(all) || all[i].IsMapEntry() {
			return ""
		}
		in, name = all[i], string(all[i].FullName())
	}
	return name
}

// declared returns the messages of a scope, with or without the entries of maps.
func declared(in scope, entries bool) (all []protoreflect.MessageDescriptor) {
	for i := range in.Messages().Len() {
		if m := in.Messages().Get(i); entries || !m.IsMapEntry() {
			all = append(all, m)
		}
	}
	return all
}
