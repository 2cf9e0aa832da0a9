package retention

import (
	"context"
	"fmt"

	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/state"
)

// Truncation describes a partition of a changelog whose first records were deleted, although the
// entries of its store do not expire. Neither kolk nor Kafka's compaction moves the beginning of
// such a log. The zero value stands for any other changelog.
type Truncation struct {
	Start int64      // the first offset
	Clock meta.Clock // under which a task commits Start
	// Refusal is nil if the store was new after the deletion, or a user has accepted the loss.
	Refusal error
}

// FindTruncation judges a partition of a store's changelog by its first offset.
func FindTruncation(ctx context.Context, offsets upgrade.Offsets, d *state.Decl, partition int32,
	start int64) (Truncation, error) {
	if start <= 0 || d.Source != "" || Expires(d) {
		return Truncation{}, nil
	}
	x := Truncation{Start: start, Clock: meta.StartClock(d.Full(), offsets.Log(d))}
	all, err := offsets.Group(ctx) // also of former inputs, which may have fed the store
	if err != nil {
		return x, err
	}
	hasState := false
	for _, o := range all {
		if o.Partition != partition {
			continue
		}
		if o.Meta.Clocks[x.Clock] >= start {
			return x, nil
		}
		// Kafka Streams lists no stores.
		hasState = hasState || o.Meta.Foreign || o.Meta.Part(meta.NameHash(d.Full())) != nil
	}
	if hasState {
		x.Refusal = &upgrade.Refusal{Err: upgrade.ErrIncompatible, Subject: upgrade.StoreSubject(d),
			Cause: fmt.Sprintf("partition %d of the changelog has lost its records before offset %d, so StateDir "+
				"may have the last copy of the state", partition, start),
			Step: "restore a savepoint",
			Page: "docs/recovery.md#a-deleted-changelog"}
	}
	return x, nil
}
