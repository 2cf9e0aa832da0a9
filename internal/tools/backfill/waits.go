package backfill

import (
	"context"
	"errors"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/tools/places"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// Under ordering, a plain pause leaves the records that wait for a quiet input in their repartition
// topic. If one of them is on its way to a replaced store, the pause goes on until all waits are
// over. A backfill that has no such record does not wait for the others.
//
// The records after the common place of the pause stay in the topics that sort sources, and the
// recomputation leaves them out too.

const (
	// leastPause is the time that a pause needs beside the waits, if the stores are small.
	leastPause = 30 * time.Second
	// longestTransaction is the default of the brokers' transaction.max.timeout.ms.
	longestTransaction = 15 * time.Minute
)

// longestWait is how long records wait in a pause if producers keep to MaxIdle. A slow record may
// come at the end of another one's wait, and then has its own.
func (o Options) longestWait() time.Duration { return 2 * max(o.MaxIdle, 0) }

// longerPause returns a MaxPause that leaves the present one for the work beside the waits.
func (o Options) longerPause() time.Duration {
	return (o.longestWait() + max(o.MaxPause, leastPause)).Round(time.Second)
}

// transactionTimeout leaves the waits out of a long MaxPause, which the brokers would refuse. With
// All, most of the pause is for the savepoint.
func (o Options) transactionTimeout() time.Duration {
	if o.All {
		return min(o.MaxPause, longestTransaction)
	}
	return min(o.MaxPause, max(o.MaxPause-o.longestWait(), longestTransaction))
}

func (x *execution) recordsWait() bool {
	return x.job.Graph.IsOrdered && x.o.MaxIdle > 0 || len(x.job.Graph.CutByTime()) > 0
}

// firstWaitingPlace returns the time of the earliest place that waits in a repartition topic, or
// engine.Never. The recomputation must stop before it: the offsets of its source are committed, but
// a slow row may yet come that goes first.
func (x *execution) firstWaitingPlace(ctx context.Context, at recompute.Position) (int64, error) {
	first := int64(engine.Never)
	if !x.recordsWait() {
		return first, nil
	}
	ranges, err := x.rangesUpstream(ctx)
	if err != nil {
		return 0, err
	}
	for _, r := range ranges {
		c, isKnown := at[local.Partition{Topic: r.Topic, Number: r.Partition}]
		if !isKnown || !x.job.Inputs[r.Topic].IsSorted {
			continue
		}
		place, err := places.FirstInFlight(ctx, x.c.Cluster, r, c)
		if err != nil {
			return 0, err
		}
		first = min(first, place)
	}
	return first, nil
}

// mayHaveWaitingRecords reports whether records are in flight that MaxIdle can hold back. It leaves
// other faults to the checks of replace.
func (x *execution) mayHaveWaitingRecords(ctx context.Context, at recompute.Position) bool {
	if !x.recordsWait() {
		return false
	}
	_, err := x.checkDrained(ctx, at)
	_, isInFlight := errors.AsType[passing](err)
	return isInFlight
}

// awaitRecords prolongs a pause that holds, if that has left records in flight.
func (x *execution) awaitRecords(ctx context.Context) error {
	if x.lease.Unread == 0 {
		return nil
	}
	at, err := x.pausedPosition()
	if err != nil || !x.mayHaveWaitingRecords(ctx, at) {
		return err
	}
	x.o.Note("Waiting for the records in repartition topics; MaxIdle is %v.", x.o.MaxIdle)
	x.hasAwaited = true
	within, cancel := context.WithDeadline(ctx, x.pausedAt.Add(x.o.MaxPause))
	defer cancel()
	return x.lease.AwaitAll(within)
}

// refuseShortPause is for a pause that has not held within MaxPause. It returns nil unless MaxIdle
// explains that.
func (x *execution) refuseShortPause(ctx context.Context) error {
	if x.o.MaxPause >= x.o.longestWait()+leastPause {
		return nil
	}
	if !x.hasAwaited {
		if x.o.MaxPause >= min(leastPause, x.o.longestWait()) { // a plain pause gives up sooner
			return nil
		}
		at, _, err := x.position(ctx)
		if err != nil || !x.mayHaveWaitingRecords(ctx, at) {
			return nil
		}
	}
	return savepoint.Refuse("records have not left their repartition topic within --max-pause %v, and MaxIdle lets "+
		"them wait %v for a quiet input; give --max-pause %v", x.o.MaxPause, x.o.MaxIdle, x.o.longerPause())
}
