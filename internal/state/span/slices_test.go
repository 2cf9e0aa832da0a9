package span

import (
	"testing"
	"time"
)

// Two times are in one slice exactly if they are in the same windows. Only the first windows of
// 1970 differ, because they have no predecessors that end.
func TestSlicesEndWhereWindowsStartOrEnd(t *testing.T) {
	for size := int64(1); size <= 9; size++ {
		for advance := int64(1); advance <= size; advance++ {
			w := NewAligned(time.Duration(size)*time.Millisecond, time.Duration(advance)*time.Millisecond)
			for at := size; at < 40; at++ {
				first, _, n := w.Starts(at)
				nextFirst, _, nextN := w.Starts(at + 1)
				start, end := w.Slice(at), w.SliceEnd(w.Slice(at))
				if isLast := first != nextFirst || n != nextN; start > at || end <= at || isLast != (end == at+1) ||
					isLast != (w.Slice(at+1) == at+1) {
					t.Fatalf("%v: %d is in the slice [%d, %d)", w, at, start, end)
				}
				if next := w.Next(at); next < at || next >= at+advance || next%advance != 0 {
					t.Fatalf("%v: the next window from %d starts at %d", w, at, next)
				}
			}
		}
	}
}
