package keycheck_test

import (
	"fmt"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/keycheck"
)

// keysIn returns 64 keys of a partition of four.
func keysIn(hash graph.KeyHash, partition int32) (keys [][]byte) {
	for i := 0; len(keys) < 64; i++ {
		if key := fmt.Append(nil, "customer-", i); hash.Partition(key, 4) == partition {
			keys = append(keys, key)
		}
	}
	return keys
}

func TestGuardTripsOnceAndAllocatesNothing(t *testing.T) {
	for _, hash := range []graph.KeyHash{graph.Java, graph.Librdkafka, graph.Sarama} {
		g, own := keycheck.NewGuard(&keycheck.PartitionCheck{Hash: hash}, 1, 4), append(keysIn(hash, 1), nil)
		allocations := testing.AllocsPerRun(10, func() {
			for _, key := range own {
				if g.Trips(key) || g.IsBlind() {
					t.Fatalf("hash %d: key %q counts as misplaced", hash, key)
				}
			}
		})
		if allocations > 0 {
			t.Errorf("hash %d: %v allocations", hash, allocations)
		}
		stray := keysIn(hash, 2)
		first, second := g.Trips(stray[0]), g.Trips(stray[1])
		if !first || second || !g.IsBlind() {
			t.Errorf("hash %d: trips %v, then %v; blind: %v", hash, first, second, g.IsBlind())
		}
	}
}

func TestGuardLeavesOtherTopicsAlone(t *testing.T) {
	for p, isBlind := range map[*keycheck.PartitionCheck]bool{
		nil: false, {IsInternal: true}: false, {HasPartitioner: true}: true,
	} {
		g := keycheck.NewGuard(p, 1, 4)
		trips := g.Trips(keysIn(graph.Java, 2)[0])
		if trips || g.IsBlind() != isBlind {
			t.Errorf("%+v: trips: %v; blind: %v", p, trips, g.IsBlind())
		}
	}
}

func BenchmarkGuard(b *testing.B) {
	g, keys := keycheck.NewGuard(&keycheck.PartitionCheck{}, 1, 4), keysIn(graph.Java, 1)
	for i := 0; b.Loop(); i++ {
		g.Trips(keys[i%64])
	}
}
