package span

// The starts and ends of Aligned windows cut time into slices. So each window consists of whole
// slices. An advance has one slice if it divides the size, and two otherwise.

// Slice returns the start of the slice that contains t, which must not be negative.
func (w Windows) Slice(t int64) (start int64) {
	if w.isBeforeOffset(t) {
		return 0
	}
	advance := w.advance.Milliseconds()
	past, cut := (t-w.offset.Milliseconds())%advance, w.Size()%advance
	if past >= cut {
		return t - past + cut
	}
	return t - past
}

// SliceEnd returns the end of the slice that starts at start.
func (w Windows) SliceEnd(start int64) int64 {
	if w.isBeforeOffset(start) {
		return w.offset.Milliseconds()
	}
	advance := w.advance.Milliseconds()
	past, cut := (start-w.offset.Milliseconds())%advance, w.Size()%advance
	if past < cut {
		return Add(start-past, cut)
	}
	return Add(start-past, advance)
}

// Next returns the first start of an Aligned window that is not before from.
func (w Windows) Next(from int64) (start int64) {
	advance := w.advance.Milliseconds()
	past := (from%advance + advance - w.offset.Milliseconds()) % advance
	if from <= 0 || past == 0 {
		return max(from, 0)
	}
	return Add(from, advance-past)
}
