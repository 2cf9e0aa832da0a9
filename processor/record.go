package processor

import (
	"iter"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
)

// Record is one record. Copies are cheap. They share their headers until one of them is changed.
type Record[K comparable, V any] struct {
	Key     K
	Value   V
	Time    time.Time // event time in milliseconds; not before 1970
	NullKey bool      // the key is null, and Key is the zero K; set it to make the key null
	Headers Headers
}

// WithValue returns the record with another value.
func (r Record[K, V]) WithValue[V2 any](value V2) Record[K, V2] {
	return Record[K, V2]{r.Key, value, r.Time, r.NullKey, r.Headers}
}

// WithKey returns the record with another key, which is not null.
func (r Record[K, V]) WithKey[K2 comparable](key K2) Record[K2, V] {
	return Record[K2, V]{key, r.Value, r.Time, false, r.Headers}
}

// FixedKeyRecord is a record whose key cannot be changed. So it stays in its partition, and no
// repartition topic is needed. Make a FixedKeyRecord from another one with WithValue, or with
// FixedKeyContext.Record. A literal has no key, and forwarding it is an error.
type FixedKeyRecord[K comparable, V any] struct {
	Value   V
	Time    time.Time // event time in milliseconds; not before 1970
	Headers Headers
	fixed[K]
}

type fixed[K comparable] = engine.FixedKey[K]

// Key returns the key of the record. It returns the zero K if the key is null.
func (r FixedKeyRecord[K, V]) Key() K { k, _, _ := engine.KeyOf(&r.fixed); return k }

// NullKey reports whether the key is null.
func (r FixedKeyRecord[K, V]) NullKey() bool { _, null, _ := engine.KeyOf(&r.fixed); return null }

// WithValue returns the record with another value.
func (r FixedKeyRecord[K, V]) WithValue[V2 any](value V2) FixedKeyRecord[K, V2] {
	return FixedKeyRecord[K, V2]{value, r.Time, r.Headers, r.fixed}
}

// Headers are the headers of a record, in order. A name may occur several times. The zero Headers
// are empty.
type Headers struct{ headers }

type headers = engine.Headers

// Get returns the last header with the given name. Do not change the bytes. They are valid only
// while the record is processed, so copy them if you keep them.
func (h Headers) Get(key string) (value []byte, ok bool) {
	list := engine.ListOf(&h.headers)
	for i := len(list) - 1; i >= 0; i-- {
		if list[i].Key == key {
			return list[i].Value, true
		}
	}
	return nil, false
}

// With returns the headers with one more at the end. h does not change. The value is not copied. A
// nil value gives a header without a value.
func (h Headers) With(key string, value []byte) Headers {
	list := engine.ListOf(&h.headers)
	longer := make([]engine.Header, len(list), len(list)+1)
	copy(longer, list)
	var out Headers
	engine.SetHeaders(&out, append(longer, current.OwnHeader(key, value)))
	return out
}

// All returns the names and values in order, also those of a name that occurs several times. As
// with Get, do not change the bytes, and copy them if you keep them.
func (h Headers) All() iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		for _, x := range engine.ListOf(&h.headers) {
			if !yield(x.Key, x.Value) {
				return
			}
		}
	}
}

// Without returns the headers that have none of the names. h does not change. To replace a header,
// call Without and then With.
func (h Headers) Without(keys ...string) Headers {
	list := engine.ListOf(&h.headers)
	isNamed := func(x engine.Header) bool { return slices.Contains(keys, x.Key) }
	if !slices.ContainsFunc(list, isNamed) {
		return h
	}
	var out Headers
	if list = slices.DeleteFunc(slices.Clone(list), isNamed); len(list) > 0 {
		engine.SetHeaders(&out, list)
	}
	return out
}

// Reason says why a record was dropped. All drops are counted by task, node and reason. A record
// that is processed again after an aborted transaction is counted again.
type Reason string

// The reasons for which records are dropped. Cut is different: it counts records that are not
// dropped.
const (
	Late      Reason = "late"       // the window has closed; counted for each such window of the record
	Expired   Reason = "expired"    // too old for the store, or for the history that a JoinAsOf reads
	Ahead     Reason = "ahead"      // the event time is further in the future than kolk.Config.MaxAhead allows
	NullKey   Reason = "null_key"   // the key is null, and the operator needs a key
	NullValue Reason = "null_value" // the value is null, and the stream or operator needs a value
	NoTime    Reason = "no_time"    // the event time is before 1970
	NoRow     Reason = "no_row"     // a join found no row in the table
	RowNewer  Reason = "row_newer"  // a JoinAsOf found a row that became valid only after the record's time
	Stale     Reason = "stale"      // a response in a foreign-key join was outdated; a newer one follows
	Closed    Reason = "closed"     // a join of streams found no match in time
	Unmatched Reason = "unmatched"  // no branch of a Split takes the record
	Duplicate Reason = "duplicate"  // a Deduplicate has already passed on a record with the same id
	Overflow  Reason = "overflow"   // a Sequence gave up a partial match; see topology.Pattern.MaxPartial
	Cut       Reason = "cut"        // not dropped: MaxLength made the record start a new session
	Skipped   Reason = "skipped"    // it failed under Skip or DeadLetter, or kolk.Config.SkipRecords names it
)

// Metadata says where the current record was read. Downstream of a repartition topic, this is the
// repartition topic. An input that Build sorts still has your topic and its offsets.
type Metadata struct {
	Topic     string // the full name on the broker
	Partition int32
	Offset    int64
}
