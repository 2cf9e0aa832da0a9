package batch

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/notice"
)

// findWrong returns the notices of wrong results that this process has had. From the offsets, it
// adds those of the other processes that have shared the job.
func (j *job) findWrong(ctx context.Context, began time.Time) ([]notice.Notice, error) {
	status := host.Of(j.app).Snapshot()
	all := status.WrongResults()
	var offsets cluster.GroupOffsets
	err := j.cluster.Retry(ctx, "offsets", func() (err error) {
		offsets, err = j.cluster.Committed(ctx, false)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("the input is processed, but the look for wrong results has failed: %w", err)
	}
	for _, o := range offsets {
		for _, kind := range slices.Sorted(maps.Keys(o.Meta.Wrong)) {
			at := o.Meta.Wrong[kind]
			n := report.FormerNotice(fmt.Sprintf("with input %s/%d", o.Topic, o.Partition), kind, at)
			// A task that this process had opened at the start would have inherited the same.
			isRecent := began.Sub(time.UnixMilli(at)) < notice.Life
			if isRecent && !slices.ContainsFunc(all, n.IsOfSameKind) {
				all = append(all, n)
			}
		}
	}
	return all, nil
}
