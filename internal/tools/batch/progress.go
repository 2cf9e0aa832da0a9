package batch

import (
	"context"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/instance/pause"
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
