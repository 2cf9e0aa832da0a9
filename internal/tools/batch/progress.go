package batch

import (
	"context"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/instance/report"
)

const reportEvery = 5 * time.Second

// reportProgress logs how far all instances have come, until ctx ends.
func (j *job) reportProgress(ctx context.Context) {
	for retry.Sleep(ctx, reportEvery) {
		all, _ := j.pauses.OfHolder(pause.UntilEnd)
		p := (&pause.Order{Pauses: all}).Ending()
		committed, err := j.pauses.Committed(ctx, false)
		if p == nil || err != nil { // the instance reports an outage
			continue
		}
		fields := []any{"offsets_left", offsetsLeft(committed, p.Others)}
		if goal := p.End.Round.Goal; goal >= 0 {
			fields = append(fields, "advancing_to", time.UnixMilli(goal).UTC())
		}
		if p.Waits != "" {
			fields = append(fields, "waits", p.Waits)
		}
		j.log.Info("progress to the end of the input", fields...)
	}
}

func offsetsLeft(committed cluster.GroupOffsets, ends pause.Offsets) (n int64) {
	for topic, partitions := range ends {
		for partition, end := range partitions {
			n += max(0, end-max(0, committed.At(topic, partition).Next))
		}
	}
	return n
}

// awaitSinks returns when the SQL sinks of the App have written all results. They stop with it.
func (j *job) awaitSinks(ctx context.Context) error {
	role, err := j.pauses.Role(ctx)
	if err != nil || !role.IsLive { // then they write nothing
		return err
	}
	for _, sink := range host.Of(j.app).Snapshot().Sinks {
		j.log.Info("waiting for a SQL sink to write the last results", "sink", sink.Name)
		if !j.awaitSink(ctx, sink) {
			return ctx.Err()
		}
	}
	return nil
}

// awaitSink returns false if ctx ends first. The sink itself reports why it cannot go on.
func (j *job) awaitSink(ctx context.Context, sink report.SinkState) bool {
	// The last stable offset could be too low: the markers of the last commit may be on their way.
	ends, err := j.cluster.EndsOf(ctx, cluster.Written, []string{sink.Topic})
	for err != nil && retry.Sleep(ctx, time.Second) {
		ends, err = j.cluster.EndsOf(ctx, cluster.Written, []string{sink.Topic})
	}
	for retry.Sleep(ctx, 200*time.Millisecond) {
		written, err := j.cluster.FetchCommitted(ctx, sink.Group(j.cluster.Application), false)
		if err == nil && offsetsLeft(written, pause.Offsets(ends)) == 0 {
			return true
		}
	}
	return false
}
