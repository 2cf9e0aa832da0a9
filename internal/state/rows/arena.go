package rows

// arena allocates many small byte slices that are freed together. A slice stays valid, and is not
// moved, until reset.
type arena struct {
	chunks [][]byte
	at     int // index of the chunk that is being filled
	held   int64
}

// The first chunk is small, because a store at rest keeps it.
const arenaChunk, firstChunk = 64 << 10, 2 << 10

// alloc returns n bytes, which may hold old data. A slice that is longer than a chunk has memory of
// its own, which is freed with it.
func (a *arena) alloc(n int) []byte {
	if n > arenaChunk {
		a.held += int64(n)
		return make([]byte, n)
	}
	for ; a.at < len(a.chunks); a.at++ {
		c := a.chunks[a.at]
		if cap(c)-len(c) >= n {
			a.chunks[a.at] = c[:len(c)+n]
			return c[len(c) : len(c)+n : len(c)+n]
		}
	}
	size := arenaChunk
	if len(a.chunks) == 0 && n <= firstChunk {
		size = firstChunk
	}
	c := make([]byte, n, size)
	a.chunks = append(a.chunks, c)
	a.held += int64(size)
	return c[:n:n]
}

// reset frees all slices. It keeps the chunks that were in use, to fill them again.
func (a *arena) reset() {
	used := min(a.at+1, len(a.chunks))
	clear(a.chunks[used:])
	a.chunks = a.chunks[:used]
	a.at, a.held = 0, 0
	for i, c := range a.chunks {
		a.chunks[i], a.held = c[:0], a.held+int64(cap(c))
	}
}
