package input

import "github.com/kolkstreams/kolk/internal/engine/order"

// The turn of a few records depends on those behind them: see order.Lookahead. It must not depend
// on where a fetch ends. So such a head waits for the fetch, and is decoded again after it.

// LookAhead returns what the records behind the one that is being decoded say about its turn, for
// EventTime.Behind. peek returns the times of such a record, and is called only if they matter.
func (qs *Queues) LookAhead(input int, t *EventTime, peek func(*Record) order.Times) order.Behind {
	q := &qs.all[input]
	recs := q.recs[q.head:]
	look := q.source.LookAhead(t.Of(&recs[0]), q.rules(t.Wall))
	for k := 1; look.IsOpen() && k < len(recs); k++ {
		look.See(peek(&recs[k]))
	}
	return look.Behind
}

// Estimate is order.Source.Estimate for the record that is being decoded.
func (qs *Queues) Estimate(input int, r *Record, behind order.Behind) int64 {
	q := &qs.all[input]
	return q.source.Estimate((&EventTime{At: -1}).Of(r), behind, q.rules(0))
}

// HasTrustedHead reports whether an input has a decoded head that will be taken with its time.
func (qs *Queues) HasTrustedHead(input int) bool {
	q := &qs.all[input]
	return q.known && !q.time.Behind.MayBeWrong()
}

// AcceptDate says that the turn of an input's head has come, and that its date stands.
func (qs *Queues) AcceptDate(input int) { qs.all[input].time.Behind.AcceptDate() }

// IsTurnOpen reports whether further records of an input may change the turn of its head. A driver
// that gives Add no ends must fetch them before it calls Process.
func (qs *Queues) IsTurnOpen(input int) bool { return qs.all[input].isTurnOpen() }

func (q *queue) isTurnOpen() bool { return q.known && q.time.Behind.IsOpen() }

// lacksBehind reports whether the broker has records that may change the turn of the head.
func (q *queue) lacksBehind() bool { return q.isTurnOpen() && q.position < q.end }

// awaitsBehind reports whether such records can be fetched. No record may go until then.
func (qs *Queues) awaitsBehind(input int) bool {
	return qs.all[input].lacksBehind() && !qs.AtLimit(input)
}

// waitForBehind returns the wait for an input with awaitsBehind, if there is one.
func (qs *Queues) waitForBehind() Wait {
	for i := range qs.all {
		if qs.awaitsBehind(i) {
			return Wait{Reason: Unfetched, Input: i, Until: never}
		}
	}
	return Wait{}
}
