//go:build scenarios

package verbs_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/debezium"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

func awaitedNames(b *topology.Builder, topic string) migrateStream {
	type row struct{ Name string }
	return debezium.Rows(b, debezium.JSON[string, row](topic)).
		MapValues(func(r *row) string { return r.Name }).WithValue(serde.String())
}

func awaitedJoin(b *topology.Builder, rows migrateStream) migrateStream {
	table := rows.LookUpAsync("ask", topology.Calls{AtOnce: 100, Timeout: time.Minute},
		func(ctx context.Context, _, name string) (string, error) {
			select {
			case <-time.After(3 * time.Second):
			case <-ctx.Done():
			}
			return name, ctx.Err()
		}).WithValue(serde.String()).ToTable("names", migrateBound)
	return b.Stream(migrateTopic("in")).JoinTable(table, func(_, name string) string { return name })
}

func (w heldShop) joinsWhileRowsCome(joined declaration) {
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
}

// Rows keep coming, so their offsets are past the ends that the stream waits for, and some call is
// always under way.
func TestStreamWaitsForTheCallsOfEarlierRowsOnly(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "rows": 1, "out": 1}, func(w heldShop) {
		w.joinsWhileRowsCome(func(b *topology.Builder) migrateStream { return awaitedJoin(b, awaitedNames(b, "rows")) })
	})
}

// One input is quiet, and some call for the other is always under way. A timer's call has no record.
func TestStreamWaitsForEarlierCallsOnlyBesideAQuietInput(t *testing.T) {
	for name, byTimer := range map[string]bool{"calls for records": false, "calls for timers": true} {
		t.Run(name, func(t *testing.T) {
			joined := func(b *topology.Builder) migrateStream {
				rows := awaitedNames(b, "rows").Merge(awaitedNames(b, "quiet"))
				if byTimer {
					p := alarm{clock: processor.StreamTime, delays: make(map[string]time.Duration)}
					for i := range 40 {
						p.delays[fmt.Sprint(i)] = 0
					}
					rows = p.behind(rows).WithKey(serde.String()).WithValue(serde.String())
				}
				return awaitedJoin(b, rows)
			}
			heldWorld(t, map[string]int32{"in": 1, "rows": 1, "quiet": 1, "out": 1}, func(w heldShop) {
				w.send(w.record("quiet", 0, `{"id":"other"}`, `{"op":"c","after":{"name":"x"}}`))
				w.joinsWhileRowsCome(joined)
			})
		})
	}
}
