package reset

import (
	"context"
	"fmt"

	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/instance/correction"
)

// findCorrections prepares a tombstone for each entry of the journal. The new state will not have
// the corrections, so they must no longer excuse differences.
func (p *Plan) findCorrections(ctx context.Context) error {
	entries, err := control.Read(ctx, p.c.Cluster, correction.JournalPrefix)
	p.Corrections, p.tombstones = len(entries), make(map[string][]byte)
	for key := range entries {
		p.tombstones[key] = nil
	}
	return err
}

func (p *Plan) clearJournal(ctx context.Context) error {
	t := control.Table(p.c.Cluster)
	if _, err := t.Write(ctx, p.tombstones); err != nil {
		return fmt.Errorf("clear the journal of corrections in %s: %w", t.Name, err)
	}
	return nil
}
