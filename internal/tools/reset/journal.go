package reset

import (
	"context"
	"fmt"

	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/instance/pause"
)

// readJournal prepares tombstones for the entries that the reset undoes, so that they no longer
// excuse differences. Erasures stay: later restores and backfills must still repeat them. Only a
// shadow forgets them, or its next dual run would seem to have them.
func (p *Plan) readJournal(ctx context.Context, role pause.Role) ([]correction.Entry, error) {
	journal, err := correction.Journal(ctx, p.c.Cluster)
	isShadow := !role.IsLive && role.Heir == ""
	p.tombstones = make(map[string][]byte)
	for _, e := range journal {
		if e.Op != correction.Erase {
			p.Corrections++
		}
		if e.Op != correction.Erase || isShadow {
			p.tombstones[correction.JournalPrefix+e.ID] = nil
		}
	}
	return journal, err
}

func (p *Plan) clearJournal(ctx context.Context) error {
	t := control.Table(p.c.Cluster)
	if _, err := t.Write(ctx, p.tombstones); err != nil {
		return fmt.Errorf("clear the journal of corrections in %s: %w", t.Name, err)
	}
	return nil
}
