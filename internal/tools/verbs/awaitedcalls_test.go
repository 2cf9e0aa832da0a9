package verbs_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/debezium"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

// Rows keep coming, so their offsets are past the ends that the stream waits for, and some call is
// always under way.
func TestStreamWaitsForTheCallsOfEarlierRowsOnly(t *testing.T) {
	type row struct{ Name string }
	joined := func(b *topology.Builder) migrateStream {
		table := debezium.Rows(b, debezium.JSON[string, row]("rows")).
			MapValues(func(r *row) string { return r.Name }).WithValue(serde.String()).
			LookUpAsync("ask", topology.Calls{AtOnce: 100, Timeout: time.Minute},
				func(ctx context.Context, _, name string) (string, error) {
					select {
					case <-time.After(3 * time.Second):
					case <-ctx.Done():
					}
					return name, ctx.Err()
				}).WithValue(serde.String()).ToTable("names", migrateBound)
		return b.Stream(migrateTopic("in")).JoinTable(table, func(_, name string) string { return name })
	}
	heldWorld(t, map[string]int32{"in": 1, "rows": 1, "out": 1}, func(w heldShop) {
		w.run("shop", joined)
		for i := range 40 {
			if w.send(w.record("rows", i, fmt.Sprintf(`{"id":"%d"}`, i), `{"op":"c","after":{"name":"x"}}`)); i == 0 {
				w.send(w.record("in", 1, "0", "order"))
			}
			w.Wait(250 * time.Millisecond)
		}
		if got := len(w.Read("out")); got != 1 {
			w.T.Errorf("%d results while rows keep coming, want 1", got)
		}
	})
}
