package global

import (
	"fmt"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// Notify passes a row to the table's OnChange hooks, if it has any. A nil value is a delete.
func (g *Table) Notify(key, value []byte) error {
	if g.hook == nil {
		return nil
	}
	call, err := g.decodeForHook(key, value)
	switch {
	case err == nil:
		err = current.Try(call)
	case g.decl.Node.OnError.Kind == graph.Skip && !current.IsOutage(err):
		return nil // an earlier build, with another serde, has stored the row
	}
	if err != nil {
		return fmt.Errorf("OnChange: %w", err)
	}
	return nil
}

func (g *Table) decodeForHook(key, value []byte) (call func(), err error) {
	defer current.Catch(&err)
	return g.hook(key, value)
}
