//go:build scenarios

package verbs_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

// The second scan of "a" comes after a nudge has fired its timer.
func TestReconcileNamesWrongTimersBesideOnesThatANudgeHasFired(t *testing.T) {
	for name, before := range map[string]declaration{
		"behind a topic": func(b *topology.Builder) migrateStream { return judgedIn(b).Repartition("again") },
		"behind a merge": func(b *topology.Builder) migrateStream {
			return judgedIn(b).Merge(b.Stream(migrateTopic("more"))).Repartition("again")
		},
	} {
		t.Run(name, func(t *testing.T) {
			heldWorld(t, map[string]int32{"in": 9, "more": 9, "out": 1}, func(w heldShop) {
				overlooking := func(key string) declaration {
					return func(b *topology.Builder) migrateStream { return tracker{overlooked: key}.behind(inOrder(before)(b)) }
				}
				r := w.run("shop", overlooking(""))
				w.send(w.record("in", 1, "a", "x"), w.record("in", 2, "b", "x"), w.record("in", 100, "c", "x"))
				w.Wait(20 * time.Second)
				w.send(w.record("in", 110, "a", "y"))
				w.want(map[string]string{"a": "lost", "b": "lost"})
				w.OK(r.Stop())
				migrateBinary(w.World, "shop", overlooking("")).ok("reconcile").says("topic out equal 2")
				migrateBinary(w.World, "shop", overlooking("b")).exits(verbs.Negative, "reconcile", "-o", "json").
					finds("store seen b extra", "store steps b extra", "topic out b extra")
			})
		})
	}
}

func TestAtLeastOnceDoesNotExcuseALostKey(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1, "even": 1}, func(w heldShop) {
		without := func(value string) declaration {
			return func(b *topology.Builder) migrateStream {
				counts := judgedIn(b).FilterValues(func(v string) bool { return v != value }).GroupByKey().
					Count("counts", migrateBound).MapValues(func(n int64) string { return fmt.Sprint(n) })
				counts.Stream().FilterValues(func(n string) bool { return n == "2" }).To(migrateTopic("even"))
				return counts.Stream()
			}
		}
		run := func(name string, declare declaration) {
			c := w.Config(name)
			c.Guarantee, c.CommitEvery = kolk.AtLeastOnce, time.Second
			w.runWith(c, declare)
		}
		run("shop", without("y"))
		w.send(w.record("in", 1, "a", "x"), w.record("in", 2, "b", "y"), w.record("in", 3, "a", "y"))
		next := migrateBinary(w.World, "shop", without(""))
		next.Config.Guarantee = kolk.AtLeastOnce
		next.exits(verbs.Negative, "reconcile", "-o", "json").finds("store counts a unknown", "store counts b missing",
			"topic even a unknown", "topic out a unknown", "topic out b missing")
		next.ok("dualrun", "start", "v2", "--from", "earliest", "--execute")
		run(dualrunName, without(""))
		next.exits(verbs.Negative, append(judgedCompare, "-o", "json")...).
			finds("even a unknown", "out a unknown", "out b extra")
	})
}

func TestReconcileComparesEventsWithoutTimesByValue(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1}, func(w heldShop) {
		w.Create("out", 1, "message.timestamp.type", "LogAppendTime")
		w.processes(judgedIn, w.record("in", 1, "k", "x"), w.record("in", 2, "k", "y"), w.record("in", 3, "k", "x")).
			ok("reconcile").says("topic out equal 3")
		migrateBinary(w.World, "shop", func(b *topology.Builder) migrateStream {
			return judgedIn(b).MapValues(func(v string) string { return strings.ReplaceAll(v, "y", "z") })
		}).exits(verbs.Negative, "reconcile").says("topic out different 2 0 0 1")
	})
}

func TestCompareRecomputesNoMoreThanItMay(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
		version := func(change func(string) string) declaration {
			return func(b *topology.Builder) migrateStream { return judgedIn(b).Repartition("again").MapValues(change) }
		}
		next := w.both(version(strings.ToLower), version(strings.ToUpper))
		w.send(w.record("in", 1, "a", "x"), w.record("in", 2, "b", "1"))
		next.exits(verbs.CannotTell, append(judgedCompare, "--max-records=1", "-o", "json")...).
			finds("out a unknown").says("up to 2 input records; raise --max-records")
		next.exits(verbs.Negative, append(judgedCompare, "--max-records=2")...).says("2 input records are recomputed")
	})
}

// judgedEvents sends events to out, and a table to last. It leaves one value out.
func judgedEvents(without string) declaration {
	return func(b *topology.Builder) migrateStream {
		in := judgedIn(b).FilterValues(func(v string) bool { return v != without })
		migrateConcat(in).To(migrateTopic("last"))
		return in
	}
}

func (w heldShop) twoEvents() []*kgo.Record {
	return []*kgo.Record{w.record("in", 1, "a", "x"), w.record("in", 2, "b", "y")}
}

func TestResultsFromBeforeAResetAreLeftOut(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1, "last": 1}, func(w heldShop) {
		shop := w.processes(judgedEvents(""), w.twoEvents()...)
		shop.ok("reset", "--execute")
		next := w.both(judgedEvents(""), judgedEvents(""))
		w.send(w.record("in", 3, "a", "z"))
		next.ok(judgedCompare...).says("out equal 3", "last equal 2", "before the reset")
		shop.ok("reconcile").says("topic out equal 3", "2 rows do not count: they are from before the reset")
		shop.stdin = "key,value\na,x\nb,y\na,z\n"
		shop.ok("reconcile", "--topic=out", "--file=-")
		next.ok("dualrun", "cutover", "v2", "--execute")
		next.ok("reconcile", "--application", dualrunName).says("topic out equal 3")
	})
}

func TestResultsFromBeforeAResetStandForNoOthers(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1, "last": 1}, func(w heldShop) {
		first := w.processes(judgedEvents(""), w.twoEvents()...)
		first.ok("reset", "--execute")
		second := w.processes(judgedEvents("y"))
		second.exits(verbs.CannotTell, "reconcile", "-o", "json").finds("topic last b unknown").says("not sent again")
		first.exits(verbs.Negative, "reconcile", "-o", "json").
			finds("store rows b missing", "topic last b missing", "topic out b missing")
		w.send(w.record("out", 1, "a", "x")) // a copy that no reset explains
		second.exits(verbs.Negative, "reconcile", "--topic=out").says("topic out different 1 0 1 0")
	})
}

func TestResultsFromBeforeAResetCountAfterARestore(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1, "last": 1}, func(w heldShop) {
		shop, dir := w.processes(judgedEvents(""), w.twoEvents()...), w.T.TempDir()+"/saved"
		shop.ok("savepoint", "create", dir, "--execute")
		shop.ok("reset", "--execute")
		shop.ok("savepoint", "restore", dir, "--execute")
		w.processes(judgedEvents(""), w.record("in", 1, "a", "z")) // with the key and the time of an earlier one
		shop.ok("reconcile").says("topic out equal 3", "topic last equal 2")
		shop.stdin = "key,value\na,x\nb,y\na,z\n"
		shop.ok("reconcile", "--topic=out", "--file=-")
	})
}

func TestReconcileBeginsWhereAResetHasLetAnInputBegin(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1, "last": 1}, func(w heldShop) {
		w.processes(judgedEvents(""), w.twoEvents()...).ok("reset", "--execute", "--from", "in=latest")
		w.processes(judgedEvents(""), w.record("in", 3, "a", "z")).
			ok("reconcile", "--store=rows", "--topic=out").says("store rows equal 1", "topic out equal 1")
	})
}

func TestResetWithoutTheTopologyPutsRepeatsInDoubt(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1, "last": 1}, func(w heldShop) {
		w.processes(judgedEvents(""), w.twoEvents()...)
		binaryOf(w.World, "shop", nil).ok("reset", "--execute")
		next := w.both(judgedEvents(""), judgedEvents(""))
		next.exits(verbs.CannotTell, judgedCompare...).says("last equal 2", "from before a reset")
		next.exits(verbs.CannotTell, "reconcile").says("topic last equal 2", "from before a reset")
	})
}

// cutOver gives the outputs to a dual run, after two events, and stops both versions.
func (w heldShop) cutOver() binary {
	old, shop := w.run("shop", judgedEvents("")), migrateBinary(w.World, "shop", judgedEvents(""))
	shop.ok("dualrun", "start", "v2", "--from", "earliest", "--execute")
	next := w.run(dualrunName, judgedEvents(""))
	w.send(w.twoEvents()...)
	shop.ok("dualrun", "cutover", "v2", "--execute")
	w.OK(old.Stop())
	w.OK(next.Stop())
	return shop
}

func TestResetOfARetiredNamePutsRepeatsInDoubt(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1, "last": 1}, func(w heldShop) {
		shop := w.cutOver()
		shop.ok("reset", "--execute")
		shop.ok("reset", "--application", dualrunName, "--execute")
		shop.ok("resume", "--execute")
		w.processes(judgedEvents("")).exits(verbs.CannotTell, "reconcile").says("topic last equal 2", "from before a reset")
	})
}

func TestResetOfARetiredNameDoesNotConcernItsHeir(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1, "last": 1}, func(w heldShop) {
		w.processes(judgedEvents(""), w.record("in", 0, "c", "z")).ok("reset", "--execute")
		shop := w.cutOver()
		shop.ok("reset", "--execute")
		shop.ok("reconcile", "--application", dualrunName).says("topic out equal 3", "1 rows do not count")
		shop.ok("dualrun", "cutover", "v2", "--execute") // gives the role of the heir a new generation
		shop.ok("reconcile", "--application", dualrunName).says("topic out equal 3", "1 rows do not count")
	})
}

func TestDoubtAfterACutoverClaimsNoSavepoint(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1, "last": 1}, func(w heldShop) {
		w.cutOver()
		migrateBinary(w.World, dualrunName, judgedEvents("y")).exits(verbs.CannotTell, "reconcile").
			says("`dualrun start` has set").lacks("was restored")
	})
}

// The application has counted a record twice, as after a crash, so it never had the count 1.
func TestAtLeastOnceExcusesRowsThatAreChosenByValue(t *testing.T) {
	type counts = topology.Table[string, int64]
	text := func(n int64) string { return fmt.Sprint(n) }
	once := func(n int64) *string { return map[int64]*string{1: new("once")}[n] }
	pointers := topology.NewTopic("chosen-1", serde.String(), serde.JSON[*string]())
	for name, choose := range map[string]func(counts){
		"ToEach": func(c counts) {
			c.MapValues(text).Stream().ToEach(migrateTopic("chosen"), func(_, n string) string { return "chosen-" + n })
		},
		"TryMapValues": func(c counts) {
			c.Stream().TryMapValues(func(n int64) (string, error) {
				if n > 1 {
					return "", errors.New("too many")
				}
				return "once", nil
			}, topology.OnError(topology.Skip)).To(migrateTopic("chosen-1"))
		},
		"nil in a table":  func(c counts) { c.MapValues(once).To(pointers) },
		"nil in a stream": func(c counts) { c.Stream().MapValues(once).To(pointers) },
	} {
		t.Run(name, func(t *testing.T) {
			heldWorld(t, map[string]int32{"in": 1, "out": 1, "chosen-1": 1, "chosen-2": 1}, func(w heldShop) {
				counting := func(step int64) declaration {
					return func(b *topology.Builder) migrateStream {
						in := judgedIn(b)
						choose(in.GroupByKey().Aggregate("counts", serde.Int64(), migrateBound,
							func(_, _ string, n int64) int64 { return n + step }))
						return in
					}
				}
				w.processes(counting(2), w.record("in", 1, "a", "x"))
				right := migrateBinary(w.World, "shop", counting(1))
				right.Config.Guarantee = kolk.AtLeastOnce
				right.exits(verbs.CannotTell, "reconcile", "--topic=chosen-1").says("a crash makes records count twice")
			})
		})
	}
}
