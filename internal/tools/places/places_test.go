//go:build scenarios

package places_test

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/tools/places"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

func TestTombstoneHasAnotherClockOnlyUnderAFunction(t *testing.T) {
	rows := topology.NewTopic("rows", serde.String(), serde.String())
	for name, c := range map[string]struct {
		rows          topology.Topic[string, string]
		hasOtherClock bool
	}{
		"untimed":          {rows, false},
		"TimedByTimestamp": {rows.TimedByTimestamp(), false},
		"TimedBy":          {rows.TimedBy(func(_, _ string) time.Time { return time.UnixMilli(1) }), true},
	} {
		b := topology.New()
		b.Table("rows", c.rows, store.TTL(time.Hour)).Store()
		top, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		g := graph.GraphOf(top)
		in := g.Subs[0].Inputs[0].Source()
		tombstone := changelog.Record{Key: []byte("k"), Timestamp: 5000}
		got, err := places.TimesOf(text.New(t.Context(), g, "app"), "rows", in, tombstone)
		if want := (order.Times{Timestamp: 5000, At: 5000, HasOtherClock: c.hasOtherClock}); got != want || err != nil {
			t.Errorf("%s: got %+v and %v, want %+v", name, got, err, want)
		}
	}
}
