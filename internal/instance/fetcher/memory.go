package fetcher

const (
	// The bounds of a queue's share of memory, in bytes.
	mostShare  = 16 << 20
	leastShare = 64 << 10
	// slotCost is what a record takes beyond input.Queues.BufferedBytes: the array of a queue has up
	// to twice as many slots as records.
	slotCost = 100
)

// bytes returns the memory that the queue takes.
func (q *queue) bytes() int {
	queues := q.reader.Inputs()
	if q.IsSorted { // its records are packed
		return queues.BufferedBytes(q.Index)
	}
	return queues.BufferedBytes(q.Index) + slotCost*queues.Buffered(q.Index)
}

// mustFetch is input.Queues.MustFetch. A reader that has failed needs no records.
func (q *queue) mustFetch(now int64) bool {
	return !q.reader.Failed() && q.reader.Inputs().MustFetch(q.Index, now)
}

// hasUnfetched reports whether the partition is known to have records that the queue lacks.
func (q *queue) hasUnfetched() bool {
	queues := q.reader.Inputs()
	return queues.Position(q.Index) < queues.Next(q.Index)+queues.Lag(q.Index)
}

func (q *queue) hasFetchedEnough() bool { return q.reader.Inputs().AtLimit(q.Index) }

// shareMemory divides the memory among the queues. All of them are long when readers wait for one
// another: while history is read, or for the other side of a join.
func (f *Fetcher) shareMemory() {
	queues := 0
	for _, r := range f.readers {
		queues += len(r.queues)
	}
	f.share = min(max(int(f.config.QueueMemory)/max(queues, 1), leastShare), mostShare)
	for _, r := range f.readers {
		r.Inputs().SetQueueMemory(2 * f.share) // a queue is long only after a fetch has made it so
	}
	f.shareFetches(queues)
}

// borrowable returns how many bytes the queues may have together while some exceed their share.
func (f *Fetcher) borrowable() int { return int(f.config.QueueMemory) * 3 / 4 }

// isLong reports whether a queue has used up its memory. A fetch fills one queue at a time, so
// one that is being processed may borrow from the others. A sorted one would spill to files.
func (f *Fetcher) isLong(q *queue, now int64) bool {
	bytes := q.bytes()
	if bytes <= f.share {
		return false
	}
	mayBorrow := bytes <= mostShare && !q.reader.Inputs().TouchesSorted() && q.reader.scarcest(now) == q
	return !mayBorrow || f.allBytes() > f.borrowable()
}

// expectedShare returns how many bytes a queue may take, if those that lag borrow as isLong lets
// them. With only its own share, a hot partition would need many more round trips.
func (f *Fetcher) expectedShare() int {
	lagging := 0
	for _, r := range f.readers {
		if r.Inputs().TouchesSorted() {
			return f.share
		}
		for _, q := range r.queues {
			if r.Inputs().Lag(q.Index) > 0 {
				lagging++
			}
		}
	}
	if lagging == 0 { // all inputs may have a backlog, as at the start
		return f.share
	}
	return min(max(f.share, f.borrowable()/lagging), mostShare)
}

func (f *Fetcher) allBytes() (bytes int) {
	for _, r := range f.readers {
		for _, q := range r.queues {
			bytes += q.bytes()
		}
	}
	return bytes
}

// Received is called when the queue of an input has got records. It pauses the partition if the
// queue has enough.
func (f *Fetcher) Received(r Reader, input int) {
	q, now := f.queueOf(r, input), f.config.Uptime()
	f.omitted.received(q)
	isFull := f.isLong(q, now) && !q.mustFetch(now)
	if isFull || q.hasFetchedEnough() {
		f.config.Client().PauseFetchPartitions(map[string][]int32{q.Topic: {q.Partition}})
		f.paused[q] = true
	}
}

// Took is called when a reader may have made room in its queues, or may need other records. It
// resumes the partitions whose queues are short. records is how many the reader has processed.
func (f *Fetcher) Took(r Reader, records int) {
	f.lastPoll.records += records
	known := f.byReader[r]
	if known == nil { // a failure in its turn has removed it
		return
	}
	for _, q := range known.queues {
		if !f.paused[q] || q.hasFetchedEnough() {
			continue
		}
		if q.bytes() < f.share/2 || q.mustFetch(f.config.Uptime()) {
			f.resume(q)
		}
	}
}

// IsPaused reports whether an input is not fetched, because its queue has enough.
func (f *Fetcher) IsPaused(r Reader, input int) bool {
	return len(f.paused) > 0 && f.paused[f.queueOf(r, input)]
}

func (f *Fetcher) resume(q *queue) {
	if !f.paused[q] {
		return
	}
	delete(f.paused, q)
	f.omitted.resumed(q)
	f.config.Client().ResumeFetchPartitions(map[string][]int32{q.Topic: {q.Partition}})
}
