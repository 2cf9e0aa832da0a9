package operator

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
)

// This file has the formats of the records that a foreign-key join sends between its two sides.
// They are those of Kafka Streams. foreign_stale.go adds to them.

// instruction tells the right side what to do with a subscription.
type instruction byte

const (
	unsubscribe           instruction = iota // delete it; only an inner join answers, with endHash
	unsubscribeAndRespond                    // delete it, answer with a null
	respond                                  // store it, answer with the row, or with a null if there is none
	respondIfExists                          // store it, answer only if the row exists
)

const (
	subscriptionVersion = 1
	noHash              = 0x80 // bit of the version: there is no hash
	hashSize            = len(hash128{})
)

// Subscription is the value of a record on the registration topic, and of a row in the subscription
// store.
type Subscription struct {
	do        instruction
	hasHash   bool
	hash      hash128 // hash of the left row's value
	key       []byte  // key of the left row
	partition int32   // partition of the left row; -1 in the oldest format, which does not have it
}

// Subscriptions returns the serde of subscriptions. A decoded subscription does not refer to the
// bytes that it was decoded from.
func Subscriptions() serde.Serde[Subscription] { return subscriptions{} }

type subscriptions struct{}

func (subscriptions) String() string { return "subscription" }

func (subscriptions) Encode(dst []byte, s Subscription) ([]byte, error) { return s.append(dst), nil }

func (s Subscription) append(dst []byte) []byte {
	version := byte(subscriptionVersion)
	if !s.hasHash {
		version |= noHash
	}
	dst = append(dst, version, byte(s.do))
	if s.hasHash {
		dst = append(dst, s.hash[:]...)
	}
	dst = append(dst, s.key...)
	return binary.BigEndian.AppendUint32(dst, uint32(s.partition))
}

func (subscriptions) Decode(src []byte) (Subscription, error) {
	s, err := splitSubscription(src)
	s.key = bytes.Clone(s.key)
	return s, err
}

// splitSubscription is Decode without copying the key.
func splitSubscription(src []byte) (s Subscription, err error) {
	wrong := func(what string) (Subscription, error) {
		return Subscription{}, fmt.Errorf("a subscription of %d bytes: %s", len(src), what)
	}
	if len(src) < 2 {
		return wrong("it ends too early")
	}
	version := src[0] &^ noHash
	if version > subscriptionVersion {
		return s, unknownVersion("subscription", version)
	}
	if s.do = instruction(src[1]); s.do > respondIfExists {
		return wrong(fmt.Sprintf("instruction %d is not known", s.do))
	}
	rest := src[2:]
	if s.hasHash = src[0]&noHash == 0; s.hasHash {
		if len(rest) < hashSize {
			return wrong("its hash ends too early")
		}
		rest = rest[copy(s.hash[:], rest):]
	}
	s.partition = -1
	if version > 0 {
		n := len(rest) - 4
		if n < 0 {
			return wrong("its partition ends too early")
		}
		s.partition = int32(binary.BigEndian.Uint32(rest[n:]))
		rest = rest[:n]
	}
	s.key = rest
	return s, nil
}

// RedirectSubscription returns an encoded subscription whose responses go to another partition.
// route gets the key and the partition of the left row.
func RedirectSubscription(b []byte, route func(key []byte, old int32) (int32, error)) ([]byte, error) {
	if len(b) == 0 {
		return b, nil
	}
	s, err := splitSubscription(b)
	if err != nil || s.partition < 0 {
		return b, err
	}
	s.partition, err = route(s.key, s.partition)
	return s.append(nil), err
}

// SubscriptionLayout returns the layout of the subscription store, for the serde of foreign keys.
func SubscriptionLayout(foreign any) state.Layout {
	l := state.Layout{Form: state.ByKey, Key: foreign, IsInternal: true, Margins: func(name []byte) (head, tail int) {
		if len(name) < 4 {
			return 4, 0
		}
		return 4, len(name) - 4 - int(binary.BigEndian.Uint32(name))
	}}
	l.Erasure.Refusal = "the rows of a foreign-key join follow its left table; erase the key there"
	return l
}

// SubscriptionKeys returns the serde of the subscription store's keys. They are bytes already: the
// length of the foreign key, the foreign key, then the key of the left row.
func SubscriptionKeys() serde.Serde[string] { return subscriptionKeys{} }

type subscriptionKeys struct{}

func (subscriptionKeys) String() string { return "foreign key, key" }

func (subscriptionKeys) Encode(dst []byte, key string) ([]byte, error) {
	return append(dst, key...), nil
}
func (subscriptionKeys) Decode(src []byte) (string, error) { return string(src), nil }

// appendPrefix appends the prefix that the subscriptions of one foreign key share, and that no
// others have.
func appendPrefix(dst, foreign []byte) []byte {
	return append(binary.BigEndian.AppendUint32(dst, uint32(len(foreign))), foreign...)
}

const (
	responseVersion = 0
	// emptyValue is a bit of the version that Kafka Streams does not have. It marks a row that
	// exists but whose value has no bytes. To Kafka Streams such a row is missing.
	emptyValue = 0x40
)

// Response is the value of a record on the response topic. It has the row of the right table, if
// there is one.
type Response[V any] struct {
	hasHash bool
	hash    hash128 // hash of the left row that subscribed
	row     Row[V]
}

// appendResponse appends an encoded response. A nil row means that there is none.
func appendResponse(dst []byte, s Subscription, row []byte) []byte {
	version := byte(responseVersion)
	if !s.hasHash {
		version |= noHash
	}
	if row != nil && len(row) == 0 {
		version |= emptyValue
	}
	dst = append(dst, version)
	if s.hasHash {
		dst = append(dst, s.hash[:]...)
	}
	return append(dst, row...)
}

// hashOfRight returns a hash of the right row in a response that has been decoded. The first byte
// tells an empty row from a missing one.
func hashOfRight(response []byte) uint64 {
	row := response[1:]
	if response[0]&noHash == 0 {
		row = row[hashSize:]
	}
	return shortHash(murmur3(row), int64(response[0]&emptyValue))
}

// Responses returns the serde of responses. Operators only decode with it: Responder writes
// responses with appendResponse.
func Responses[V any](value serde.Serde[V]) serde.Serde[Response[V]] { return &responses[V]{value} }

type responses[V any] struct{ value serde.Serde[V] }

func (s *responses[V]) String() string { return "response(" + serde.Name(s.value) + ")" }

func (s *responses[V]) Encode(dst []byte, r Response[V]) (_ []byte, err error) {
	var row []byte
	if r.row.Exists {
		if row, err = s.value.Encode(nil, r.row.Value); err != nil {
			return dst, err
		}
	}
	return appendResponse(dst, Subscription{hasHash: r.hasHash, hash: r.hash}, row), nil
}

func (s *responses[V]) Decode(src []byte) (r Response[V], err error) {
	if len(src) == 0 {
		return r, fmt.Errorf("a response of no bytes")
	}
	if version := src[0] &^ (noHash | emptyValue); version != responseVersion {
		return r, unknownVersion("response", version)
	}
	rest := src[1:]
	if r.hasHash = src[0]&noHash == 0; r.hasHash {
		if len(rest) < hashSize {
			return r, fmt.Errorf("a response of %d bytes: its hash ends too early", len(src))
		}
		rest = rest[copy(r.hash[:], rest):]
	}
	if len(rest) == 0 && src[0]&emptyValue == 0 {
		return r, nil
	}
	r.row.Exists = true
	r.row.Value, err = s.value.Decode(rest)
	return r, err
}

// lastVersion is the highest version that a later release may give to subscriptions and responses.
// Other first bytes, such as those of text, come from a stray producer, and Skip applies to them.
const lastVersion = 8

func unknownVersion(of string, version byte) error {
	if version > lastVersion {
		return fmt.Errorf("a %s of the unknown version %d", of, version)
	}
	return meta.Newer(of+" version", uint64(version))
}
