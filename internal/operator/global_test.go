package operator

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/serde"
)

// A task cannot be opened if its process does not have the global table.
func TestGlobalIsOpen(t *testing.T) {
	if _, err := Global(&engine.Context{}, "palette", serde.String(), serde.String()); err == nil {
		t.Error("a global table that is not open is read")
	}
}
