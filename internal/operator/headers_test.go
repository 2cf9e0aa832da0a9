//go:build scenarios

package operator

import (
	"slices"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/serde"
)

// A reader goes by the header if there is one. So the header of an old schema must not come with a value
// that was encoded anew.
func TestHeadersOfOldSchemasStayBehind(t *testing.T) {
	all := []engine.Header{{Key: "trace"}, {Key: serde.KeySchemaHeader}, {Key: serde.ValueSchemaHeader}}
	for _, c := range []struct {
		newKey, newValue bool
		want             []string
	}{
		{false, false, []string{"trace", serde.KeySchemaHeader, serde.ValueSchemaHeader}},
		{true, false, []string{"trace", serde.ValueSchemaHeader}},
		{false, true, []string{"trace", serde.KeySchemaHeader}},
		{true, true, []string{"trace"}},
	} {
		var got []string
		for _, h := range headersFor(all, c.newKey, c.newValue, Same{true, true}) {
			got = append(got, h.Key)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("new key %v, new value %v: headers %v, want %v", c.newKey, c.newValue, got, c.want)
		}
	}
	if all[1].Key != serde.KeySchemaHeader || all[2].Key != serde.ValueSchemaHeader {
		t.Errorf("the record's own headers were changed: %v", all)
	}
}
