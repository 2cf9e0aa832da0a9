package batch

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/instance/report"
)

// How long a job waits for a SQL sink that writes nothing.
const (
	forEver = time.Duration(math.MaxInt64)
	// stalledAfter leaves the sink's group time to replace a process that was killed.
	stalledAfter = time.Minute
)

// awaitSinks returns when the SQL sinks of the App have written all results. They stop with it.
// It gives up on a sink that makes no progress for as long as patience.
func (j *job) awaitSinks(ctx context.Context, patience time.Duration) error {
	role, err := j.pauses.Role(ctx)
	if err != nil || !role.IsLive { // then they write nothing
		return err
	}
	for _, sink := range host.Of(j.app).Snapshot().Sinks {
		j.log.Info("waiting for a SQL sink to write the last results", "sink", sink.Name)
		hasCaughtUp := j.awaitSink(ctx, sink, patience)
		if hasCaughtUp {
			continue
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		err = errors.Join(err, fmt.Errorf("SQL sink %q lacks results, and has written nothing for %v; "+
			"check its database, and run the command again", sink.Name, patience))
	}
	return err
}

// awaitSink returns false if ctx or patience ends first. The sink itself reports the cause.
func (j *job) awaitSink(ctx context.Context, sink report.SinkState, patience time.Duration) bool {
	ctx, giveUp := context.WithCancel(ctx)
	defer giveUp()
	stalled := time.AfterFunc(patience, giveUp)
	defer stalled.Stop()
	// The last stable offset could be too low: the markers of the last commit may be on their way.
	ends, err := j.cluster.EndsOf(ctx, cluster.Written, []string{sink.Topic})
	for err != nil && retry.Sleep(ctx, time.Second) {
		ends, err = j.cluster.EndsOf(ctx, cluster.Written, []string{sink.Topic})
	}
	least := int64(math.MaxInt64)
	for retry.Sleep(ctx, 200*time.Millisecond) {
		written, err := j.cluster.FetchCommitted(ctx, sink.Group(j.cluster.Application), false)
		if err != nil {
			continue
		}
		left := offsetsLeft(written, pause.Offsets(ends))
		if left == 0 {
			return true
		}
		if left < least {
			least = left
			stalled.Reset(patience)
		}
	}
	return false
}
