package keycheck

import "github.com/kolkstreams/kolk/internal/engine/graph"

// Guard checks every key of one input partition, up to the first that belongs to another. That key
// may be the first sign that the topic has grown. The zero Guard checks nothing.
type Guard struct {
	hash                  graph.KeyHash
	partition, partitions int32
	isChecking            bool
}

// NewGuard returns the Guard of a partition of the topic that p samples. It never calls a custom
// partitioner, whose cost is unknown.
func NewGuard(p *PartitionCheck, partition, partitions int32) Guard {
	if p == nil || p.IsInternal || partitions < 2 {
		return Guard{}
	}
	return Guard{hash: p.Hash, partition: partition, partitions: partitions, isChecking: !p.HasPartitioner}
}

// Trips reports whether a key is the first misplaced one.
func (g *Guard) Trips(key []byte) bool {
	if !g.isChecking || key == nil {
		return false
	}
	g.isChecking = g.hash.Partition(key, g.partitions) == g.partition
	return !g.isChecking
}

// Rearm undoes a trip.
func (g *Guard) Rearm() { g.isChecking = true }

// IsBlind reports whether misplaced keys would pass unnoticed.
func (g *Guard) IsBlind() bool { return g.partitions > 0 && !g.isChecking }
