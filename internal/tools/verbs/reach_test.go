//go:build scenarios

package verbs_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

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

func TestOnlyRecordsOnTheirWayToARankingPutItsRanksInDoubt(t *testing.T) {
	for busy, code := range map[string]int{"in": verbs.CannotTell, "more": verbs.Negative} {
		t.Run(busy, func(t *testing.T) {
			heldWorld(t, map[string]int32{"in": 2, "more": 1, "out": 1}, func(w heldShop) {
				marked := func(mark string) declaration {
					return func(b *topology.Builder) migrateStream {
						rows := b.Table("rows", migrateTopic("in"), migrateBound).
							GroupBy(func(k, v string) (string, string) { return k, v + mark })
						topology.TableTop(rows, "top", migrateBound, 2, judgedScore).Slots().Store()
						return b.Stream(migrateTopic("more"))
					}
				}
				w.run("shop", marked(""))
				w.send(w.record("in", 1, "quiet", "1"))
				w.Wait(3 * time.Second)
				wrong := migrateBinary(w.World, "shop", marked("0"))
				defer reconcileLoad(w.World, &wrong, func(i int) []*kgo.Record {
					return []*kgo.Record{w.record(busy, 2+i, "busy", fmt.Sprint(i))}
				})()
				if o := wrong.exits(code, "reconcile", "--store=top").says("quiet"); busy == "in" {
					o.says("may have written other ranks")
				}
			})
		})
	}
}

// The application has had the record of "more" last, although its time is earlier.
func TestOtherOrdersMoveTheInputsOfAComputedTable(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "more": 1, "out": 1}, func(w heldShop) {
		w.processes(func(b *topology.Builder) migrateStream {
			in := judgedIn(b)
			return in.JoinTable(in.Merge(b.Stream(migrateTopic("more"))).GroupByKey().Reduce("rows", migrateBound, migrateJoin),
				migrateJoin)
		}, w.record("in", 2, "k", "x"), w.record("more", 1, "k", "y")).
			exits(verbs.CannotTell, "reconcile", "--store=rows").says("two recomputations disagree")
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
func TestRecordWithinTheGraceIsNotLate(t *testing.T) {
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
		for grace, code := range map[time.Duration]int{10 * time.Second: verbs.Negative, 9 * time.Second: verbs.CannotTell} {
			t.Run(fmt.Sprint(name, " ", grace), func(t *testing.T) {
				heldWorld(t, map[string]int32{"in": 2, "out": 1}, func(w heldShop) {
					version := func(change func(string) string) declaration {
						return func(b *topology.Builder) migrateStream {
							return buffer(judgedIn(b).Repartition("again"), grace).MapValues(change)
						}
					}
					w.processes(version(strings.ToLower), w.record("in", 20, "a", "x"), w.record("in", 10, "a", "y"),
						w.record("in", 100, "a", "z"))
					migrateBinary(w.World, "shop", version(strings.ToUpper)).exits(code, "reconcile")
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
				return judgedIn(b).Repartition("again").InOrder("order", 30*time.Second).MapValues(change).GroupByKey().
					Windowed(window.Tumbling(time.Minute)).Reduce("minutes", migrateJoin).Final().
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
