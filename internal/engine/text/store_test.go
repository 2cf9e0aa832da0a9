//go:build scenarios

package text

import (
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
)

// The index would take a loaded slot for free, and give it to the next record.
func TestSlotsOfARankingCannotBeLoaded(t *testing.T) {
	d := &state.Decl{Name: "top", Layout: state.Layout{Form: state.ByKey, Key: serde.String(), Value: serde.String()}}
	row := Row{Key: []byte(`"k"`), Value: []byte(`"v"`)}
	if _, value, _, err := newStore(t.Context(), d, serde.Target{}).Record(row); err != nil || string(value) != "v" {
		t.Fatalf("without an index: %q, %v", value, err)
	}
	d.IsIndexed = true
	_, _, _, err := newStore(t.Context(), d, serde.Target{}).Record(row)
	if err == nil || !strings.Contains(err.Error(), "only its operator") {
		t.Errorf("with an index: %v", err)
	}
}
