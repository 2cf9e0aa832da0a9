package hotkeys

import (
	"cmp"
	"hash/maphash"
	"math"
	"slices"

	"github.com/kolkstreams/kolk/internal/state"
)

const (
	mostSamples = 512
	leastStride = 8 << 10
	// leastStrides is how many strides a key needs to be shown. With fewer, chance would decide.
	leastStrides = 8
)

// Rows estimates which keys of a store are largest by all their rows, from the writes alone.
//
// A write does not say whether it replaces a row, so sizes cannot be added up. Rows keeps a sample
// instead: about one row for each stride of bytes, chosen by the hash of its name. So a later write
// or delete of a row finds its sample. The stride doubles when there are too many.
//
// An estimate near the threshold is typically off by a third, and that of a key with half of the
// store by a tenth. The cost is a hash for each write, and memory outside of Config.Memory.
type Rows struct {
	decl    *state.Decl
	stride  float64
	samples []sample
	places  map[uint64]int // in samples, by hash
	highest uint64         // no sample has a higher hash, which spares most writes the map
	horizon int64
	top     []Key
	isStale bool // top must be made again
}

type sample struct {
	hash, keyHash uint64
	key           []byte // at most keyBytes
	size          float64
	stride        float64 // the longest at which it was chosen
	expiresBy     int64
}

// Key is the estimated size of all rows of a key.
type Key struct {
	Key         string // in readable form
	Rows, Bytes int64
}

// NewRows returns the Rows of a store.
func NewRows(d *state.Decl) *Rows {
	return &Rows{decl: d, stride: leastStride, places: make(map[uint64]int)}
}

// chooses is true with the probability size/stride.
func (r *Rows) chooses(hash uint64, size float64) bool {
	return float64(int64(hash>>11))*r.stride < size*(1<<53)
}

// Wrote takes a changelog record.
func (r *Rows) Wrote(name, value []byte) {
	hash, size := maphash.Bytes(seed, name), float64(len(name)+len(value))
	if hash <= r.highest {
		if i, ok := r.places[hash]; ok {
			r.remove(i)
		}
	}
	if value != nil && r.chooses(hash, size) && !r.decl.IsAuxiliary(name) {
		r.add(name, sample{hash: hash, size: size, stride: r.stride, expiresBy: math.MaxInt64})
	}
}

func (r *Rows) add(name []byte, s sample) {
	key, err := r.decl.Owner(name)
	if err != nil {
		return
	}
	if r.decl.Segmented {
		_, start, end, _ := r.decl.Split(name)
		s.expiresBy = r.decl.Layout.Form.ExpiresBy(start, end)
	}
	n := len(r.samples)
	r.samples = slices.Grow(r.samples, 1)[:n+1]
	s.key, s.keyHash = append(r.samples[n].key[:0], key[:min(len(key), keyBytes)]...), maphash.Bytes(seed, key)
	r.samples[n], r.places[s.hash], r.highest, r.isStale = s, n, max(r.highest, s.hash), true
	if n < mostSamples {
		return
	}
	for r.sweep(); len(r.samples) > mostSamples*7/8; r.sweep() {
		r.stride *= 2
	}
}

// remove leaves the buffer of the key behind the end, for the next sample.
func (r *Rows) remove(i int) {
	last := len(r.samples) - 1
	r.samples[i], r.samples[last] = r.samples[last], r.samples[i]
	r.places[r.samples[i].hash] = i
	delete(r.places, r.samples[last].hash)
	r.samples, r.isStale = r.samples[:last], true
}

// sweep removes the samples that have expired, or that the stride no longer chooses.
func (r *Rows) sweep() {
	r.highest = 0
	for i, s := range slices.Backward(r.samples) {
		if s.expiresBy < r.horizon || !r.chooses(s.hash, s.size) {
			r.remove(i)
		} else {
			r.samples[i].stride, r.highest = max(s.stride, r.stride), max(r.highest, s.hash)
		}
	}
}

// Expire says that the rows of segments before a time are gone. They get no deletes.
func (r *Rows) Expire(horizon int64) {
	if horizon > r.horizon {
		r.horizon, r.isStale = horizon, true
	}
}

// Top returns the largest keys with several rows, the largest first. It costs nothing if nothing
// has changed. text returns a key in readable form.
func (r *Rows) Top(text func(key []byte) string) []Key {
	if !r.isStale {
		return r.top
	}
	r.sweep()
	for n := len(r.samples); n < mostSamples/4 && r.stride > leastStride; n *= 2 { // the store has shrunk
		r.stride /= 2
	}
	type sum struct {
		key                  []byte
		rows, bytes, strides float64
	}
	sums := make(map[uint64]sum, len(r.samples))
	for _, s := range r.samples {
		k, bytes := sums[s.keyHash], max(s.size, s.stride)
		sums[s.keyHash] = sum{s.key, k.rows + bytes/s.size, k.bytes + bytes, k.strides + bytes/s.stride}
	}
	var shown []sum
	for _, k := range sums {
		if k.strides >= leastStrides && k.rows > 1 {
			shown = append(shown, k)
		}
	}
	slices.SortFunc(shown, func(a, b sum) int {
		return cmp.Or(cmp.Compare(b.bytes, a.bytes), slices.Compare(a.key, b.key))
	})
	r.top, r.isStale = nil, false
	for _, k := range shown[:min(len(shown), largest)] {
		r.top = append(r.top, Key{text(k.key), int64(math.Round(k.rows)), int64(k.bytes)})
	}
	return r.top
}
