package worker

// emptyTail is the last part of a changelog that a restore has read without finding a committed
// record. Under exactly-once there is at least a marker. The check for old offsets looks only for
// committed records, so it need not fetch this part again.
type emptyTail struct{ from, end int64 }

// trim returns the end of a range without the tail. Nothing is known about other ends.
func (t emptyTail) trim(end int64) int64 {
	if end != t.end {
		return end
	}
	return t.from
}
