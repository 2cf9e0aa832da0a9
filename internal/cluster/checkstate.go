package cluster

import (
	"context"

	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
)

// StateCheck is the result of CheckState.
type StateCheck struct {
	upgrade.Result
	// IsFirst is set if the group has no state: see HasState.
	IsFirst bool
	// Committed has all offsets of the group, also those of former inputs.
	Committed GroupOffsets
}

// CheckState finds state that does not fit the topology, and offsets that do not fit the state.
func (c *Cluster) CheckState(ctx context.Context, allowMoved bool) (out StateCheck, err error) {
	all, err := c.Committed(ctx, false) // another version may have other inputs
	if err != nil {
		return out, err
	}
	for _, o := range all {
		if err := lockError(o.Meta); err != nil {
			return out, err
		}
	}
	offsets, err := c.inputOffsets(ctx, all)
	if err != nil {
		return out, err
	}
	offsets.group = all.ForUpgrade(c.Topics.ID)
	out, err = c.checkState(ctx, offsets, allowMoved)
	isClean := len(out.Faults) == 0 && !out.HasAcceptedGaps()
	if err != nil || isClean {
		hasState, unknown := c.HasState(ctx, all) // a notice must not fail the start
		out.IsFirst = !hasState && unknown == nil
		out.Committed = all
		return out, err
	}
	// The second look waits for open transactions: another instance may have committed for the first
	// time just now.
	offsets, err = c.Offsets(ctx, true)
	if err != nil {
		return StateCheck{Committed: all}, err
	}
	out, err = c.checkState(ctx, offsets, allowMoved)
	out.Committed = all
	return out, err
}

func (c *Cluster) checkState(ctx context.Context, offsets *Offsets, allowMoved bool) (out StateCheck, err error) {
	for tp, at := range offsets.by { // Offsets does not refuse this on a read-only connection
		if err := c.resetError(tp.Topic, at); err != nil {
			return out, err
		}
	}
	found, err := upgrade.Compare(ctx, c.Resolved(), c.Application, c.Topics.Counts(), offsets, allowMoved)
	if err != nil {
		return out, err
	}
	out.Result = *found
	for _, output := range c.Graph.Outputs() {
		isCompacted := c.Topics.NeedsKeys(output.Full(c.Application))
		if isCompacted && output.IfCompacted != nil {
			out.Notices = append(out.Notices, *output.IfCompacted)
		}
	}
	if c.Graph.Strict != nil {
		out.Notices = append(out.Notices, c.shortHistories()...)
	}
	return out, nil
}

// resetError refuses a table that a reset without the topology has set to its end.
func (c *Cluster) resetError(topic string, at meta.Committed) error {
	if at.Meta.IsSetByReset() && at.Next > 0 && c.Graph.IsTable(topic) {
		return &upgrade.Refusal{Err: upgrade.ErrIncompatible,
			Cause: "`reset` has set " + topic + " to its end, so its table would lack its rows",
			Step:  "run `reset` again, without --from " + topic + "=latest",
			Page:  "docs/reset.md#a-topic-that-the-application-writes-and-reads"}
	}
	return nil
}
