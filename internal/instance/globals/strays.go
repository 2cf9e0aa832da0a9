package globals

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// mostNoted bounds each list of strays, to 8 MiB.
const mostNoted = 1 << 20

// strays finds the keys that Send, or another client with Java's partitioner, has written to one
// partition, and some producer to another.
type strays struct {
	partitions int32
	most       int // hashes in each list
	fit        graph.HashFit
	// Hashes of the keys of records in Java's partition, and in others.
	home, away []uint64
}

func (s *strays) add(key []byte, hash uint64, partition int32) {
	s.fit.Add(key, partition, s.partitions)
	list := &s.away
	if graph.Partition(key, s.partitions) == partition {
		list = &s.home
	}
	if len(*list) < s.most {
		*list = append(*list, hash)
	}
}

// addTo adds the hashes of the keys that may be in two partitions. Some are missing if both lists
// are full.
func (s *strays) addTo(keys map[uint64]bool) {
	if _, hasOnePartitioner := s.fit.Hash(); hasOnePartitioner {
		return
	}
	short, long := s.home, s.away
	if len(short) > len(long) {
		short, long = long, short
	}
	slices.Sort(long)
	isInBoth := func(hash uint64) bool {
		_, found := slices.BinarySearch(long, hash)
		return found
	}
	// Without this, every large topic with one custom partitioner would be read twice.
	if len(short) == s.most && !slices.ContainsFunc(short, isInBoth) {
		return
	}
	for _, hash := range short {
		if len(long) == s.most || isInBoth(hash) {
			keys[hash] = true
		}
	}
}
