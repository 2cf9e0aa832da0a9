//go:build scenarios

package verbs_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// heldShop runs two versions of a topology whose operators hold results back.
type heldShop struct {
	*apptest.World
	began time.Time
}

func heldWorld(t *testing.T, topics map[string]int32, body func(w heldShop)) {
	t.Parallel()
	apptest.Run(t, topics, func(w *apptest.World) { body(heldShop{w, time.Now().Add(-24 * time.Hour)}) })
}

func (w heldShop) run(app string, declare func(*topology.Builder) migrateStream) *apptest.Instance {
	return w.runWith(w.Config(app), declare)
}

func (w heldShop) runWith(c kolk.Config, declare func(*topology.Builder) migrateStream) *apptest.Instance {
	b := topology.NewUnordered()
	declare(b).To(migrateTopic("out"))
	defer w.Wait(time.Second)
	return w.Start(b, c).Ready()
}

func (w heldShop) record(topic string, second int, key, value string) *kgo.Record {
	return &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value),
		Timestamp: w.began.Add(time.Duration(second) * time.Second)}
}

func (w heldShop) send(all ...*kgo.Record) { w.SendAtOnce(all...) }

// want checks the last value of each key in the real output, and returns all its records.
func (w heldShop) want(want map[string]string) []*kgo.Record {
	w.T.Helper()
	w.Wait(20 * time.Second)
	got, all := make(map[string]string), w.Read("out")
	for _, r := range all {
		got[string(r.Key)] = string(r.Value)
	}
	if !maps.Equal(got, want) {
		w.T.Errorf("the real output has %v, want %v", got, want)
	}
	return all
}

// One call takes 25 s in the live version, which is longer than a pause waits.
func TestCompareDoesNotChangeTheRealResults(t *testing.T) {
	scoring := func(slow time.Duration) func(*topology.Builder) migrateStream {
		return func(b *topology.Builder) migrateStream {
			return b.Stream(migrateTopic("in")).LookUpAsync("score", topology.Calls{AtOnce: 10, Timeout: time.Minute},
				func(_ context.Context, _, v string) (string, error) {
					if v == "slow" {
						<-time.After(slow)
					}
					return v, nil
				}).GroupBy(func(_, _ string) string { return "all" }).Windowed(window.Tumbling(time.Minute)).
				Count("minutes").Final().ByKey(func(_ window.Key[string], n int64) string { return fmt.Sprint(n) })
		}
	}
	heldWorld(t, map[string]int32{"in": 2, "out": 1}, func(w heldShop) {
		w.run("shop", scoring(25*time.Second))
		next := migrateBinary(w.World, "shop", scoring(0))
		next.ok("dualrun", "start", "v2", "--execute")
		w.run(dualrunName, scoring(0))
		a, b := "a", "b"
		for graph.Partition([]byte(a), 2) == graph.Partition([]byte(b), 2) {
			b += "b"
		}
		w.send(w.record("in", 1, a, "fast"), w.record("in", 2, b, "slow"), w.record("in", 3, b, "fast"),
			w.record("in", 70, a, "fast"), w.record("in", 70, b, "fast"))
		w.Wait(time.Second)
		if o := next.call(w.T.Context(), "dualrun", "compare", "v2", "--execute"); o.code != 0 && o.code != verbs.CannotTell {
			w.T.Errorf("exit code %d for versions with equal results:\n%s%s", o.code, o.stdout, o.stderr)
		}
		w.Wait(time.Minute)
		w.want(map[string]string{"all": "3"})
	})
}

func TestCutoverOfEqualBuildsLosesNoThrottledUpdate(t *testing.T) {
	throttled := func(b *topology.Builder) migrateStream {
		return b.Stream(migrateTopic("in")).Repartition("by-key", topology.Partitions(1)).GroupByKey().
			Reduce("rows", migrateBound, migrateJoin).Throttle("held", time.Minute).Stream()
	}
	heldWorld(t, map[string]int32{"in": 2, "out": 1}, func(w heldShop) {
		w.run("shop", throttled)
		next := migrateBinary(w.World, "shop", throttled)
		next.ok("dualrun", "start", "v2", "--execute")
		for i, key := range []string{"k", "clock", "k"} { // the old version sends x at 70 s, and holds xx until 140 s
			w.send(w.record("in", []int{0, 70, 80}[i], key, "x"))
			w.Wait(2 * time.Second)
		}
		w.run(dualrunName, throttled) // it finds a backlog, and sends xx at once
		next.ok("dualrun", "cutover", "v2", "--execute")
		w.send(w.record("in", 3600, "clock", "x"), w.record("in", 7200, "held", "x"))
		w.want(map[string]string{"k": "xx", "clock": "xx"})
	})
}

// The version with the shorter wait has sent the order, and the other one still holds it.
func TestCutoverToAnotherWaitSendsEachRecordOnce(t *testing.T) {
	waiting := func(d time.Duration) func(*topology.Builder) migrateStream {
		return func(b *topology.Builder) migrateStream {
			return b.Stream(migrateTopic("in")).LeftJoinTableWithin("early", b.Table("rows", migrateTopic("rows"), migrateBound),
				d, func(v string, row *string) string { return fmt.Sprint(v, " ", row != nil) })
		}
	}
	for name, waits := range map[string][2]time.Duration{
		"shorter": {time.Hour, time.Minute}, "longer": {time.Minute, time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			heldWorld(t, map[string]int32{"in": 1, "rows": 1, "out": 1}, func(w heldShop) {
				w.send(w.record("rows", 0, "known", "row"))
				w.run("shop", waiting(waits[0]))
				next := migrateBinary(w.World, "shop", waiting(waits[1]))
				next.ok("dualrun", "start", "v2", "--execute")
				w.run(dualrunName, waiting(waits[1]))
				w.send(w.record("in", 1, "unknown", "order"), w.record("in", 120, "known", "order"))
				w.Wait(5 * time.Second)
				next.exits(verbs.Negative, "dualrun", "cutover", "v2", "--execute").
					says("store early", "holds records for 1h0m0s, and the other version for 1m0s", "shop still writes")
				w.send(w.record("in", 7200, "known", "order"))
				if all := w.want(map[string]string{"known": "order true", "unknown": "order false"}); len(all) != 3 {
					w.T.Errorf("%d results for 3 orders", len(all))
				}
			})
		})
	}
}

// heldMinutes counts the records of each value in minutes. The keys of its results are the starts of
// the windows, in minutes since the test began.
func (w heldShop) heldMinutes(in migrateStream, factor int64) migrateStream {
	return in.GroupBy(func(_, v string) string { return v }).Windowed(window.Tumbling(time.Minute)).Count("minutes").
		Final().ByKey(func(k window.Key[string], n int64) string {
		return fmt.Sprint(int(k.Start().Sub(w.began).Minutes()), "=", n*factor)
	}).Map(func(_, v string) (string, string) {
		minute, count, _ := strings.Cut(v, "=")
		return minute, count
	})
}

// The trial closes the second minute by the wall clock, and the live version does not.
func TestCompareJudgesOnlyWhatBothVersionsHaveSent(t *testing.T) {
	for factor, code := range map[int64]int{1: verbs.CannotTell, 2: verbs.Negative} {
		t.Run(fmt.Sprint(factor), func(t *testing.T) {
			heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
				times := func(factor int64) func(*topology.Builder) migrateStream {
					return func(b *topology.Builder) migrateStream { return w.heldMinutes(b.Stream(migrateTopic("in")), factor) }
				}
				w.run("shop", times(1))
				next := migrateBinary(w.World, "shop", times(factor))
				next.ok("dualrun", "start", "v2", "--execute")
				c := w.Config(dualrunName)
				c.CloseIdle = time.Second
				w.runWith(c, times(factor))
				w.send(w.record("in", 1, "a", "x"), w.record("in", 110, "a", "x"))
				w.Wait(30 * time.Second)
				o := next.exits(code, "dualrun", "compare", "v2", "--execute", "-o", "json").says("not sent yet")
				if factor == 1 {
					o.finds("out 1 unknown")
				} else {
					o.finds("out 0 different", "out 1 unknown")
				}
				w.send(w.record("in", 111, "a", "x"), w.record("in", 130, "a", "x"))
				w.want(map[string]string{"0": "1", "1": "2"})
			})
		})
	}
}

// heldStages has an operator that holds records, and a window behind a repartition topic.
func (w heldShop) heldStages(b *topology.Builder) migrateStream {
	return w.heldMinutes(b.Stream(migrateTopic("in")).Repartition("first").InOrder("order", 10*time.Second), 1)
}

// everywhere returns records of the value x for some keys, so that all partitions get one.
func (w heldShop) everywhere(second int) (all []*kgo.Record) {
	for i := range 20 {
		all = append(all, w.record("in", second, fmt.Sprint(i), "x"))
	}
	return all
}

func TestPauseAtOffsetsSendsWhatIsDueInAllStages(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 3, "out": 1}, func(w heldShop) {
		w.run("shop", w.heldStages)
		w.run("shop", w.heldStages)
		w.Wait(30 * time.Second)
		pauses, lease := w.Pauses("shop"), w.Lease("shop")
		for minute := range 5 {
			w.send(slices.Concat(w.everywhere(60*minute+30), w.everywhere(60*minute+61), w.everywhere(60*minute+75))...)
			ends, err := pauses.Ends(w.T.Context(), []string{"in"})
			w.OK(err)
			w.OK(lease.Move(w.T.Context(), pause.Request{Holder: "test", At: ends}))
			if got := len(w.Read("out")); got != minute+1 {
				t.Fatalf("%d results in the pause after %d minutes", got, minute+1)
			}
		}
	})
}

// A restore does not know the holds. The tasks that get no more records must commit theirs.
func TestRestoreKeepsWhatOperatorsHold(t *testing.T) {
	for _, partitions := range []int{2, 4} {
		t.Run(fmt.Sprint(partitions), func(t *testing.T) {
			heldWorld(t, map[string]int32{"in": 2, "out": 1}, func(w heldShop) {
				first := w.run("shop", w.heldStages)
				w.send(slices.Concat(w.everywhere(55), []*kgo.Record{w.record("in", 62, "0", "x")})...)
				w.Wait(time.Minute)
				w.OK(first.Stop())
				dir := migrateBinary(w.World, "shop", w.heldStages).savepoint()
				if partitions > 2 {
					savepointGrow(w.World, partitions, "in")
				}
				migrateBinary(w.World, "next", w.heldStages).restore(0, dir)
				w.run("next", w.heldStages)
				w.send(w.record("in", 63, "0", "x"), w.record("in", 130, "0", "x"), w.record("in", 200, "0", "x"))
				w.Wait(time.Minute)
				w.want(map[string]string{"0": "20", "1": "2", "2": "1"})
			})
		})
	}
}

// Neither what an operator has held, nor the nudge of a task with rare keys, excuses a wrong result.
func TestReconcileFindsAFaultBehindAHolder(t *testing.T) {
	for name, isNudged := range map[string]bool{"released by a record": false, "released by a nudge": true} {
		t.Run(name, func(t *testing.T) {
			heldWorld(t, map[string]int32{"in": 2, "out": 1}, func(w heldShop) {
				hours := func(factor int64) func(*topology.Builder) migrateStream {
					return func(b *topology.Builder) migrateStream {
						in := b.Stream(migrateTopic("in"))
						if isNudged {
							in = in.Repartition("first")
						}
						return in.GroupByKey().Windowed(window.Tumbling(time.Minute)).Count("minutes").Final().
							ByKey(func(window.Key[string], int64) string { return "x" }).
							GroupBy(func(_, _ string) string { return "all" }).Windowed(window.Tumbling(time.Hour)).Count("hours").
							Final().ByKey(func(_ window.Key[string], n int64) string { return fmt.Sprint(n * factor) })
					}
				}
				w.run("shop", hours(1))
				later := slices.Concat(w.everywhere(3700), w.everywhere(3800))
				if isNudged {
					later = slices.DeleteFunc(later, func(r *kgo.Record) bool { return string(r.Key) != "0" })
				}
				w.send(slices.Concat(w.everywhere(3590), later)...)
				w.Wait(time.Minute)
				w.want(map[string]string{"all": "20"})
				migrateBinary(w.World, "shop", hours(1)).ok("reconcile")
				migrateBinary(w.World, "shop", hours(2)).exits(verbs.Negative, "reconcile", "-o", "json").
					finds("topic out all different")
			})
		})
	}
}

func TestSavepointTakesCallsThatAreUnderWay(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
		asking := func(b *topology.Builder) migrateStream {
			return b.Stream(migrateTopic("in")).LookUpAsync("ask", topology.Calls{AtOnce: 10, Timeout: time.Minute},
				func(ctx context.Context, _, v string) (string, error) {
					select {
					case <-time.After(11 * time.Second):
					case <-ctx.Done():
					}
					return v, ctx.Err()
				})
		}
		first := w.run("shop", asking)
		w.send(w.record("in", 1, "k", "x"))
		dir := migrateBinary(w.World, "shop", asking).savepoint()
		if len(w.Read("out")) > 0 {
			w.T.Error("the savepoint has waited for the call")
		}
		w.OK(first.Stop())
		before := len(w.Read("out"))
		migrateBinary(w.World, "next", asking).restore(0, dir)
		w.run("next", asking)
		if n := len(w.want(map[string]string{"k": "x"})) - before; n != 1 {
			w.T.Errorf("the restored application has sent %d results, want 1", n)
		}
	})
}
