//go:build scenarios

package verbs_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// The application commits after each record, so each value has had a group. The recomputation sends
// only the last one.
func TestEmptiedGroupIsNoDifference(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
		groups := func(factor int64) declaration {
			return func(b *topology.Builder) migrateStream {
				return b.Table("rows", migrateTopic("in"), migrateBound).OnCommit().
					GroupBy(func(k, v string) (string, string) { return v, k }).Count("groups", migrateBound).
					MapValues(func(n int64) string { return fmt.Sprint(n * factor) }).Stream()
			}
		}
		w.processes(groups(1), w.record("in", 1, "k", "old"), w.record("in", 2, "k", "new")).
			exits(verbs.CannotTell, "reconcile", "-o", "json").finds("store groups old unknown", "topic out old unknown")
		migrateBinary(w.World, "shop", groups(2)).exits(verbs.Negative, "reconcile", "--topic=out", "-o", "json").
			finds("topic out new different", "topic out old unknown")
	})
}

func TestEmptiedGroupExplainsOnlyACountOfZero(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
		without := func(key string) declaration {
			return func(b *topology.Builder) migrateStream {
				rows := b.Table("rows", migrateTopic("in"), migrateBound)
				rows.Filter(func(k, _ string) bool { return k != key }).OnCommit().
					GroupBy(func(k, v string) (string, string) { return v, k }).Count("groups", migrateBound)
				return rows.Stream()
			}
		}
		w.processes(without("l"), w.record("in", 1, "k", "old"), w.record("in", 2, "k", "new"), w.record("in", 3, "l", "lost"))
		migrateBinary(w.World, "shop", without("")).exits(verbs.Negative, "reconcile", "-o", "json").
			finds("store groups lost missing", "store groups old unknown")
	})
}

// Only the old version commits while k is in the group g, so only it sends the count of g again.
func TestCountFromBeforeTheStartMayBeSentAgain(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1, "counts": 1}, func(w heldShop) {
		groups := func(b *topology.Builder) migrateStream {
			rows := b.Table("rows", migrateTopic("in"), migrateBound)
			rows.OnCommit().GroupBy(func(k, v string) (string, string) { return v, k }).Count("groups", migrateBound).
				Stream().To(topology.NewTopic("counts", serde.String(), serde.Int64()))
			return rows.Stream()
		}
		shop := w.processes(groups, w.record("in", 1, "stays", "g"), w.record("in", 2, "k", "a"))
		dir := shop.savepoint()
		shop.ok("dualrun", "start", "v2", "--savepoint", dir, "--execute")
		w.processes(groups, w.record("in", 3, "k", "g"), w.record("in", 4, "k", "b"))
		shop.exits(verbs.CannotTell, "reconcile", "--start", dir, "-o", "json").finds("topic counts g unknown")
		w.run("shop", groups)
		w.run(dualrunName, groups)
		shop.exits(verbs.CannotTell, append(judgedCompare, "-o", "json")...).finds("counts g unknown")
	})
}

// The application has had the record of "more" last, although its time is earlier.
func TestOrderOfTheInputsOfAComputedTableIsNoDifference(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "more": 1, "out": 1}, func(w heldShop) {
		w.processes(func(b *topology.Builder) migrateStream {
			in := judgedIn(b)
			return in.JoinTable(in.Merge(b.Stream(migrateTopic("more"))).GroupByKey().Reduce("rows", migrateBound, migrateJoin),
				migrateJoin)
		}, w.record("in", 2, "k", "x"), w.record("more", 1, "k", "y")).
			exits(verbs.CannotTell, "reconcile", "--store=rows").says("is not promised")
	})
}

func TestUpdatesThroughSinglePartitionsHaveOneOrder(t *testing.T) {
	for partitions, code := range map[int32]int{1: verbs.Negative, 2: verbs.CannotTell} {
		t.Run(fmt.Sprint(partitions), func(t *testing.T) {
			heldWorld(t, map[string]int32{"in": partitions, "out": 1}, func(w heldShop) {
				updates := func(mark string) declaration {
					return func(b *topology.Builder) migrateStream {
						return judgedTogether(b, migrateJoin).Map(func(_, v string) (string, string) { return "k", v + mark })
					}
				}
				w.processes(updates(""), w.record("in", 1, "a", "x"), w.record("in", 2, "a", "y")).ok("reconcile")
				migrateBinary(w.World, "shop", updates("!")).exits(code, "reconcile")
			})
		})
	}
}

// The second record is 10 s behind the first.
func TestLateRecordCostsNoVerdict(t *testing.T) {
	for name, buffer := range map[string]func(migrateStream, time.Duration) migrateStream{
		"InOrder": func(s migrateStream, grace time.Duration) migrateStream { return s.InOrder("order", grace) },
		"CountDistinct": func(s migrateStream, grace time.Duration) migrateStream {
			return s.GroupByKey().Windowed(window.Tumbling(time.Second).Grace(grace)).
				CountDistinct("values", func(v string) string { return v }).Final().
				ByKey(func(_ window.Key[string], n int64) string { return fmt.Sprint("n", n) })
		},
		"Join": func(s migrateStream, grace time.Duration) migrateStream {
			return s.Join("pairs", s, window.Within(time.Second).Grace(grace), migrateJoin)
		},
	} {
		for _, grace := range []time.Duration{10 * time.Second, 9 * time.Second} {
			t.Run(fmt.Sprint(name, " ", grace), func(t *testing.T) {
				heldWorld(t, map[string]int32{"in": 2, "out": 1}, func(w heldShop) {
					version := func(change func(string) string) declaration {
						return func(b *topology.Builder) migrateStream {
							return buffer(inOrder(judgedIn)(b).Repartition("again"), grace).MapValues(change)
						}
					}
					w.processes(version(strings.ToLower), w.record("in", 20, "a", "x"), w.record("in", 10, "a", "y"),
						w.record("in", 100, "a", "z"))
					migrateBinary(w.World, "shop", version(strings.ToUpper)).exits(verbs.Negative, "reconcile")
				})
			})
		}
	}
}

// The last record waits, so the clock of the windows is behind the time of their task.
func TestReconcileDecidesBehindAClockThatIsBehindItsTask(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
		minutes := func(change func(string) string) declaration {
			return func(b *topology.Builder) migrateStream {
				return inOrder(judgedIn)(b).Repartition("again").InOrder("order", 30*time.Second).MapValues(change).GroupByKey().
					Windowed(window.Tumbling(time.Minute).Grace(0)).Reduce("minutes", migrateJoin).Final().
					ByKey(func(_ window.Key[string], v string) string { return v })
			}
		}
		w.processes(minutes(strings.ToLower), w.record("in", 1, "k", "x"), w.record("in", 70, "k", "x"),
			w.record("in", 110, "k", "x")).ok("reconcile")
		migrateBinary(w.World, "shop", minutes(strings.ToUpper)).exits(verbs.Negative, "reconcile", "--topic=out")
	})
}

// The application has committed after each record, and the recomputation does so only at the end.
func TestRowThatCommitsWriteMayBeFoundOrNot(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
		w.processes(func(b *topology.Builder) migrateStream {
			b.Default(serde.JSON[[]string]())
			in := judgedIn(b)
			lists := topology.Top(in.GroupByKey(), "top", migrateBound, 2, judgedScore).Lists()
			return in.LeftJoinTable(lists, func(_ string, best *[]string) string { return fmt.Sprint(best) })
		}, w.record("in", 1, "k", "1"), w.record("in", 2, "k", "2")).
			exits(verbs.CannotTell, "reconcile", "-o", "json").finds("topic out k unknown").says("moments of commits")
	})
}

// The recomputation merges both updates, so the wait of its row begins only with the second.
func TestCommitsDecideWhenAThrottledRowIsSent(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
		w.processes(func(b *topology.Builder) migrateStream {
			return judgedRows(b).OnCommit().Throttle("slow", 2*time.Second).Stream()
		}, w.record("in", 1, "k", "x"), w.record("in", 3, "k", "y")).
			exits(verbs.CannotTell, "reconcile", "-o", "json").finds("topic out k unknown").says("moments of commits")
	})
}
