package migrate

import (
	"encoding/binary"
	"errors"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/codec/shape"
	"github.com/kolkstreams/kolk/internal/operator/buffer"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/element"
	"github.com/kolkstreams/kolk/serde"
)

// This file knows where the rows of the operators have the keys of their records.

var errLayout = errors.New("it does not have the layout of its store")

func isBuffer(d *state.Decl) bool { return strings.HasPrefix(serde.Name(d.KeySerdes[0]), "buffer(") }

// isWaiting reports whether it is the store of a WaitFor, InOrder or LookUpAsync.
func isWaiting(d *state.Decl) bool { return d.Kind == "keyvalue" && isBuffer(d) }

// staysInPartition reports whether a row is that of a LookUpAsync whose key is null or was changed.
func staysInPartition(d *state.Decl, name []byte) bool {
	return d.Own && strings.HasPrefix(d.Key, "calls(") && len(name) >= 4 && name[len(name)-4]&0x80 != 0
}

func isSequence(d *state.Decl) bool { return d.Own && strings.HasPrefix(d.Key, "sequence(") }

func isSubscriptions(d *state.Decl) bool { return len(d.KeySerdes) == 2 && d.Elements == nil }

// unbuffered returns the serde of the user, if s is that of a buffer.
func unbuffered(s any) any {
	if w, ok := s.(shape.Wrapper); ok && strings.HasPrefix(serde.Name(s), "buffer(") {
		return w.WrappedSerde()
	}
	return s
}

// keyCutter returns the function that finds the key of the record in the key of a changelog.
func keyCutter(d *state.Decl) func(name []byte) ([]byte, error) {
	var head, tail int
	switch {
	case d.Elements != nil:
		return func(name []byte) ([]byte, error) {
			if key, _, ok := element.Cut(name); ok {
				return key, nil
			}
			return nil, errLayout
		}
	case isSubscriptions(d): // length | foreign key | key
		return func(name []byte) ([]byte, error) {
			if len(name) < 4 {
				return nil, errLayout
			}
			return cut(name, 4, len(name)-4-int(binary.BigEndian.Uint32(name)))
		}
	case isSequence(d): // 0 | key, or 1 | time | key
		return func(name []byte) ([]byte, error) {
			if len(name) > 0 && name[0] == 1 {
				return cut(name, 9, 0)
			}
			return cut(name, 1, 0)
		}
	case isWaiting(d): // 0 | time | key | number
		head, tail = 9, 4
	case d.Kind == buffer.UnmatchedKind: // time | side | key
		head = 9
	case d.Kind == "window" || d.Kind == buffer.JoinKind: // key | time | number
		tail = 12
	case d.Kind == "session": // key | end | start
		tail = 16
	}
	return func(name []byte) ([]byte, error) { return cut(name, head, tail) }
}

func cut(b []byte, head, tail int) ([]byte, error) {
	if tail < 0 || head+tail > len(b) {
		return nil, errLayout
	}
	return b[head : len(b)-tail], nil
}

// redirect returns a subscription whose responses go to the new partition of its left row.
//
//	version | instruction | hash, unless bit 7 of the version is set | key | partition
func redirect(subscription []byte, left *router) ([]byte, error) {
	if len(subscription) == 0 || subscription[0]&0x7f == 0 { // the oldest version has no partition
		return subscription, nil
	}
	key, err := cut(subscription, 18-16*int(subscription[0]>>7), 4)
	if err != nil || subscription[0]&0x7f != 1 {
		return nil, errLayout
	}
	rest := slices.Clip(subscription[:len(subscription)-4])
	partition := int32(binary.BigEndian.Uint32(subscription[len(rest):]))
	if partition >= 0 {
		partition, err = left.route(key, partition)
	}
	return binary.BigEndian.AppendUint32(rest, uint32(partition)), err
}
