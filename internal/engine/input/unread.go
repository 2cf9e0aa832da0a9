package input

import (
	"github.com/kolkstreams/kolk/internal/engine/order"
)

// unreadMemory is how many bytes of records SortUnread keeps in memory.
const unreadMemory = 16 << 20

// SortUnread visits the records of a sorted topic that are not done, in the order in which tasks
// would take them. Written to a topic like this, they need no cursor. read gives the records of a
// partition from its committed offset on, and cursors are by partition.
func SortUnread(cursors []order.Cursor, read func(partition int32, add func(*Record) error) error,
	visit func(partition int32, r *Record) error) error {
	queues, done := make([]*order.Queue, len(cursors)), make([]overtakers, len(cursors))
	for p, cursor := range cursors {
		q := order.NewQueue("")
		defer q.Reset(order.Cursor{})
		q.SetMemory(unreadMemory / len(cursors))
		q.Reset(cursor)
		queues[p] = q
		err := read(int32(p), func(r *Record) error {
			payload := r.appendPayload(nil)
			stamp, hasStamp := takeStamp(r)
			if !hasStamp {
				return q.Push(r.Offset, nil, payload)
			}
			waiting := q.Len()
			err := q.Push(r.Offset, &stamp, payload)
			if err == nil && q.Len() == waiting {
				done[p].noteDone(q, &stamp, r)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	for p := earliestOf(queues); p >= 0; p = earliestOf(queues) {
		e, payload := queues[p].Head()
		r := recordOf(e.At, payload)
		stamp, hasStamp := takeStamp(&r)
		if hasStamp {
			if stamp.Flags&order.Lagging == 0 { // with a later place, that record would miss more windows
				stamp = e.Stamp // a record that is done may have raised its place
			}
			if done[p].hasPassed(&stamp, &r) {
				stamp.Flags |= order.OldRow
			}
			done[p].noteDone(queues[p], &stamp, &r)
			r.Headers = append(r.Headers, Header{order.Header, stamp.Append(nil)})
		}
		if err := visit(int32(p), &r); err != nil {
			return err
		}
		if err := queues[p].Pop(); err != nil {
			return err
		}
	}
	return nil
}

// earliestOf returns the index of the queue with the earliest head; -1 if all are empty.
func earliestOf(queues []*order.Queue) int {
	index := -1
	var least *order.Entry
	for i, q := range queues {
		if q.Len() == 0 {
			continue
		}
		if e, _ := q.Head(); least == nil || e.Compare(&least.Place) < 0 {
			index, least = i, e
		}
	}
	return index
}
