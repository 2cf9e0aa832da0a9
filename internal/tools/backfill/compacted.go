package backfill

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
)

var whileLeadersMove = retry.Policy{Pause: 100 * time.Millisecond, MaxPause: 2 * time.Second, Within: time.Minute}

// compactable is an input whose compaction makes the past events of some outputs wrong. Its last
// records give the right rows, so recompute.Reach has no limit for them, but the updates on the way
// to these rows differ. See TestPastEventsOfACompactedTableNeedTheFlag.
type compactable struct {
	cause   *recompute.Cause
	outputs []*output
	checked map[int32]int64 // by partition: no record is missing before this offset
	isFound bool
}

// usesOtherRows reports whether the result for an update of a table depends on the old row, or on
// how far other rows have got. Filters and maps only have fewer results after compaction.
func usesOtherRows(n *graph.Node) bool {
	combinesRows := sendsUpdates(n) && n.Order != graph.AnyOrder && !n.ReplacesRows
	return n.ShowsChanges || combinesRows
}

// sourcesOfUpdates returns the nodes whose records reach some sinks through such a node. It stops
// where each record counts, because recompute.Reach follows compaction from there.
func (s *scope) sourcesOfUpdates(sinks []*graph.Node) []*graph.Node {
	stops := func(n *graph.Node) bool { return recompute.TakesEvents(n) || n.IsProcessor }
	return s.records.Upstream(stops, filter(s.records.Upstream(stops, sinks...), usesOtherRows)...)
}

// compactables returns those of a plan. It sends no request.
func (p *Plan) compactables() (all []*compactable) {
	for _, n := range p.scope.upstream {
		in := p.scope.Input[n]
		if in == nil || in.IsInternal() || !p.job.Settings(in.Name).MayCompact() {
			continue
		}
		outputs := filter(p.outputs, func(out *output) bool {
			return out.HasEvents && slices.Contains(p.scope.sourcesOfUpdates(out.sinks), n)
		})
		if len(outputs) > 0 {
			cause := &recompute.Cause{Kind: recompute.Compaction, Topic: in.Name, Node: n, Since: -1,
				Why: "compaction may have removed records of " + in.Name}
			all = append(all, &compactable{cause: cause, outputs: outputs, checked: make(map[int32]int64)})
		}
	}
	return all
}

// spoils reports whether an output is known to get wrong events.
func (c *compactable) spoils(out *output) bool { return c.isFound && slices.Contains(c.outputs, out) }

// check finds out whether records are missing before a position. The run must have read them first,
// or compaction could come in between. It may read them again, so it does not belong in the pause.
func (c *compactable) check(ctx context.Context, p *Plan, at recompute.Position, span recompute.Span) error {
	topic := c.cause.Topic
	missing := p.reach.MissingOf(topic)
	if c.isFound || !missing.MayBeThinned {
		return nil
	}
	if missing.IsCut && p.job.Settings(topic).OnlyCompacts() {
		c.isFound = true
		return nil
	}
	// The run has seen a gap, but markers and aborted records leave gaps too.
	for n := range p.c.Topics.Count(topic) {
		partition := local.Partition{Topic: topic, Number: n}
		r := changelog.Range{Topic: topic, Partition: n, From: max(span.Ranges[partition].From, c.checked[n]),
			End: at[partition].Next}
		if r.From >= r.End {
			continue
		}
		var was bool
		err := whileLeadersMove.Do(ctx, func() (err error) {
			was, err = p.c.WasCompacted(ctx, r)
			return err
		})
		if err != nil {
			return fmt.Errorf("check whether compaction has removed records of %s: %w; run the command again", partition, err)
		}
		if was {
			c.isFound = true
			return nil
		}
		c.checked[n] = r.End
	}
	return nil
}
