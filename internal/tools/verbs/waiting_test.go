//go:build scenarios

package verbs_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

func TestMigrateRecordsThatWaitForTheirRows(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 2, "table": 2, "out": 1}, func(w *apptest.World) {
		declare := func(b *topology.Builder) migrateStream {
			table := b.Table("table", migrateTopic("table"), migrateBound)
			return b.Stream(migrateTopic("in")).JoinTableWithin("early", table, time.Hour, migrateJoin)
		}
		old, grown := migrateBinary(w, "old", declare), migrateBinary(w, "grown", declare)
		migrateSend(w, "in", "a", 2, graph.Partition)
		old.whileRunning(func() { w.Wait(2 * time.Second) })
		old.ok("state", "scan", "early", "--changelog").says(`39`)
		dir := old.savepoint()
		savepointGrow(w, 4, "in", "table")
		migrateSend(w, "table", "b", 4, graph.Partition)
		grown.restore(0, dir)
		migrateGives(w, grown, "ab")
	})
}

func TestMigrateRecordsWhoseCallsAreUnderWay(t *testing.T) {
	t.Parallel()
	for _, isRekeyed := range []bool{false, true} {
		savepointWorld(t, map[string]int32{"in": 2, "out": 1}, func(w *apptest.World) {
			as := func(app string, failure error) binary {
				return migrateBinary(w, app, func(b *topology.Builder) migrateStream {
					s := b.Stream(migrateTopic("in"))
					if isRekeyed {
						s = s.SelectKey(func(k, _ string) string { return "new " + k })
					}
					return migrateConcat(s.LookUpAsync("ask", topology.Calls{AtOnce: migrateKeys, Timeout: time.Second},
						func(_ context.Context, _, v string) (string, error) { return v, failure }))
				})
			}
			old, grown := as("old", &serde.Outage{Err: errors.New("down")}), as("grown", nil)
			migrateSend(w, "in", "a", 2, graph.Partition)
			old.whileRunning(func() { w.Wait(2 * time.Second) })
			dir := old.savepoint()
			savepointGrow(w, 4, "in")
			grown.restore(0, dir)
			migrateGives(w, grown, "a")
			migrateSend(w, "in", "b", 4, graph.Partition)
			migrateGives(w, grown, "ab")
		})
	}
}

func TestReconcileMakesTheCallsOfASavepoint(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 2, "table": 2, "out": 1}, func(w *apptest.World) {
		as := func(suffix string, failure error) binary {
			return migrateBinary(w, "app", func(b *topology.Builder) migrateStream {
				return migrateConcat(b.Stream(migrateTopic("in")).
					LookUpAsync("ask", topology.Calls{AtOnce: migrateKeys, Timeout: time.Second},
						func(_ context.Context, _, v string) (string, error) { return v + suffix, failure }).
					JoinTableWithin("early", b.Table("table", migrateTopic("table"), migrateBound), time.Hour, migrateJoin))
			})
		}
		down, up := as("", &serde.Outage{Err: errors.New("down")}), as("!", nil)
		migrateSend(w, "in", "a", 2, graph.Partition)
		migrateSend(w, "table", "b", 2, graph.Partition)
		down.whileRunning(func() { w.Wait(2 * time.Second) })
		dir := down.savepoint()
		migrateGives(w, up, "a!b")
		up.ok("reconcile").says("store rows equal 40")
		up.ok("reconcile", "--start", dir).says("store rows equal 40")
		as("?", nil).exits(4, "reconcile").says("a?b a!b", `"early" depends on an order`)
	})
}
