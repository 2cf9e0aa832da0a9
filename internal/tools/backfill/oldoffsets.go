package backfill

import (
	"context"

	"github.com/kolkstreams/kolk/internal/cluster"
)

// checkPositions refuses old offsets. The transaction would commit them again, and the stores that
// it does not replace would count records twice.
func (x *execution) checkPositions(ctx context.Context) error {
	logs, err := x.c.Ranges(ctx, cluster.Written, x.c.ChangelogTopics()...)
	if err != nil {
		return err
	}
	err = x.c.CheckPositions(ctx, x.lease.Offsets, logs...)
	if cluster.IsOldOffsets(err) {
		if ended := x.lease.Check(ctx); ended != nil { // the changes may be new
			return passing{ended}
		}
	}
	return err
}
