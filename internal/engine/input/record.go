package input

import (
	"encoding/binary"
	"slices"
	"unsafe"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/order"
)

// Header is one header of a record.
type Header struct {
	Key   string
	Value []byte
}

// Record is a raw record of an input partition. A nil Key or Value is null. A queue keeps the
// slices until the record is popped.
type Record struct {
	Key, Value []byte
	Headers    []Header
	Time       int64 // ms
	Offset     int64
	// LatePlace is the time of the place of a record that is order.Lagging, or 0. A queue sets it.
	// Windows judge the record by it, because their clock may be anywhere before that place.
	LatePlace int64
}

// LooksLikeSeconds reports whether an event time would be between 1998 and 2054 if it were seconds.
// As milliseconds it is in January 1970. Smaller times are usually made up on purpose.
func LooksLikeSeconds(at int64) bool { return 900_000_000 <= at && at < 2_678_400_000 }

// TrimStamp prepares a record for a repartition topic that is not sorted, and returns the flags
// of its stamp. The header stays only if it is order.Lagging.
func (r *Record) TrimStamp() order.Flags {
	headers := r.Headers
	s, _ := takeStamp(r)
	if s.Flags&order.Lagging != 0 {
		r.Headers = headers
	}
	return s.Flags
}

// takeLatePlace is takeStamp for a topic that is not sorted. A build without late places, such as
// one of NewUnordered, ignores those that an earlier build has written.
func (r *Record) takeLatePlace(in *graph.Input) {
	s, hasStamp := takeStamp(r)
	if hasStamp && in.HasLatePlaces && s.Flags&order.Lagging != 0 {
		r.LatePlace = s.Time
	}
}

// takeStamp removes the header with the stamp from a record of a repartition topic.
func takeStamp(r *Record) (s order.Stamp, ok bool) {
	last := len(r.Headers) - 1
	if last < 0 || r.Headers[last].Key != order.Header {
		return s, false
	}
	s, ok = order.ParseStamp(r.Headers[last].Value)
	r.Headers = r.Headers[:last:last]
	return s, ok
}

// size returns the approximate memory of a record, in bytes.
func (r *Record) size() int {
	n := len(r.Key) + len(r.Value) + 100
	for i := range r.Headers {
		n += len(r.Headers[i].Key) + len(r.Headers[i].Value) + 40
	}
	return n
}

// appendPayload appends all of a record except its offset.
func (r *Record) appendPayload(b []byte) []byte {
	b = appendField(appendField(binary.LittleEndian.AppendUint64(b, uint64(r.Time)), r.Key), r.Value)
	for _, h := range r.Headers {
		b = appendField(appendField(b, []byte(h.Key)), h.Value)
	}
	return b
}

// recordOf reads what appendPayload has written. The payload must never change.
func recordOf(offset int64, payload []byte) Record {
	r := Record{Offset: offset, Time: int64(binary.LittleEndian.Uint64(payload))}
	r.Key, payload = cutField(payload[8:])
	r.Value, payload = cutField(payload)
	for len(payload) > 0 {
		var key, value []byte
		key, payload = cutField(payload)
		value, payload = cutField(payload)
		r.Headers = append(r.Headers, Header{unsafe.String(unsafe.SliceData(key), len(key)), value})
	}
	r.Headers = slices.Clip(r.Headers)
	return r
}

// keyOf returns the key of a payload. recordOf would allocate the headers.
func keyOf(payload []byte) []byte {
	key, _ := cutField(payload[8:])
	return key
}

// appendField writes the length plus 1, or 0 for a null.
func appendField(b, field []byte) []byte {
	if field == nil {
		return binary.LittleEndian.AppendUint32(b, 0)
	}
	return append(binary.LittleEndian.AppendUint32(b, uint32(len(field))+1), field...)
}

func cutField(b []byte) (field, rest []byte) {
	n := binary.LittleEndian.Uint32(b)
	if n == 0 {
		return nil, b[4:]
	}
	return b[4 : n+3 : n+3], b[n+3:]
}
