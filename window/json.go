package window

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/serde"
)

// JSONKeySerde returns a serde for keys in windows or sessions that any language can read:
//
//	{"key":"EDDF","start":"2001-02-03T04:05:00.000Z","end":"2001-02-03T04:10:00.000Z"}
//
// The key is written as by serde.JSON, so only with its exported fields. Times are in UTC and
// always have milliseconds; a year after 9999 is an error. Keys of other producers may have spaces,
// another order of members, and other time zones. Join their topic as Repartitioned. Do not use
// serde.JSON for a Key: it leaves the window out, and Build refuses that.
//
// Records are partitioned by the bytes before `,"start"`. So all windows of a key share a
// partition, but not the one that KeySerde gives them. Build reports joins that would miss records
// for that reason.
func JSONKeySerde[K comparable]() serde.Serde[Key[K]] {
	return jsonKeys[K]{head: jsonHead[K]{serde.JSON[K]()}, object: serde.JSON[jsonKey[K]]()}
}

// jsonKey has pointers to tell a missing member from a zero one.
type jsonKey[K any] struct {
	Key   *K         `json:"key"`
	Start *time.Time `json:"start"`
	End   *time.Time `json:"end"`
}

type jsonKeys[K comparable] struct {
	span.JSONTail
	head   jsonHead[K]
	object serde.Serde[jsonKey[K]]
	// isBound makes Bind return another serde. So no sink copies a key in its producer's spelling.
	isBound bool
}

// String is part of the format of stores.
func (jsonKeys[K]) String() string { return "json-window(json)" }

// WritesWindowsAsJSON marks the serde for package topology.
func (jsonKeys[K]) WritesWindowsAsJSON() {}

// WrappedSerde implements shape.Wrapper.
func (s jsonKeys[K]) WrappedSerde() any { return s.head }

func (s jsonKeys[K]) Encode(dst []byte, k Key[K]) ([]byte, error) {
	longer, err := s.head.Encode(dst, k.Key)
	if longer == nil || err != nil {
		return longer, err
	}
	if longer, err = appendJSONWindow(longer, k.Start(), k.End()); err != nil {
		return dst, err
	}
	return longer, nil
}

// appendJSONWindow always appends the same number of bytes.
func appendJSONWindow(dst []byte, start, end time.Time) ([]byte, error) {
	if uint(start.Year()) > 9999 || uint(end.Year()) > 9999 {
		return nil, fmt.Errorf("window: the window from %v to %v has a year that RFC 3339 cannot hold; "+
			"check the event time and the size of the windows, or use KeySerde", start, end)
	}
	const layout = "2006-01-02T15:04:05.000Z"
	dst = start.AppendFormat(append(dst, `,"start":"`...), layout)
	dst = end.AppendFormat(append(dst, `","end":"`...), layout)
	return append(dst, `"}`...), nil
}

var errNoMember = errors.New("a member is missing or null")

func (s jsonKeys[K]) Decode(src []byte) (Key[K], error) {
	k, err := s.object.Decode(src)
	if err == nil && (k.Key == nil || k.Start == nil || k.End == nil) {
		err = errNoMember
	}
	if err != nil {
		return Key[K]{}, fmt.Errorf(`window: JSONKeySerde needs an object with "key", "start" and "end": %w`, err)
	}
	return Of(*k.Key, *k.Start, *k.End), nil
}

// Bind lets the serde read a user's topic as leniently as serde.JSON does.
func (s jsonKeys[K]) Bind(ctx context.Context, at serde.Target) (_ serde.Serde[Key[K]], err error) {
	s.object, err = serde.Bind(ctx, s.object, at)
	s.isBound = true
	return s, err
}

// jsonHead writes what comes before the window. Tools cut the window off a key, and give the rest
// to the wrapped serde.
type jsonHead[K comparable] struct{ key serde.Serde[K] }

const jsonOpening = `{"key":`

func (jsonHead[K]) String() string { return "json-window-key(json)" }

// WrappedSerde implements shape.Wrapper.
func (s jsonHead[K]) WrappedSerde() any { return s.key }

func (s jsonHead[K]) Encode(dst []byte, key K) ([]byte, error) {
	longer, err := encodeKey(s.key, append(dst, jsonOpening...), key)
	if err != nil {
		return dst, err
	}
	return longer, nil
}

func (s jsonHead[K]) Decode(src []byte) (K, error) {
	return decodeKey(s.key, bytes.TrimPrefix(src, []byte(jsonOpening)))
}
