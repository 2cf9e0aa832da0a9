package input

import (
	"unsafe"

	"github.com/kolkstreams/kolk/internal/engine/order"
)

// TopicHeader is the header before the stamp in the sorting topic of a pattern. It has the name of
// the match that the record is from.
const TopicHeader = "kolk.t"

// Origin says where a record of a sorting topic is in the user's topic. The partition is the same.
// It is zero for all other records.
type Origin struct {
	Topic  string
	Offset int64
}

// HeadOrigin returns the origin of an input's head.
func (qs *Queues) HeadOrigin(input int) Origin { return qs.all[input].origin }

// takeOrigin returns the origin of a record of a sorting topic, and removes its TopicHeader.
func (q *queue) takeOrigin(r *Record, s *order.Stamp) Origin {
	topic := q.in.Sorts.Name
	hasMatches := q.in.Sorts.Pattern != nil // else a header of that name is the user's
	if last := len(r.Headers) - 1; hasMatches && last >= 0 && r.Headers[last].Key == TopicHeader {
		name := r.Headers[last].Value // a payload never changes
		topic, r.Headers = unsafe.String(unsafe.SliceData(name), len(name)), r.Headers[:last:last]
	}
	if s.Flags&order.Unsorted == 0 { // it has lost its stamp
		return Origin{}
	}
	return Origin{Topic: topic, Offset: s.Offset}
}
