package plan

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/repair"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
)

// describeRepairs returns Plan.Repairs. No start depends on it, so a denied request is no error.
func (p *planner) describeRepairs(ctx context.Context) string {
	g := p.c.Resolved()
	if len(g.Stores()) == 0 || p.c.TopicFaults != nil {
		return ""
	}
	settings, _ := cluster.ReadSettings(ctx, p.c.Client, recompute.UserInputs(g)...)
	h := recompute.HorizonOf(g, settings)
	var line string
	switch {
	case len(h.Unknown) > 0 && h.Ms == engine.Never:
		return "the brokers do not tell how much history they keep of " + strings.Join(h.Unknown, ", ") + "."
	case h.Ms == engine.Never:
		line = "the inputs keep their history for any time"
	case h.Ms == 0 && h.Setting != "retention.ms":
		line = fmt.Sprintf("compaction of %s can remove history at any time, even since a savepoint; set its %s",
			h.Topic, h.Setting)
	default:
		line = fmt.Sprintf("the inputs keep %s of history (%s of %s); older windows, and totals, need a savepoint "+
			"from within that time", daysText(h.Ms), h.Setting, h.Topic)
	}
	if len(h.SizeLimited) > 0 {
		line += "; retention.bytes can shorten that for " + strings.Join(h.SizeLimited, ", ")
	}
	if len(h.Unknown) > 0 {
		line += "; the settings of " + strings.Join(h.Unknown, ", ") + " are not known"
	}
	return line + "." + describeBackfills(g)
}

// describeBackfills names the stores for which a backfill does less than the history allows.
func describeBackfills(g *graph.Graph) (line string) {
	var refused, afterProcessor []string
	for _, d := range g.Stores() {
		scope := repair.NewScope(g, d.Name)
		nodes := scope.OperatorOf(d.Name)
		// The other stores only copy a topic, or hold records for a while.
		hasResults := slices.ContainsFunc(nodes, func(n *graph.Node) bool {
			return n.IsProcessor || n.Sends == graph.Updates && !n.NeedsWholeTopic
		})
		switch {
		case !hasResults || d.Layout.IsInternal || d.Derived:
		case scope.Obstacle() != "":
			refused = append(refused, d.Name)
		case slices.ContainsFunc(scope.Flow.Upstream(nil, nodes...), func(n *graph.Node) bool { return n.IsProcessor }):
			afterProcessor = append(afterProcessor, d.Name)
		}
	}
	if len(afterProcessor) > 0 {
		line += " Downstream of a processor, any removed record makes all windows need a savepoint: " +
			strings.Join(afterProcessor, ", ") + "."
	}
	if len(refused) > 0 {
		line += " A backfill cannot replace " + strings.Join(refused, ", ") + "; once input is removed, only a restore " +
			"of a savepoint with --replace can."
	}
	return line
}

func daysText(ms int64) string {
	if day := (24 * time.Hour).Milliseconds(); ms > day && ms%day == 0 {
		return fmt.Sprintf("%d days", ms/day)
	}
	return durationText(ms)
}
