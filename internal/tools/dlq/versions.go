package dlq

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// versionWarnings returns a warning for each other version of a dual run whose group is visible.
// Versions fail at different records, and share their inputs, but no repartition topic.
func versionWarnings(ctx context.Context, c *admin.Client) (all []string) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	groups, _ := c.Admin.ListGroups(ctx) // the brokers that answer
	prefix := graph.DualName(c.Application, "")
	for _, g := range groups.Groups() {
		label, isDual := strings.CutPrefix(g, prefix)
		if g != c.Application && graph.DualName(g, "") == prefix && !(isDual && strings.Contains(label, "-")) {
			offsets, err := c.FetchCommitted(ctx, g, false)
			if err == nil && groups[g].State == "Empty" {
				if hasState, err := c.HasState(ctx, offsets); err == nil && !hasState { // it was reset
					continue
				}
			}
			all = append(all, fmt.Sprintf("version %s may count it twice, or miss it", g))
		}
	}
	return all
}
