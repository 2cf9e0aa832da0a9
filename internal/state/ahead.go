package state

// Prefetcher begins the reads of a Backend without waiting for the disk. The goroutine that calls
// Get may use it.
type Prefetcher interface {
	// Waits returns how many reads have waited for the disk so far.
	Waits() int64
	// Prefetch prepares for a Get of key, or for a Scan from key on if to is not nil. Unless
	// isSegment, only the slot of s counts. If it first needs an index from the disk, and must not
	// wait, it only begins that read and reports false.
	Prefetch(s Segment, isSegment bool, key, to []byte, mayWait bool) (isBegun bool)
}

// PrefetchHook carries a Prefetcher inside a public backend.
type PrefetchHook struct{ p Prefetcher }

// PrefetchWith returns the hook for a backend to embed.
func PrefetchWith(p Prefetcher) PrefetchHook { return PrefetchHook{p} }

func (h PrefetchHook) prefetcher() Prefetcher { return h.p }

// PrefetcherOf returns nil if a backend has none.
func PrefetcherOf(b Backend) Prefetcher {
	if h, ok := b.(interface{ prefetcher() Prefetcher }); ok {
		return h.prefetcher()
	}
	return nil
}

// Queue shows the records of the input from which the present record has come.
type Queue interface {
	// Place returns the input, and how many of its records were taken before. input is -1 in a timer.
	Place() (input int, taken int64)
	// Key returns the key of the nth record after the present one, if that is fetched.
	Key(n int) (key []byte, ok bool)
}
