package dlq

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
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

// readReplayers returns the other versions of a dual run by the origins and by the IDs of the
// letters that they have replayed. It goes by their ledgers, which outlive their groups.
func readReplayers(ctx context.Context, c *admin.Client) (map[string]string, error) {
	if !graph.IsDual(c.Application) {
		return nil, nil
	}
	topics, err := c.Admin.ListTopics(ctx)
	if err != nil {
		return nil, err
	}
	replayers := make(map[string]string)
	for _, topic := range topics.Names() {
		app, isLedger := strings.CutSuffix(topic, cluster.LedgerSuffix)
		if !isLedger || app == c.Application || graph.DualName(app, "") != graph.DualName(c.Application, "") {
			continue
		}
		entries, err := c.Ledger(app).Range(ctx, cluster.Stable)
		if err != nil {
			return nil, err
		}
		g, err := readLedger(ctx, c, entries, math.MaxInt64)
		if err != nil {
			return nil, err
		}
		for _, m := range g.settled {
			if !m.IsDismissed {
				replayers[string(m.origin[:])], replayers[m.at.id()] = app, app
			}
		}
	}
	return replayers, nil
}

// warnOfReplayers reports whether another version may have replayed the record of a letter. It
// has failed in this one, as the original or as that copy, but they share the outputs.
func (s *scanner) warnOfReplayers(l *Letter) bool {
	replayers, err := s.replayers()
	if err != nil {
		l.warn("it is not known whether another version has replayed it: %v", err)
		return true
	}
	if len(replayers) == 0 {
		return false
	}
	origin := l.origin()
	app := cmp.Or(replayers[string(origin[:])], replayers[l.ReplayOf])
	if app != "" {
		l.warn("version %s has replayed it, so the outputs may get its results twice", app)
	}
	return app != ""
}
