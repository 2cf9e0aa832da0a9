package input_test

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/order"
)

// Without its place, a late record in a savepoint would count after the restore.
func TestTrimStampKeepsOnlyALatePlace(t *testing.T) {
	for flags, want := range map[order.Flags]int{order.Inexact: 1, order.Inexact | order.Lagging: 2} {
		stamp := order.Stamp{Place: order.Place{Time: 7}, Flags: flags}
		r := input.Record{Headers: []input.Header{{Key: "trace"}, {Key: order.Header, Value: stamp.Append(nil)}}}
		if got := r.TrimStamp(); got != flags || len(r.Headers) != want {
			t.Errorf("flags %b: got %b and %d headers, want %d", flags, got, len(r.Headers), want)
		}
	}
}
