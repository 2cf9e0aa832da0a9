package cluster

import (
	"context"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// LedgerSuffix follows the name of an application in that of its Ledger.
const LedgerSuffix = "-replayed-topic"

// Ledger returns the table that says which dead letters of an application were replayed.
func (c *Cluster) Ledger(app string) Table { return c.Table(app+LedgerSuffix, "replayed dead letters") }

// OtherReplayers returns the other versions of a dual run that have a Ledger.
func (c *Cluster) OtherReplayers(ctx context.Context, app string) (all []string, err error) {
	if !graph.IsDual(app) {
		return nil, nil
	}
	topics, err := c.Admin.ListTopics(ctx)
	for _, topic := range topics.Names() {
		owner, isLedger := strings.CutSuffix(topic, LedgerSuffix)
		if isLedger && owner != app && graph.DualName(owner, "") == graph.DualName(app, "") {
			all = append(all, owner)
		}
	}
	return all, err
}
