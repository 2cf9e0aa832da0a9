// Package bloom reports whether a name may have been added before. So a store need not read the
// disk for keys that it has never had. In a deduplication, nearly all keys are of this sort.
package bloom

import (
	"math/bits"

	"github.com/kolkstreams/kolk/internal/state"
)

// Filter is a Bloom filter that grows by adding parts (Almeida, Baquero, Preguiça and Hutchison,
// "Scalable Bloom Filters", 2007). Each part consists of blocks, so that a lookup reads one cache
// line per part (Putze, Sanders and Singler, "Cache-, Hash- and Space-Efficient Bloom Filters",
// 2007).
//
// The filter always recognizes a name that was added. It also accepts some other names by mistake.
// Each large part accepts one in a hundred of them. All small parts together accept one in a
// thousand. Ten million names take six parts, one of them large. Fifty million take nine parts.
// When there is no more memory, the parts get more names than intended. Mistakes then become more
// frequent, up to one in three.
//
// The zero value has no limit of memory. Only one goroutine may use a Filter.
type Filter struct {
	budget *state.Budget
	parts  []part
	held   int64 // bytes
}

type part struct {
	blocks []block
	names  int // number of names in the part
	room   int // number of names after which the filter adds another part
}

// block is a cache line.
type block [8]uint64

const (
	blockSize = 64
	firstPart = 16 << 10 // bytes of the first part; each further one is four times as large
	lastPart  = 16 << 20 // the largest size of a part
	leastPart = 1 << 20  // the smallest size to try when there is no memory for a larger part
	marks     = 6        // bits that are set for each name
	bitsLarge = 10       // bits for each name, in a part of the largest size
	bitsSmall = 20       // bits for each name, in the smaller parts, which take little memory together
	bitsLeast = 6        // bits for each name, when there is no memory for another part
)

// New returns an empty filter. The filter reserves its memory from budget.
func New(budget *state.Budget) *Filter { return &Filter{budget: budget} }

// Held returns the size of the filter in bytes.
func (f *Filter) Held() int64 { return f.held }

// Add adds the name with the given hash. All bits of the hash should be random. It returns false if
// there is no memory for the name. The filter is then useless, because it would not recognize the
// name.
func (f *Filter) Add(hash uint64) bool {
	n := len(f.parts)
	if n == 0 || f.parts[n-1].names >= f.parts[n-1].room {
		if !f.extend() {
			return f.squeeze(hash)
		}
		n = len(f.parts)
	}
	f.parts[n-1].add(hash)
	return true
}

// extend adds a part. If there is no memory for the intended size, extend tries smaller sizes.
func (f *Filter) extend() bool {
	want := min(int64(firstPart)<<min(2*len(f.parts), 32), lastPart)
	for size := want; ; size /= 2 {
		if f.budget.Reserve(size) {
			perName := int64(bitsLarge)
			if want < lastPart {
				perName = bitsSmall
			}
			f.parts = append(f.parts, part{blocks: make([]block, size/blockSize), room: int(size * 8 / perName)})
			f.held += size
			return true
		}
		if size/2 < min(want, leastPart) {
			return false
		}
	}
}

// squeeze adds a name to the part with the fewest names for its size, although all parts are full.
func (f *Filter) squeeze(hash uint64) bool {
	var least *part
	for i := range f.parts {
		if p := &f.parts[i]; least == nil || p.fill() < least.fill() {
			least = p
		}
	}
	if least == nil || least.fill() > blockSize*8/bitsLeast {
		return false
	}
	least.add(hash)
	return true
}

// fill returns the number of names for each block.
func (p *part) fill() float64 { return float64(p.names) / float64(len(p.blocks)) }

func (p *part) add(hash uint64) {
	b, at := p.spot(hash)
	for range marks {
		b[at>>6&7] |= 1 << (at & 63)
		at >>= 9
	}
	p.names++
}

// Has reports whether a name with the given hash may have been added.
func (f *Filter) Has(hash uint64) bool {
	for i := len(f.parts) - 1; i >= 0; i-- { // the last parts are the largest
		if marked(f.parts[i].spot(hash)) {
			return true
		}
	}
	return false
}

// spot returns the block for a hash, and the positions of the bits to set in it, nine bits for
// each. The positions do not depend on the choice of the block.
func (p *part) spot(hash uint64) (*block, uint64) {
	i, _ := bits.Mul64(hash, uint64(len(p.blocks)))
	return &p.blocks[i], hash * 0x9e3779b97f4a7c15 >> 10
}

func marked(b *block, at uint64) bool {
	for range marks {
		if b[at>>6&7]&(1<<(at&63)) == 0 {
			return false
		}
		at >>= 9
	}
	return true
}

// Close gives the memory back to the budget. The filter is empty afterwards.
func (f *Filter) Close() {
	f.budget.Reserve(-f.held)
	*f = Filter{budget: f.budget}
}
