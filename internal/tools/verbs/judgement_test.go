//go:build scenarios

package verbs_test

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

func judgedIn(b *topology.Builder) migrateStream { return b.Stream(migrateTopic("in")) }

// judgedApart returns two keys of different partitions, out of two.
func judgedApart() (a, b string) {
	for a, b = "a", "b"; graph.Partition([]byte(a), 2) == graph.Partition([]byte(b), 2); {
		b += "b"
	}
	return a, b
}

func judgedScore(v string) int { n, _ := strconv.Atoi(v); return n }

// processes lets an application take each record before the next, and stops it.
func (w heldShop) processes(declare declaration, records ...*kgo.Record) binary {
	r := w.run("shop", declare)
	for _, record := range records {
		w.send(record)
		w.Wait(2 * time.Second)
	}
	w.Wait(15 * time.Second)
	w.OK(r.Stop())
	return migrateBinary(w.World, "shop", declare)
}

func TestCompareFindsDroppedEvents(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
		odd := func(b *topology.Builder) migrateStream {
			return judgedIn(b).FilterValues(func(v string) bool { return judgedScore(v)%2 == 1 })
		}
		next := w.both(judgedIn, odd)
		next.exits(verbs.CannotTell, "dualrun", "compare", "v2", "--execute").says("neither version has written")
		for i := range 10 {
			w.send(w.record("in", i, "customer", fmt.Sprint(i)))
		}
		next.exits(verbs.Negative, "dualrun", "compare", "v2", "--execute").says("out different 5 5 0 0 0")
	})
}

func TestCompareNamesAnOutputThatOnlyTheOldVersionWrites(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1, "audit": 1}, func(w heldShop) {
		next := w.both(func(b *topology.Builder) migrateStream {
			in := judgedIn(b)
			in.To(migrateTopic("audit"))
			return in
		}, judgedIn)
		w.send(w.record("in", 1, "k", "v"))
		next.exits(verbs.CannotTell, "dualrun", "compare", "v2", "--execute").says("audit: it is left out")
	})
}

// The old version takes the records as they come. The new one finds a backlog, and takes them by time.
func TestCompareDoubtsOnlyResultsThatDependOnOrder(t *testing.T) {
	version := func(factor int) declaration {
		return func(b *topology.Builder) migrateStream {
			all := judgedIn(b).Merge(b.Stream(migrateTopic("more"))).GroupByKey()
			all.Count("counts", migrateBound).MapValues(func(n int64) string { return fmt.Sprint(int(n) * factor) }).
				To(migrateTopic("counts"))
			return all.Reduce("texts", migrateBound, migrateJoin).Stream()
		}
	}
	for factor, code := range map[int]int{1: verbs.CannotTell, 2: verbs.Negative} {
		t.Run(fmt.Sprint(factor), func(t *testing.T) {
			heldWorld(t, map[string]int32{"in": 1, "more": 1, "out": 1, "counts": 1}, func(w heldShop) {
				w.run("shop", version(1))
				next := migrateBinary(w.World, "shop", version(factor))
				next.ok("dualrun", "start", "v2", "--execute")
				w.send(w.record("in", 2, "k", "x"))
				w.Wait(2 * time.Second)
				w.send(w.record("more", 1, "k", "y"))
				w.run(dualrunName, version(factor))
				next.exits(code, "dualrun", "compare", "v2", "--execute", "-o", "json").
					finds([]string{"counts k different", "out k unknown"}[2-factor:]...)
			})
		})
	}
}

func TestReconcileDoesNotCallAnUnreadPeriodEqual(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
		minutes := func(b *topology.Builder) migrateStream { return w.heldMinutes(judgedIn(b), 1) }
		shop := w.processes(minutes, w.record("in", 0, "k", "x"), w.record("in", 60, "k", "x"), w.record("in", 120, "k", "x"))
		w.send(w.record("in", 180, "k", "x"), w.record("in", 240, "k", "x"))
		until := func(d time.Duration) string { return "--until=" + w.began.Add(d).Format(time.RFC3339) }
		shop.exits(verbs.CannotTell, "reconcile", until(time.Hour)).says("has not read all input of the period")
		shop.ok("reconcile", until(2*time.Minute)).says("store minutes equal 2")
	})
}

// The values enter against the order of their times, so the recomputation gives them other slots.
func TestReconcileComparesTheSlotsOfAKeyAsASet(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 2, "out": 1}, func(w heldShop) {
		top := func(score func(string) int) declaration {
			return func(b *topology.Builder) migrateStream {
				all := judgedIn(b).GroupBy(func(_, _ string) string { return "all" }, topology.AnyOrder())
				topology.WindowTop(all.Windowed(window.Tumbling(time.Hour).Grace(time.Hour)), "hourly", 2, score)
				b.Default(serde.JSON[[]string]())
				return topology.Top(all, "top", migrateBound, 2, score).Lists().
					MapValues(func(list []string) string { return strings.Join(list, " ") }).Stream()
			}
		}
		a, b := judgedApart()
		w.processes(top(judgedScore), w.record("in", 2, a, "5"), w.record("in", 1, b, "7"), w.record("in", 3, b, "1")).
			ok("reconcile").says("store top equal 2", "store hourly equal 2", "topic out equal 1")
		migrateBinary(w.World, "shop", top(func(v string) int { return -judgedScore(v) })).
			exits(verbs.Negative, "reconcile", "-o", "json").
			finds("store hourly all different", "store top all different", "topic out all different")
	})
}

func TestReconcileCountsAReplayOnceInARanking(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1, "letters": 1}, func(w heldShop) {
		top := func(refused string) declaration {
			return func(b *topology.Builder) migrateStream {
				in := judgedIn(b).TryMapValues(func(v string) (string, error) {
					if v == refused {
						return "", strconv.ErrSyntax
					}
					return v, nil
				}, topology.OnError(topology.DeadLetter("letters")))
				topology.Top(in.GroupByKey(), "top", migrateBound, 3, judgedScore)
				return in
			}
		}
		w.processes(top("7"), w.record("in", 0, "k", "5"), w.record("in", 1, "k", "7"), w.record("in", 2, "other", "1"))
		migrateBinary(w.World, "shop", top("")).ok("dlq", "replay", "--execute")
		w.processes(top("")).ok("reconcile", "--store=top").says("store top equal")
	})
}

var (
	judgedDue   = store.NewTimers("due", serde.String())
	judgedSeen  = store.NewMap("seen", serde.String(), serde.String(), serde.String(), migrateBound)
	judgedSteps = store.NewList("steps", serde.String(), serde.String(), migrateBound)
)

// tracker keeps the scans of each parcel, and reports those that have had none for a minute. It
// overlooks the scans of one.
type tracker struct {
	overlooked string
	timers     *store.Timers[string]
}

func (p tracker) behind(in migrateStream) migrateStream {
	return in.Process("track", func() *tracker { return new(p) }, judgedDue, judgedSeen, judgedSteps).Stream
}

func (p *tracker) Init(ctx *processor.Context[string, string]) error {
	p.timers = ctx.Timers(judgedDue, processor.StreamTime, func(key, _ string, at time.Time) error {
		ctx.Forward(processor.Record[string, string]{Key: key, Value: "lost", Time: at})
		return nil
	})
	return nil
}

func (p *tracker) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	if r.Key != p.overlooked {
		p.timers.Set(r.Key, "lost", r.Time.Add(time.Minute))
		ctx.Store(judgedSeen).Put(r.Key, r.Value, "yes")
		ctx.Store(judgedSteps).Append(r.Key, r.Value)
	}
	return nil
}

func TestReconcileNamesWrongTimersMapsAndLists(t *testing.T) {
	for name, before := range map[string]declaration{
		"at the source":  judgedIn,
		"behind a topic": func(b *topology.Builder) migrateStream { return judgedIn(b).Repartition("again") },
		"beside a table": func(b *topology.Builder) migrateStream {
			return judgedIn(b).LeftJoinTable(b.Table("rows", migrateTopic("rows"), migrateBound),
				func(v string, _ *string) string { return v })
		},
	} {
		t.Run(name, func(t *testing.T) {
			heldWorld(t, map[string]int32{"in": 1, "rows": 1, "out": 1}, func(w heldShop) {
				overlooking := func(key string) declaration {
					return func(b *topology.Builder) migrateStream { return tracker{overlooked: key}.behind(inOrder(before)(b)) }
				}
				w.processes(overlooking(""), w.record("rows", 0, "a", "row"), w.record("in", 1, "a", "x"),
					w.record("in", 2, "b", "x"), w.record("in", 100, "c", "x"), w.record("in", 110, "a", "y")).
					ok("reconcile").says("store due equal 2", "store seen equal 4", "store steps equal 4", "topic out equal 2")
				migrateBinary(w.World, "shop", overlooking("a")).exits(verbs.Negative, "reconcile", "-o", "json").
					finds("store due a extra", "store seen a extra", "store steps a extra", "topic out a extra")
			})
		})
	}
}

func TestReconcileMakesCallsAtOnceAndNamesWrongAnswers(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
		var calls atomic.Int32
		var wereAll atomic.Bool
		asking := func(wrong string) declaration {
			return func(b *topology.Builder) migrateStream {
				return migrateConcat(judgedIn(b).LookUpAsync("ask", topology.Calls{AtOnce: 5, Timeout: time.Minute},
					func(_ context.Context, k, v string) (string, error) {
						wereAll.CompareAndSwap(false, calls.Add(1) == 5)
						defer calls.Add(-1)
						if <-time.After(200 * time.Millisecond); k == wrong {
							return "?", nil
						} else if wrong == "all" {
							return "", &serde.Outage{Err: strconv.ErrRange}
						}
						return v, nil
					}))
			}
		}
		for i := range 60 {
			w.send(w.record("in", i, fmt.Sprint("k", i%6), fmt.Sprint(i)))
		}
		shop := w.processes(asking(""))
		wereAll.Store(false)
		if shop.ok("reconcile").says("store rows equal 6"); !wereAll.Load() {
			t.Error("the recomputation has never had 5 calls under way")
		}
		migrateBinary(w.World, "shop", asking("k2")).exits(verbs.Negative, "reconcile", "-o", "json").
			finds("store rows k2 different", "topic out k2 different").says("has asked its service again")
		migrateBinary(w.World, "shop", asking("all")).exits(1, "reconcile").says("wait for the end of an outage")
	})
}

func TestReconcileComparesChosenTopicsAndUpdatesUnderOtherKeys(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1, "each-a": 1}, func(w heldShop) {
		version := func(change func(string) string) declaration {
			return func(b *topology.Builder) migrateStream {
				in := judgedIn(b).MapValues(change)
				in.ToEach(migrateTopic("each"), func(k, _ string) string { return "each-" + k })
				return migrateConcat(in).SelectKey(func(_, _ string) string { return "all" })
			}
		}
		w.processes(version(strings.ToLower), w.record("in", 1, "a", "x"), w.record("in", 2, "a", "y")).
			ok("reconcile").says("topic each-a equal 2", "topic out equal 2")
		migrateBinary(w.World, "shop", version(strings.ToUpper)).exits(verbs.Negative, "reconcile", "-o", "json").
			finds("store rows a different", "topic each-a a different", "topic out all different")
	})
}

// The second scan has not renewed the timer of the first, in the application as in the recomputation.
func TestReconcileDoesNotCallAKeyOfTwoPartitionsEqual(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 2, "out": 1}, func(w heldShop) {
		w.SendN(2, func(i int) *kgo.Record {
			r := w.record("in", 30*i, "parcel", "x")
			r.Partition = int32(i)
			return r
		})
		w.processes(func(b *topology.Builder) migrateStream { return tracker{}.behind(judgedIn(b)) }).
			exits(verbs.CannotTell, "reconcile").says(`in has the key "parcel" in the partitions 0 and 1`)
	})
}

func TestReconcileWaitsForTheCommitOfAtLeastOnce(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
		texts := func(b *topology.Builder) migrateStream { return migrateConcat(judgedIn(b)) }
		c, shop := w.Config("shop"), migrateBinary(w.World, "shop", texts)
		c.Guarantee, c.CommitEvery, shop.Config.Guarantee = kolk.AtLeastOnce, 30*time.Second, kolk.AtLeastOnce
		w.runWith(c, texts)
		w.send(w.record("in", 1, "k", "x"))
		shop.ok("reconcile").says("store rows equal 1")
		w.send(w.record("shop-rows-changelog", 1, "k", "xx"))
		shop.exits(verbs.CannotTell, "reconcile", "-o", "json").finds("store rows k unknown").says("count twice")
	})
}
