package input

import "github.com/kolkstreams/kolk/internal/engine/order"

// The records of a sorted input wait in an order.Queue. The input's own queue shows only its head.
// A build without ordering has such a queue too if it finds a cursor: it must skip what is done.

// sorting is the part of a queue for that.
type sorting struct {
	sorted *order.Queue // nil unless the input is sorted, or has been
	// stampedEnd is the end of a formerly sorted input at Start.
	stampedEnd int64
	// hadUnsorted is set if records of a build that sorts their source may wait before stampedEnd.
	hadUnsorted bool
	payload     []byte
	origin      Origin     // of the head
	overtakers  overtakers // if the input SkipsOldRows
}

// IsSorted reports whether the head of an input is decoded only in its turn. If it were dropped
// earlier, the cursor would pass records that are still in flight. An input that was sorted before
// a deploy still has an order.Queue, but is decoded as any other.
func (qs *Queues) IsSorted(input int) bool { return qs.isOneLog && qs.all[input].in.IsSorted }

// startSorted takes over the cursor of a committed offset, which may be nil.
func (q *queue) startSorted(committed *order.Cursor, scratchDir string) {
	if !q.in.IsSorted && committed == nil {
		return
	}
	var cursor order.Cursor
	if committed != nil {
		cursor = *committed
	}
	if q.sorted == nil {
		q.sorted = order.NewQueue(scratchDir)
	}
	q.resetSorted(cursor)
	q.end = max(q.end, cursor.Seen)
	q.stampedEnd = q.end
}

// mayHaveUnsorted returns the meta.Sorting.Waits of a sorted input.
func (q *queue) mayHaveUnsorted() bool {
	isWaiting := q.sorted.Len() > 0 || q.sorted.Cursor().Seen > 0
	return isWaiting && (q.in.HasUnsorted || q.hadUnsorted && q.next < q.stampedEnd)
}

// resetSorted empties the order.Queue.
func (q *queue) resetSorted(committed order.Cursor) {
	q.sorted.Reset(committed)
	q.overtakers.forget()
}

// addSorted is Add for an input with an order.Queue.
func (qs *Queues) addSorted(q *queue, recs []Record) error {
	for i := 0; i < len(recs) && qs.failed == nil; i++ {
		r := recs[i]
		stamp, hasStamp := takeStamp(&r)
		s := &stamp
		// Without ordering, a stamp is needed only to find the records that are done, and the old rows.
		isNeeded := q.in.IsSorted || r.Offset < q.sorted.Cursor().Seen || stamp.Flags&order.OldRow != 0
		if !hasStamp || !isNeeded {
			s = nil
		}
		if !q.in.IsSorted && stamp.Flags&order.Lagging != 0 {
			r.Headers = recs[i].Headers // for showHead
		}
		q.payload = r.appendPayload(q.payload[:0])
		waiting := q.sorted.Len()
		qs.failed = q.sorted.Push(r.Offset, s, q.payload)
		switch {
		case qs.failed != nil || !q.in.SkipsOldRows:
		case q.sorted.Len() == waiting:
			q.overtakers.noteDone(q.sorted, &stamp, &r)
		default:
			q.overtakers.noteWaiting(&stamp, &r)
		}
	}
	qs.showHead(q)
	return qs.failed
}

// popSorted is Pop for an input with an order.Queue.
func (qs *Queues) popSorted(q *queue) error {
	if q.in.SkipsOldRows {
		e, _ := q.sorted.Head()
		q.overtakers.noteLeaving(&e.Stamp, &q.recs[q.head])
		// A record that is dropped before it is decoded must not replace the rows that it has overtaken.
		if q.known {
			q.overtakers.noteDone(q.sorted, &e.Stamp, &q.recs[q.head])
		}
	}
	if err := q.sorted.Pop(); err != nil {
		qs.failed = err
		return err
	}
	q.passed++
	qs.hasUncommitted = true
	qs.showHead(q)
	return nil
}

// truncateSorted is Truncate for an input with an order.Queue.
func (qs *Queues) truncateSorted(q *queue, from int64) error {
	if qs.failed == nil {
		qs.failed = q.sorted.Truncate(from)
	}
	qs.hasUncommitted = true
	q.committed.cursor.Seen = min(q.committed.cursor.Seen, from)
	qs.frontiers.forgetSurveys()
	qs.showHead(q)
	return qs.failed
}

// showHead brings a queue up to date with its order.Queue.
func (qs *Queues) showHead(q *queue) {
	if qs.failed != nil {
		return
	}
	next := q.position
	if q.sorted.Len() > 0 {
		next = q.sorted.First()
	} else {
		q.overtakers.forget()
	}
	if next != q.next {
		q.next, qs.hasUncommitted = next, true
	}
	if q.sorted.Len() == 0 || q.position < q.sorted.Cursor().Seen { // see order.Queue.Pop
		clear(q.recs)
		q.recs, q.known = q.recs[:0], false
		return
	}
	if e, payload := q.sorted.Head(); q.len() == 0 || q.recs[0].Offset != e.At {
		q.recs, q.known = append(q.recs[:0], recordOf(e.At, payload)), false
		q.idleSince, q.quietSince = -1, -1
		if !q.in.IsSorted {
			q.recs[0].takeLatePlace(q.in)
		}
		if q.in.Sorts != nil {
			q.origin = q.takeOrigin(&q.recs[0], &e.Stamp)
		}
	}
}

// SetQueueMemory sets how many bytes of each sorted input stay in memory.
func (qs *Queues) SetQueueMemory(bytes int) {
	for i := range qs.all {
		if q := qs.all[i].sorted; q != nil {
			q.SetMemory(bytes)
		}
	}
}
