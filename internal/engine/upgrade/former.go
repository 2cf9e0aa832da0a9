package upgrade

import (
	"context"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
)

// Former returns, for engine.Env.Former, the stores of a task that other inputs have fed since the
// task's own inputs did. The clocks of their operators, and how long the stores kept their entries,
// are in the committed offsets of those inputs.
//
// Example: a new version puts a repartition topic between an input and a window store. The new
// topic has no committed offset, so without the clocks closed windows would open again. If the next
// version goes back to the input, the input's offset lists the store with old clocks.
func Former(ctx context.Context, app string, s *graph.Sub, partition int32, past Past) (out meta.Meta, err error) {
	previous := past.Task(s, partition)
	if slices.ContainsFunc(previous, func(c meta.Committed) bool { return c.Next >= 0 && !c.Known }) {
		return out, nil // another tool has set the offset: the latest clocks may be lost
	}
	r := &comparison{app: app, past: past}
	stores := make(map[uint32]*state.Decl)
	own := make(map[uint32][]int64) // clocks that the task's inputs list, if the stores are complete
	for slot, d := range s.Stores {
		if d.Source != "" {
			continue
		}
		name := meta.NameHash(d.Full())
		stores[name] = d
		_, listed := r.findPart(s, partition, previous, name, d.Own, func(in *graph.Input) []int { return in.Stores }, slot)
		for i := range previous {
			if p := previous[i].Meta.Part(name); listed && p != nil && slices.Compare(p.Clocks[:], own[name]) >= 0 {
				own[name] = p.Clocks[:]
			}
		}
	}
	if len(stores) == 0 {
		return out, nil
	}
	parts, err := past.Parts(ctx, s, partition, func(name uint32) bool { return stores[name] != nil })
	// Clocks never go back, so the entry with the largest ones is the latest.
	slices.SortFunc(parts, func(a, b meta.Part) int { return slices.Compare(b.Clocks[:], a.Clocks[:]) })
	for _, p := range parts {
		log := past.Log(stores[p.Name])
		isReset := log != 0 && p.Log != 0 && log != p.Log
		isOld := own[p.Name] != nil && slices.Compare(p.Clocks[:], own[p.Name]) <= 0
		if !isReset && !isOld && out.Part(p.Name) == nil {
			out.Parts = append(out.Parts, p)
		}
	}
	return out, err
}
