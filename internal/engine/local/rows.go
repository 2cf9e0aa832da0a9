package local

import (
	"math"
	"slices"
)

// awaited follows Order.Rows and Order.Streams.
type awaited struct {
	rows, streams []*queue
	oldest        int64 // no row that is left has an earlier timestamp
}

func (r *Replay) findAwaited() *awaited {
	a := new(awaited)
	for _, t := range r.tasks {
		for _, q := range t.sources {
			if slices.Contains(r.Order.Streams, q.Topic) {
				a.streams = append(a.streams, q)
			} else if slices.Contains(r.Order.Rows, q.Topic) && len(t.sources) == 1 {
				a.rows = append(a.rows, q)
			}
		}
	}
	if a.rows == nil || a.streams == nil {
		a.oldest = math.MaxInt64
	}
	return a
}

// takeRows processes the rows that were written before all unread records of the streams. next is
// the source whose turn it is.
func (r *Replay) takeRows(a *awaited, next *queue) error {
	if !slices.Contains(r.Order.Streams, next.Topic) || next.timestamp() < a.oldest {
		return nil
	}
	until := int64(math.MaxInt64)
	for _, q := range a.streams {
		if _, err := q.task.next(); err != nil {
			return err
		}
		until = min(until, q.timestamp())
	}
	a.oldest = math.MaxInt64
	for _, q := range a.rows {
		row, err := q.task.next()
		for err == nil && row != nil && q.timestamp() <= until {
			err = r.take(q)
			if err == nil {
				row, err = q.task.next()
			}
		}
		if err != nil {
			return err
		}
		a.oldest = min(a.oldest, q.timestamp())
	}
	return nil
}

// timestamp returns that of the record that running.next has found, or MaxInt64.
func (q *queue) timestamp() int64 {
	if n := q.task.Inputs().Buffered(q.input); n > 0 {
		return q.timestamps[len(q.timestamps)-n]
	}
	return math.MaxInt64
}
