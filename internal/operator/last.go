package operator

import "github.com/kolkstreams/kolk/internal/state/span"

// These methods are the clocks.Item.Last of the operators that hold results.

// lastClose returns when the last window closes, given when the first does. The store can only
// search forward, so the stride doubles while it finds windows, and then halves.
func (f *finalResults[K, A]) lastClose(first, delay int64) int64 {
	last := first - delay
	for stride := int64(1); stride > 0; {
		end, ok := f.first(span.Add(last, stride-1))
		if closes := span.Add(end, f.inclusive); ok && closes > last {
			last, stride = closes, span.Add(stride, stride)
		} else {
			stride /= 2
		}
	}
	return span.Add(last, delay)
}

func (w *delayer) lastDue() int64 {
	for key, value := range w.rows.RangeBackward("\x00", "\x01") {
		return span.Add(w.mustParse(key, value).Since, w.Wait)
	}
	return -1
}

func (j *joinWaits) lastDue() int64 {
	last := int64(-1)
	for _, row := range j.unmatched.Sorted() {
		last = max(last, span.Add(j.waitsUntil(row), 1))
	}
	return last
}

func (s *suppressor[K, V]) lastDue() int64 {
	last := int64(-1)
	for _, row := range s.rows.All() {
		last = max(last, span.Add(row.Time, s.Wait))
	}
	return last
}

// lastDue needs no look at the fresh records, because the commit has stored them.
func (w *waitList) lastDue() int64 {
	for since := range w.deadlines.Backward {
		return span.Add(span.Add(since, w.Wait), 1)
	}
	return -1
}

// lastDue reads the partial matches, because a dueRow has only the first deadline of its key.
func (s *sequence[K, V, R]) lastDue() int64 {
	last := int64(-1)
	for _, name := range s.due.Backward {
		row, err := s.keys.Decode(name)
		if err != nil {
			s.table.Fail("decode key %x: %w", name, err)
		}
		s.key = row.key
		s.load()
		for i := range s.parts {
			last = max(last, span.Add(s.deadline(s.parts[i].first), 1))
		}
	}
	return last
}
