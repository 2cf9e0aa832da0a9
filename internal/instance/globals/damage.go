package globals

import (
	"fmt"

	"github.com/kolkstreams/kolk/internal/instance/worker"
)

func (t *table) isDamaged() bool { return worker.DamageOf(t.disk) != nil }

// dropDamaged closes a damaged replica. The next open of its store empties it.
func (t *table) dropDamaged() error {
	cause := worker.DamageOf(t.disk)
	t.observer.Opened(nil)
	if t.Table != nil {
		t.Close()
	}
	t.close(false)
	t.disk, t.hasLostRows = nil, false
	return t.g.env.ReportDamage(t.dir.Owner, t.dir.Path, cause.Error())
}

// refill copies the topics of the damaged tables again. The tasks wait meanwhile. The client is
// replaced, because some tables may have missed its last records.
func (g *Tables) refill() error {
	g.client.Close()
	g.client = nil
	for _, t := range g.tables {
		if decl := t.Decl(); t.isDamaged() {
			err := t.dropDamaged()
			if err == nil {
				err = t.open(decl)
			}
			if err != nil {
				return fmt.Errorf("global table %q: %w", decl.Store.Name, err)
			}
		}
	}
	return g.connect()
}
