package replace

import (
	"context"
	"slices"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/tools/reset"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// The restore of a recomputed savepoint finishes `backfill --all`. The application goes on where it
// was paused, and sends nothing again. So it leaves no trace of a reset or a restore.

// CheckRepair refuses, before a savepoint is recomputed, what would stop its restore: a topic whose
// owner is not known, or a missing ACL. A dry run needs only the ACLs to read.
func CheckRepair(ctx context.Context, c *admin.Client, isDryRun bool) error {
	old, err := reset.PrepareForRestore(ctx, c, reset.Options{IsRepair: true}, true)
	if err != nil || isDryRun {
		return err
	}
	if err := old.CheckACLs(ctx, fillNeeds(fillsOfRepair(c))); err != nil {
		return err
	}
	var topics []string
	for _, f := range fillsOfRepair(c) {
		topics = append(topics, f.Topic)
	}
	return mayCreate(ctx, c, topics)
}

// fillsOfRepair assumes that each changelog and repartition topic gets records.
func fillsOfRepair(c *admin.Client) (fills []*savepoint.Fill) {
	for _, d := range c.Resolved().Stores() {
		if d.Source == "" {
			fills = append(fills, &savepoint.Fill{Topic: graph.LogTopic(c.Application, d), Decl: d, Records: 1})
		}
	}
	for _, in := range c.Resolved().Inputs() {
		if in.IsInternal() {
			fills = append(fills, &savepoint.Fill{Topic: in.Full(c.Application), Input: new(savepoint.Position), Records: 1})
		}
	}
	return fills
}

// checkUnmoved refuses a repair whose outputs no longer fit its savepoint.
func checkUnmoved(ctx context.Context, p *savepoint.Plan) error {
	offsets, err := p.Client.Committed(ctx, false)
	if err != nil {
		return err
	}
	isLock := func(o cluster.Offset) bool { return o.Meta.Lock() == cluster.ReplaceLock }
	if p.Savepoint.HasMoved(offsets) && !slices.ContainsFunc(offsets, isLock) { // an earlier attempt has passed this
		return savepoint.Refuse("the offsets have moved since `backfill --all` wrote this savepoint, so results would " +
			"be sent twice; unless it was restored already, run that command again")
	}
	pauses := pause.NewClient(p.Client.Cluster)
	defer pauses.Close()
	held, err := pauses.OfOperator(ctx)
	if held != nil && held.Repair != nil && held.Repair.Savepoint != p.Savepoint.ID {
		return savepoint.Refuse("another `backfill --all` has corrected the outputs since; %s", held.Reason)
	}
	return err
}

// endPause ends the pause of `backfill --all`.
func endPause(ctx context.Context, c *admin.Client) error {
	pauses := pause.NewClient(c.Cluster)
	defer pauses.Close()
	return pauses.EndRepair(ctx)
}
