//go:build scenarios

package verbs_test

import (
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

var judgedCompare = []string{"dualrun", "compare", "v2", "--execute"}

func (w heldShop) timeFlag(name string, d time.Duration) string {
	return "--" + name + "=" + w.began.Add(d).Format(time.RFC3339)
}

func judgedPayments(without string) declaration {
	return func(b *topology.Builder) migrateStream {
		in := judgedIn(b)
		in.FilterValues(func(v string) bool { return v != without }).
			ToEach(migrateTopic("pay"), func(_, v string) string { return "pay-" + v })
		return in
	}
}

// The task that has chosen pay-us is gone when the verbs run.
func TestTopicThatOnlyOneBuildChoosesIsNoticed(t *testing.T) {
	for without, code := range map[string]int{"nothing": 0, "us": verbs.CannotTell} {
		t.Run(without, func(t *testing.T) {
			heldWorld(t, map[string]int32{"in": 1, "out": 1, "pay-eu": 1, "pay-us": 1}, func(w heldShop) {
				w.processes(judgedPayments(""), w.record("in", 1, "b", "us"))
				next := w.both(judgedPayments(""), judgedPayments(without))
				w.send(w.record("in", 2, "a", "eu"))
				if o := next.exits(code, judgedCompare...).says("pay-eu equal 1"); code == 0 {
					o.says("pay-us equal 1")
				} else {
					o.says("pay-us: it is left out: only the old version has chosen it")
				}
				next.exits(code, "reconcile").says("topic pay-eu equal 1", "topic pay-us")
			})
		})
	}
}

func TestCompareNeedsTheChosenTopicsSinceItsStart(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1, "pay-eu": 1, "pay-us": 1}, func(w heldShop) {
		w.processes(judgedIn, w.record("in", 1, "a", "eu")) // its offsets have no list
		next := w.both(judgedPayments(""), judgedPayments("eu"))
		w.send(w.record("in", 2, "b", "us"))
		next.exits(verbs.CannotTell, judgedCompare...).says("its list is complete only from")
	})
}

func TestCompareIgnoresTopicsThatWereChosenBeforeItsStart(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1, "pay-eu": 1, "pay-us": 1}, func(w heldShop) {
		w.run("shop", judgedPayments(""))
		w.send(w.record("in", 1, "b", "us"))
		w.Wait(70 * time.Second)
		next := migrateBinary(w.World, "shop", judgedPayments(""))
		next.ok("dualrun", "start", "v2", "--execute")
		w.run(dualrunName, judgedPayments(""))
		w.send(w.record("in", 2, "a", "eu"))
		next.ok(judgedCompare...).says("pay-eu equal 1")
	})
}

// The old version has {90, 70}, and the new one has lost the 90. Each has written only the 70.
func TestCompareDoesNotCallOtherSlotsOfAnEarlierRankingEqual(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1, "slots": 1}, func(w heldShop) {
		top := func(name string) declaration {
			return func(b *topology.Builder) migrateStream {
				in := judgedIn(b)
				topology.Top(in.GroupByKey(), name, migrateBound, 2, judgedScore, store.Renamed("")).
					Slots().To(topology.NewTopic("slots", serde.JSON[topology.Slot[string]](), serde.String()))
				return in
			}
		}
		w.run("shop", top("top"))
		w.send(w.record("in", 1, "k", "90"))
		w.Wait(3 * time.Second)
		next := migrateBinary(w.World, "shop", top("renamed"))
		next.ok("dualrun", "start", "v2", "--execute")
		w.run(dualrunName, top("renamed"))
		w.send(w.record("in", 3, "k", "70"))
		next.exits(verbs.CannotTell, judgedCompare...).says("have written other slots")
	})
}

func TestReconcileNoticesUnreadInputWhoseResultsAreHeld(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
		minutes := func(b *topology.Builder) migrateStream { return w.heldMinutes(judgedIn(b), 1) }
		shop := w.processes(minutes, w.record("in", 0, "k", "x"), w.record("in", 60, "k", "x"))
		w.send(w.record("in", 100, "k", "x"))
		for _, until := range []time.Duration{2 * time.Minute, 70 * time.Second} { // the window begins before both
			shop.exits(verbs.CannotTell, "reconcile", "--topic=out", w.timeFlag("until", until)).
				says("has not read all input of the period")
		}
		shop.ok("reconcile", "--topic=out", w.timeFlag("until", time.Minute))
	})
}

func TestReconcileEndsAnOpenPeriodAtTheSavepoint(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
		shop, dir := w.processes(judgedIn, w.record("in", 0, "k", "x")), w.T.TempDir()+"/end"
		shop.ok("savepoint", "create", dir, "--execute")
		w.send(w.record("in", 60, "k", "y"))
		shop.ok("reconcile", "--end", dir, w.timeFlag("since", 0)).says("topic out equal 1")
		shop.exits(verbs.CannotTell, "reconcile", "--end", dir, w.timeFlag("until", time.Hour)).says("a later savepoint")
	})
}

var judgedPrices = store.NewVersioned("prices", serde.String(), serde.String(), migrateBound, time.Minute)

// pricer keeps the versions of each key, and deletes at "-". It overlooks one value.
type pricer string

func (p pricer) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	if r.Value == string(p) {
		return nil
	}
	if r.Value == "-" {
		ctx.Store(judgedPrices).Delete(r.Key, r.Time)
	} else {
		ctx.Store(judgedPrices).Put(r.Key, r.Value, r.Time)
	}
	return nil
}

func TestReconcileExcusesOnlyVersionsThatCompactionCanTake(t *testing.T) {
	for overlooked, missing := range map[string]string{"old": "", "new": "a", "only": "b", "-": "c", "brief": ""} {
		t.Run(overlooked, func(t *testing.T) {
			heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
				prices := func(p pricer) declaration {
					return func(b *topology.Builder) migrateStream {
						return judgedIn(b).Process("price", func() pricer { return p }, judgedPrices).Stream
					}
				}
				w.processes(prices(pricer(overlooked)), w.record("in", 1, "a", "old"), w.record("in", 2, "a", "new"),
					w.record("in", 3, "b", "only"), w.record("in", 4, "c", "brief"), w.record("in", 5, "c", "-"),
					w.record("in", 7200, "d", "late"))
				if right := migrateBinary(w.World, "shop", prices("")); missing == "" {
					right.ok("reconcile", "--store=prices").says("1 rows do not count")
				} else {
					right.exits(verbs.Negative, "reconcile", "--store=prices", "-o", "json").
						finds("store prices " + missing + " missing")
				}
			})
		})
	}
}

func TestReconcileRefusesAFileForTheRealOutputOfATrial(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
		version := func(b *topology.Builder) migrateStream { return migrateConcat(judgedIn(b)) }
		next := w.both(version, version)
		w.send(w.record("in", 1, "k", "v"))
		w.Wait(3 * time.Second)
		next.stdin = "key,value\nk,v\n"
		next.exits(verbs.Usage, "reconcile", "--application", dualrunName, "--topic=out", "--file=-").
			says("does not write it before the cut-over")
	})
}

func TestReconcileDoubtsASplitKeyOnlyWhereItReaches(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 2, "out": 1}, func(w heldShop) {
		w.SendN(3, func(i int) *kgo.Record {
			r := w.record("in", []int{0, 30, 7200}[i], "parcel", "x")
			r.Partition = int32(min(i, 1))
			return r
		})
		shop := w.processes(func(b *topology.Builder) migrateStream {
			in := judgedIn(b)
			in.GroupByKey().Windowed(window.Tumbling(time.Minute)).Count("minutes")
			return in
		})
		shop.exits(verbs.Negative, "reconcile", w.timeFlag("since", 0)).says("in the partitions 0 and 1")
		shop.ok("reconcile", w.timeFlag("since", time.Hour)).says("store minutes equal 1")
	})
}

func TestEachOfSeveralRecordsForAnUpdateCounts(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
		lines := func(from int) declaration {
			return func(b *topology.Builder) migrateStream {
				return migrateConcat(judgedIn(b)).
					FlatMapValues(func(v string) iter.Seq[string] { return slices.Values(strings.Fields(v)[from:]) })
			}
		}
		next := w.both(lines(0), lines(1))
		w.send(w.record("in", 1, "k", "first last"))
		next.exits(verbs.Negative, append(judgedCompare, "-o", "json")...).finds("out k missing")
		next.exits(verbs.Negative, "reconcile", "-o", "json").finds("topic out k extra")
	})
}

// The application has the records in another order than that of their times.
func (w heldShop) against(declare declaration, first, second string) binary {
	a, b := judgedApart()
	return w.processes(declare, w.record("in", 2, a, first), w.record("in", 1, b, second))
}

func judgedTogether(b *topology.Builder, f func(a, b string) string) migrateStream {
	return judgedIn(b).GroupBy(func(_, _ string) string { return "all" }).Reduce("rows", migrateBound, f).Stream()
}

func TestReconcileSeesAnOrderInTheLaterDigitsOfANumber(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 2, "out": 1}, func(w heldShop) {
		w.against(func(b *topology.Builder) migrateStream {
			return judgedTogether(b, func(_, v string) string { return v })
		}, "52.520008", "52.520011").exits(verbs.CannotTell, "reconcile").says("is not promised")
	})
}

func TestRecordsOfOtherWritersAreNoDifference(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
		next := w.both(judgedIn, judgedIn)
		w.send(w.record("in", 1, "k", "own"), w.record("out", 2, "k", "foreign"))
		next.exits(verbs.Negative, judgedCompare...)
		next.Config.SharedOutputs = []string{"out"}
		next.exits(verbs.CannotTell, judgedCompare...).says("other applications write")
		next.exits(verbs.CannotTell, "reconcile").says("other applications write")
	})
}

func TestReconcileGoesOnBesideChosenTopicsThatAreSharedOrGone(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1, "each-a": 1, "each-b": 1}, func(w heldShop) {
		shop := w.processes(func(b *topology.Builder) migrateStream {
			in := judgedIn(b)
			in.ToEach(migrateTopic("each"), func(k, _ string) string { return "each-" + k })
			return migrateConcat(in)
		}, w.record("in", 1, "a", "x"), w.record("in", 2, "b", "y"))
		_, err := w.Admin.DeleteTopic(w.T.Context(), "each-b")
		w.OK(err)
		shop.exits(verbs.CannotTell, "reconcile").
			says("store rows equal 2", "topic each-a equal 1", "each-b: it is left out: records choose it, and it does not exist")
		shop.ok("reconcile", "--store=rows", "--topic=each-a")
		w.send(w.record("each-a", 3, "a", "foreign"))
		shop.exits(verbs.CannotTell, "reconcile").says("whether others write it")
	})
}

// The brokers list a deleted topic no more than one that the ACLs hide.
func TestReconcileLeavesOutAChosenTopicWithoutAName(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1, "pay-eu": 1, "pay-us": 1}, func(w heldShop) {
		shop := w.processes(judgedPayments(""), w.record("in", 1, "a", "eu"), w.record("in", 2, "b", "us"))
		shop.ok("reconcile").lacks("not compared")
		_, err := w.Admin.DeleteTopic(w.T.Context(), "pay-us")
		w.OK(err)
		migrateBinary(w.World, "shop", judgedPayments("us")).exits(verbs.CannotTell, "reconcile").
			says("topic pay-eu equal 1", "topic with the hash")
		shop.exits(verbs.CannotTell, "reconcile").lacks("topic with the hash") // this build has its name
	})
}

func TestReconcileSaysThatTheListOfChosenTopicsIsNotWhole(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1, "pay-eu": 1}, func(w heldShop) {
		w.processes(judgedIn, w.record("in", 1, "a", "us")) // its offsets have no list
		migrateBinary(w.World, "shop", judgedPayments("us")).exits(verbs.CannotTell, "reconcile").says("have no list")
		shop := w.processes(judgedPayments("us"), w.record("in", 2, "b", "eu"))
		shop.exits(verbs.CannotTell, "reconcile").says("topic pay-eu equal 1", "complete only from")
		shop.ok("reconcile", "--topic=out,pay-eu").says("topic pay-eu equal 1")
	})
}

func TestRecordThatCannotBeDecodedSplitsNoKey(t *testing.T) {
	withAudited(t, func(a *audited) {
		a.Config.OnDecodeError = topology.Skip
		a.process()
		stray := *a.input[len(a.input)-1]
		stray.Partition, stray.Value = 1-stray.Partition, []byte("{")
		a.w.SendN(1, func(int) *kgo.Record { return &stray })
		a.process()
		a.ok("reconcile")
	})
}

// No key lies in two partitions of one topic, but most records do not meet their rows.
func TestReconcileNotesAGrownInputOfAJoin(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 4, "rows": 4, "out": 1}, func(w heldShop) {
		for topic, partitions := range map[string]int32{"rows": 4, "in": 2} {
			w.SendN(100, func(i int) *kgo.Record {
				r := w.record(topic, 10-int(partitions), "k"+strings.Repeat("x", i), "v")
				r.Partition = graph.Partition(r.Key, partitions)
				return r
			})
		}
		w.processes(func(b *topology.Builder) migrateStream {
			return judgedIn(b).JoinTable(b.Table("rows", migrateTopic("rows"), store.FiniteKeys(100)), migrateJoin)
		}).ok("reconcile").says("in has probably got more partitions").lacks("rows has probably")
	})
}
