package protobuf

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
)

// indexes has the message indexes of a message. Confluent's Java serdes count the messages in the
// text of the schema. 96d1b14 also counted the entry message that a compiler adds for each map.
type indexes struct {
	at                usertopic.Binding
	message           protoreflect.MessageDescriptor
	confluent, legacy []int  // nil if records with them are not read
	readLegacy        func() // gives a notice if legacy is another message to Confluent
}

func indexesOf(at usertopic.Binding, m protoreflect.MessageDescriptor) *indexes {
	x := &indexes{at: at, message: m, confluent: place(m, false), legacy: place(m, true), readLegacy: func() {}}
	switch {
	case at.Encoding == usertopic.Confluent || slices.Equal(x.confluent, x.legacy):
		x.legacy = nil
	case at.Encoding == usertopic.Legacy:
		x.confluent = nil
	default:
		if messageAt(m.ParentFile(), x.confluent, true) != "" {
			x.confluent = nil // 96d1b14 wrote them for another message
		}
		if other := messageAt(m.ParentFile(), x.legacy, false); other != "" {
			x.readLegacy = x.notice("was read from", "take for a "+other)
		}
	}
	return x
}

func (x *indexes) notice(done, java string) func() {
	return sync.OnceFunc(func() {
		x.at.Topic.Notice("encoding", fmt.Sprintf("a %s %s the message indexes %v, which Confluent's Java serdes %s",
			x.message.FullName(), done, x.legacy, java), usertopic.ChooseEncoding)
	})
}

// prefix returns the bytes before a message: the number of indexes, then each index. The caller
// calls notice when it writes them.
func (x *indexes) prefix() (b []byte, notice func()) {
	path, notice := x.confluent, func() {}
	if path == nil || x.at.Key && x.legacy != nil {
		if path = x.legacy; x.at.Encoding == usertopic.Either {
			notice = x.notice("was written with", "do not take for this message")
		}
	}
	if isFirst(path) {
		return []byte{0}, notice
	}
	return longForm(path), notice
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
	case slices.Equal(got, x.confluent):
		return rest, nil
	case slices.Equal(got, x.legacy):
		x.readLegacy()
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
		return fmt.Errorf("the record is a %s, or a %s if the message indexes count the entries of maps: %s",
			confluent, legacy, usertopic.ChooseEncoding)
	}
	return unwanted(cmp.Or(legacy, confluent))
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
