//go:build scenarios

package verbs_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/topology"
)

// releasedTogether delays each record by five seconds, and then sends all records to one task.
func releasedTogether(b *topology.Builder, before declaration) migrateStream {
	apptest.Strict(b)
	return before(b).InOrder("held", 5*time.Second).SelectKey(func(_, _ string) string { return "all" }).
		Repartition("together")
}

// releaseByNudge lets a nudge release the value 1 in one task. Later, a record releases the value 2
// in the other. A replay nudges last.
func (w heldShop) releaseByNudge(declare declaration) binary {
	a, b := judgedApart()
	r := w.run("shop", declare)
	w.send(w.record("in", 1, a, "1"), w.record("in", 10, b, "2"))
	w.Wait(40 * time.Second)
	w.send(w.record("in", 16, b, "4"))
	w.Wait(40 * time.Second)
	w.OK(r.Stop())
	return migrateBinary(w.World, "shop", declare)
}

var releasingTasks = map[string]declaration{
	"at the source":  judgedIn,
	"behind a topic": func(b *topology.Builder) migrateStream { return judgedIn(b).Repartition("again") },
}

func TestReconcileAllowsForTheOrderInWhichTasksReleaseRecords(t *testing.T) {
	for where, before := range releasingTasks {
		t.Run(where, func(t *testing.T) {
			heldWorld(t, map[string]int32{"in": 2, "out": 1}, func(w heldShop) {
				shop := w.releaseByNudge(func(b *topology.Builder) migrateStream {
					return migrateConcat(releasedTogether(b, before))
				})
				shop.exits(verbs.CannotTell, "reconcile").says("is not promised")
			})
		})
	}
}

func TestReleasedRecordsDoNotExcuseAWrongSum(t *testing.T) {
	for where, before := range releasingTasks {
		t.Run(where, func(t *testing.T) {
			heldWorld(t, map[string]int32{"in": 2, "out": 1}, func(w heldShop) {
				adding := func(more int) declaration {
					add := func(x, y string) string { return fmt.Sprint(judgedScore(x) + judgedScore(y) + more) }
					return func(b *topology.Builder) migrateStream {
						return releasedTogether(b, before).GroupByKey(topology.AnyOrder()).Reduce("sums", migrateBound, add).Stream()
					}
				}
				w.releaseByNudge(adding(0)).ok("reconcile", "--store=sums").says("store sums equal 1")
				migrateBinary(w.World, "shop", adding(1)).
					exits(verbs.Negative, "reconcile", "--store=sums", "-o", "json").finds("store sums all different")
			})
		})
	}
}

func TestReleasedRecordsDoNotExcuseWrongWindows(t *testing.T) {
	for where, before := range releasingTasks {
		t.Run(where, func(t *testing.T) {
			heldWorld(t, map[string]int32{"in": 2, "out": 1}, func(w heldShop) {
				times := func(factor int64) declaration {
					return func(b *topology.Builder) migrateStream {
						apptest.Strict(b)
						return w.heldMinutes(before(b).InOrder("held", 5*time.Second), factor)
					}
				}
				a, b := judgedApart()
				w.processes(times(1), w.record("in", 1, a, "x"), w.record("in", 2, b, "x"), w.record("in", 3, b, "x"),
					w.record("in", 61, a, "x"), w.record("in", 62, a, "x"), w.record("in", 63, b, "x"),
					w.record("in", 200, a, "x"), w.record("in", 201, b, "x"), w.record("in", 360, a, "x"),
					w.record("in", 361, b, "x")).ok("reconcile")
				migrateBinary(w.World, "shop", times(2)).exits(verbs.Negative, "reconcile", "-o", "json").
					finds("topic out 0 different", "topic out 1 different", "topic out 3 different")
			})
		})
	}
}
