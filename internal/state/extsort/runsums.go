package extsort

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
)

// ErrDamaged means that a run does not have the bytes that were written.
var ErrDamaged = errors.New("a temporary file is damaged")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

const runChunk = 16 << 10

// runSums has the checksum of each runChunk of a run. A run does not outlive the process, so the
// checksums stay in memory.
type runSums struct {
	sums []uint32
	size int64
}

func (r *runSums) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		at := int(r.size % runChunk)
		if at == 0 {
			r.sums = append(r.sums, 0)
		}
		n, sum := min(len(rest), runChunk-at), &r.sums[len(r.sums)-1]
		*sum = crc32.Update(*sum, castagnoli, rest[:n])
		rest, r.size = rest[n:], r.size+int64(n)
	}
	return len(p), nil
}

// runReader returns no byte of a run before it has checked the byte's chunk.
type runReader struct {
	from    io.Reader
	left    runSums
	checked []byte // the part of chunk that was not returned yet
	chunk   [runChunk]byte
}

func (r *runReader) Read(p []byte) (int, error) {
	if len(r.checked) == 0 {
		if len(p) >= runChunk {
			return r.readChunks(p[:len(p)-len(p)%runChunk])
		}
		n, err := r.readChunks(r.chunk[:])
		if r.checked = r.chunk[:n]; err != nil {
			return 0, err
		}
	}
	n := copy(p, r.checked)
	r.checked = r.checked[n:]
	return n, nil
}

func (r *runReader) readChunks(p []byte) (int, error) {
	if p = p[:min(int64(len(p)), r.left.size)]; len(p) == 0 {
		return 0, io.EOF
	}
	if _, err := io.ReadFull(r.from, p); err != nil {
		return 0, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	for chunk := range slices.Chunk(p, runChunk) {
		if crc32.Checksum(chunk, castagnoli) != r.left.sums[0] {
			return 0, fmt.Errorf("%w: the file has a wrong checksum", ErrDamaged)
		}
		r.left = runSums{r.left.sums[1:], r.left.size - int64(len(chunk))}
	}
	return len(p), nil
}
