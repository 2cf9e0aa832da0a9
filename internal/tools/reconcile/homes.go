package reconcile

import (
	"fmt"
	"hash/maphash"
	"maps"
	"math"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// After partitions were added to an input, the records of a key lie in two of them. An application
// that reads both has two states for the key, and so has the recomputation. That they agree then
// proves nothing.

// homes has the partitions of an input's keys. When it is full, it goes on with half of the keys.
type homes struct {
	users []*graph.Node    // that keep state under these keys
	of    map[uint64]int32 // by hash
	most  uint64           // the largest hash that is kept
	room  int

	split      []byte // the first key that is in two partitions
	partitions [2]int32
}

func (j *job) newHomes() map[string]*homes {
	all := make(map[string]*homes)
	for topic, in := range j.inputs {
		if in.IsInternal() || !in.ChecksPartitions || in.HasPartitioner || j.c.Topics.Count(topic) < 2 {
			continue
		}
		leaves := func(n *graph.Node) bool { return n.Keys == graph.OtherKeys || j.Output[n] != nil }
		users := slices.DeleteFunc(j.Downstream(leaves, in.Node), func(n *graph.Node) bool {
			return callsOut(n) || n.WrittenStore == "" && len(n.Stores)+len(n.Lookups) == 0
		})
		if len(users) > 0 {
			all[topic] = &homes{users: users, of: make(map[uint64]int32), most: math.MaxUint64,
				room: 1024 + int(j.Memory/1024)/len(j.inputs)}
		}
	}
	return all
}

func (h *homes) see(partition int32, recs []engine.Record) {
	for i := 0; i < len(recs) && h.split == nil; i++ {
		hash := maphash.Bytes(bucketSeed, recs[i].Key)
		if recs[i].Key == nil || hash > h.most {
			continue
		}
		if home, isKnown := h.of[hash]; isKnown && home != partition {
			h.split, h.partitions = slices.Clone(recs[i].Key), [2]int32{min(home, partition), max(home, partition)}
		} else if h.of[hash] = partition; len(h.of) > h.room {
			h.most /= 2
			maps.DeleteFunc(h.of, func(hash uint64, _ int32) bool { return hash > h.most })
		}
	}
}

// splitBefore says why a target may be wrong on both sides, or nothing.
func (w *witness) splitBefore(t *target) string {
	for _, topic := range slices.Sorted(maps.Keys(w.homes)) {
		h := w.homes[topic]
		if i := slices.IndexFunc(h.users, func(n *graph.Node) bool { return t.upstream[n] }); i >= 0 && h.split != nil {
			codecs, _ := w.catalog.Topic(topic)
			key, _ := codecs.Key.JSON(h.split)
			return fmt.Sprintf("%s has the key %s in the partitions %d and %d, perhaps because partitions were added; "+
				"%q sees each part alone, and so does the recomputation; compare with --file, "+
				"or give --start a savepoint from after the change",
				topic, key, h.partitions[0], h.partitions[1], h.users[i].Name)
		}
	}
	return ""
}
