package plan

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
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
	return line + "."
}

func daysText(ms int64) string {
	if day := (24 * time.Hour).Milliseconds(); ms > day && ms%day == 0 {
		return fmt.Sprintf("%d days", ms/day)
	}
	return durationText(ms)
}
