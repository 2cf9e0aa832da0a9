package report

import (
	"slices"

	"github.com/kolkstreams/kolk/metrics"
)

// Disk is a measurement of the state directory.
type Disk struct {
	Used    map[string]int64 // bytes, by folder
	Free    int64
	HasFree bool
}

// Disk is called after each measurement.
func (s *Status) Disk(d Disk) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.now.Disk = d
}

// sizeBounds are the upper bounds of the buckets for sizes, in bytes.
var sizeBounds = [...]float64{1 << 12, 1 << 14, 1 << 16, 1 << 18, 1 << 20, 1 << 22, 1 << 24, 1 << 26, 1 << 28, 1 << 30}

// Sizes counts checkpoints by their bytes.
type Sizes struct {
	sum    int64
	count  uint64
	counts [len(sizeBounds) + 1]uint64
}

func (s *Sizes) add(bytes int64) {
	bucket, _ := slices.BinarySearch(sizeBounds[:], float64(bytes))
	s.counts[bucket]++
	s.sum, s.count = s.sum+bytes, s.count+1
}

// Distribution returns the counts as a metric has them.
func (s Sizes) Distribution() metrics.Distribution {
	return metrics.Distribution{Count: s.count, Sum: float64(s.sum), Bounds: sizeBounds[:], Counts: s.counts[:]}
}
