package upgrade

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
)

// anyPartition stands for all partitions.
const anyPartition = -1

// findWaiting returns the number of entries in each buffer that the topology no longer has, if it
// has any. lost is the result of comparison.lost.
func (r *comparison) findWaiting(ctx context.Context, lost map[string]uint64, partition int32) (map[string]int, error) {
	group, err := r.past.Group(ctx)
	if err != nil {
		return nil, err
	}
	found := make(map[string]int)
	for name, format := range lost {
		if !IsBuffer(r.graph, format) {
			continue
		}
		for _, p := range partitionsAtRisk(group, name) {
			if partition != anyPartition && p != partition {
				continue
			}
			n, err := r.countEntries(ctx, name, p)
			if err != nil {
				return nil, fmt.Errorf("count the entries of the removed store %q: %w", name, err)
			}
			if n > 0 {
				found[name] += n
			}
		}
	}
	return found, nil
}

// partitionsAtRisk returns the partitions of a store in which no build has yet gone on without it.
// A refusal would save nothing in the others, and none once the user has accepted the loss.
func partitionsAtRisk(group []Offset, store string) []int32 {
	isLeft := make(map[int32]bool)
	for _, o := range group {
		if _, isAccepted := o.Meta.Clocks[meta.LostClock(store)]; isAccepted {
			return nil
		}
		if part := o.Meta.Part(meta.NameHash(store)); part != nil {
			isLeft[o.Partition] = isLeft[o.Partition] || part.Left >= 0
		}
	}
	maps.DeleteFunc(isLeft, func(_ int32, is bool) bool { return is })
	return slices.Sorted(maps.Keys(isLeft))
}

func (r *comparison) countEntries(ctx context.Context, store string, partition int32) (int, error) {
	keys := make(map[string]bool)
	err := r.past.Newest(ctx, &state.Decl{Name: store}, partition, math.MaxInt64, func(key, value []byte) {
		if value == nil {
			delete(keys, string(key))
		} else {
			keys[string(key)] = true
		}
	})
	return len(keys), err
}

// refuseWaiting takes the result of findWaiting.
func refuseWaiting(waiting map[string]int) (faults []error) {
	for _, name := range slices.Sorted(maps.Keys(waiting)) {
		faults = append(faults, &Refusal{Err: ErrMovedOffsets, Subject: fmt.Sprintf("store %q", name),
			Cause: fmt.Sprintf("this build would lose the records or timers that wait there (entries: %d)", waiting[name]),
			Step:  "drain the operator with the previous build first",
			Page:  "docs/changing.md#remove-an-operator-that-buffers"})
	}
	return faults
}

// waitingInTask is findWaiting for a task that opens. In a rolling deploy, the previous build may
// have filled a buffer since this instance started.
func (r *comparison) waitingInTask(
	ctx context.Context, previous []meta.Committed, partition int32,
) (map[string]int, error) {
	own := make(map[uint32]bool)
	for _, d := range r.graph.Stores() {
		own[meta.NameHash(d.Full())] = true
	}
	for _, o := range r.graph.Outputs() {
		own[meta.NameHash(o.Full(""))] = true
	}
	// A removed repartition topic counts too, because the buffer may be behind it.
	isRemoved := func(p meta.Part) bool { return !own[p.Name] && p.Left < 0 }
	hasRemoved := func(c meta.Committed) bool { return slices.ContainsFunc(c.Meta.Parts, isRemoved) }
	if r.allow || !slices.ContainsFunc(previous, hasRemoved) { // the usual task sends no request for this
		return nil, nil
	}
	all, err := r.past.All(ctx)
	if err != nil {
		return nil, err
	}
	r.formats = formatsIn(all)
	lost, err := r.lost(ctx)
	if err != nil {
		return nil, err
	}
	return r.findWaiting(ctx, lost, partition)
}
