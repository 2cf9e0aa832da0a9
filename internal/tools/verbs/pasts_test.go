//go:build scenarios

package verbs_test

import (
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// These tests are about pasts of an application that a recomputation does not repeat.

func TestResultsFromBeforeARestoreAreNotLeftOut(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1, "last": 1}, func(w heldShop) {
		shop, dir := w.processes(judgedEvents(""), w.twoEvents()...), w.T.TempDir()+"/saved"
		shop.ok("savepoint", "create", dir, "--execute")
		shop.ok("reset", "--execute")
		shop.ok("savepoint", "restore", dir, "--execute")
		shop.ok("reconcile", "--topic=out").says("topic out equal 2")
		migrateBinary(w.World, "shop", judgedEvents("y")).exits(verbs.CannotTell, "reconcile", "--topic=out", "-o", "json").
			finds("topic out b unknown")
	})
}

func TestResultsOfAnHeirAreNoDifference(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1, "last": 1}, func(w heldShop) {
		shop := w.cutOver()
		next := w.run(dualrunName, judgedEvents(""))
		w.send(w.record("in", 3, "a", "z"))
		w.Wait(5 * time.Second)
		w.OK(next.Stop())
		shop.exits(verbs.CannotTell, "reconcile").says(dualrunName + " has taken the topic over")

		shop.ok("dualrun", "cutover", "v2", "--back", "--resend", "--execute")
		w.processes(judgedEvents("")).exits(verbs.CannotTell, "reconcile").says("topic last equal 2", "--resend")
		migrateBinary(w.World, "shop", judgedEvents("y")).exits(verbs.Negative, "reconcile", "--topic=out")
	})
}

func TestCopyIsADifferenceOnlyIfAllCutoversAreKnownToHaveHadACut(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1, "last": 1}, func(w heldShop) {
		shop := w.cutOver()
		w.run("shop", judgedEvents(""))
		w.run(dualrunName, judgedEvents(""))
		shop.ok("dualrun", "cutover", "v2", "--back", "--execute")
		shop.ok("reconcile")
		w.send(w.record("out", 1, "a", "x"))
		shop.exits(verbs.Negative, "reconcile", "-o", "json").finds("topic out a extra")

		// Release 598abfd writes this role after any cut-over.
		pauses := pausesOf(w.World, "shop")
		role, err := pauses.Role(w.T.Context())
		w.OK(err)
		_, err = pauses.SetRole(w.T.Context(), role.Generation, pause.Role{IsLive: true, IsStarted: true})
		w.OK(err)
		shop.exits(verbs.CannotTell, "reconcile").says("--resend")
	})
}

func TestRestoreKeepsTheListOfChosenTopics(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1, "pay-eu": 1, "pay-us": 1}, func(w heldShop) {
		shop := w.processes(judgedPayments(""), w.record("in", 1, "a", "us"))
		dir := shop.savepoint()
		shop.ok("reset", "--execute")
		shop.ok("savepoint", "restore", dir, "--execute")
		shop.ok("reconcile").says("topic pay-us equal 1")
		w.processes(judgedPayments(""), w.record("in", 2, "b", "eu")).ok("reconcile").says("topic pay-eu equal 1")
		migrateBinary(w.World, "shop", judgedPayments("us")).exits(verbs.CannotTell, "reconcile", "-o", "json").
			finds("topic pay-us a unknown")
	})
}

// misrouted is judgedPayments with all records in the topic pay-xx.
func misrouted(b *topology.Builder) migrateStream {
	in := judgedIn(b)
	in.FilterValues(func(string) bool { return true }).
		ToEach(migrateTopic("pay"), func(_, _ string) string { return "pay-xx" })
	return in
}

func TestTopicsThatWereChosenAfterTheSavepointCount(t *testing.T) {
	const found = "topic pay-xx b unknown"
	for name, check := range map[string]func(w heldShop, shop binary, dir string){
		"reset": func(w heldShop, shop binary, dir string) {
			shop.ok("reset", "--execute")
			shop.restore(0, dir)
			w.processes(judgedPayments("")).exits(verbs.CannotTell, "reconcile", "-o", "json").finds(found).
				lacks("an earlier run")
		},
		"two resets": func(w heldShop, shop binary, dir string) {
			shop.ok("reset", "--execute")
			w.processes(judgedPayments("")).exits(verbs.CannotTell, "reconcile").lacks("pay-xx") // not without a restore
			shop.ok("reset", "--execute")
			shop.restore(0, dir)
			shop.exits(verbs.CannotTell, "reconcile").says("topic pay-xx cannot tell").lacks("an earlier run")
		},
		"retire": func(w heldShop, shop binary, dir string) {
			shop.restore(0, dir, "--application=next", "--retire")
			w.run("next", judgedPayments(""))
			w.Wait(5 * time.Second)
			shop.exits(verbs.CannotTell, "reconcile", "--application=next", "-o", "json").
				finds("topic out b unknown", found).lacks("an earlier run")
		},
		"another name": func(w heldShop, shop binary, dir string) {
			shop.restore(0, dir, "--application=next")
			shop.exits(verbs.CannotTell, "reconcile", "--application=next").says("complete only from")
		},
		"dual run": func(w heldShop, shop binary, dir string) {
			shop.ok("dualrun", "start", "v2", "--savepoint", dir, "--execute")
			w.run("shop", misrouted)
			w.run(dualrunName, judgedPayments(""))
			shop.ok("dualrun", "cutover", "v2", "--execute")
			shop.exits(verbs.CannotTell, "reconcile", "--application", dualrunName).
				says("topic pay-xx cannot tell").lacks("an earlier run")
		},
		"offsets that are gone": func(w heldShop, shop binary, _ string) {
			shop.ok("reset", "--execute")
			dir := w.processes(judgedPayments("")).savepoint()
			w.processes(misrouted, w.record("in", 3, "c", "eu"))
			_, err := w.Admin.DeleteGroup(w.T.Context(), "shop")
			w.OK(err)
			shop.restore(0, dir)
			shop.exits(verbs.CannotTell, "reconcile").says("complete only from")
		},
		"a name that was reset before": func(w heldShop, shop binary, dir string) {
			shop.restore(0, dir, "--application=next", "--retire")
			shop.ok("reset", "--application=next", "--execute")
			shop.restore(0, dir, "--application=next")
			shop.exits(verbs.CannotTell, "reconcile", "--application=next").says("complete only from")
		},
		"heir without offsets": func(w heldShop, shop binary, dir string) {
			shop.restore(0, dir, "--application=next", "--retire")
			_, err := w.Admin.DeleteGroup(w.T.Context(), "next")
			w.OK(err)
			shop.ok("resume", "--execute")
			shop.exits(verbs.Negative, "reconcile").says("complete only from") // shop itself has misrouted a payment
		},
		"heir that is reset": func(w heldShop, shop binary, dir string) {
			shop.restore(0, dir, "--application=next", "--retire")
			shop.ok("reset", "--application=next", "--execute")
			shop.ok("resume", "--execute")
			shop.exits(verbs.Negative, "reconcile").says("complete only from")
		},
		"run without a list": func(w heldShop, shop binary, dir string) {
			w.processes(judgedIn, w.record("in", 3, "c", "eu"))
			shop.ok("reset", "--execute")
			shop.restore(0, dir)
			shop.exits(verbs.CannotTell, "reconcile").says("complete only from")
		},
	} {
		t.Run(name, func(t *testing.T) {
			heldWorld(t, map[string]int32{"in": 1, "out": 1, "pay-eu": 1, "pay-xx": 1}, func(w heldShop) {
				shop := w.processes(judgedPayments(""), w.record("in", 1, "a", "eu"))
				dir := shop.savepoint()
				w.processes(misrouted, w.record("in", 2, "b", "eu"))
				check(w, shop, dir)
			})
		})
	}
}

func seconds(s migrateStream) migrateStream {
	return s.GroupByKey().Windowed(window.Tumbling(time.Second).Grace(time.Second)).Reduce("seconds", migrateJoin).
		Final().ByKey(func(_ window.Key[string], v string) string { return v })
}

// A copy may come back after its window has closed, and the log does not say whether it did.
func TestRecordInALoopMayBeLate(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1, "back": 1}, func(w heldShop) {
		version := func(change func(string) string) declaration {
			return func(b *topology.Builder) migrateStream {
				in := judgedIn(b)
				in.To(migrateTopic("back"))
				return seconds(in.Merge(b.Stream(migrateTopic("back"))).MapValues(change))
			}
		}
		w.processes(version(strings.ToLower), w.record("in", 1, "k", "x"), w.record("in", 20, "k", "y")).ok("reconcile")
		migrateBinary(w.World, "shop", version(strings.ToUpper)).exits(verbs.CannotTell, "reconcile").
			says("topic back equal 2", "is not promised")
	})
}

func TestFunctionAfterARepartitionThatKeepsTimesExcusesNoRow(t *testing.T) {
	reconcileShiftedAfterRepartition(t, 0, verbs.Negative)
}

func TestRecordThatIsSetBackAfterARepartitionMayBeLate(t *testing.T) {
	reconcileShiftedAfterRepartition(t, -time.Second, verbs.CannotTell)
}

// reconcileShiftedAfterRepartition checks the exit code of a build with other results.
func reconcileShiftedAfterRepartition(t *testing.T, shift time.Duration, want int) {
	heldWorld(t, map[string]int32{"in": 2, "out": 1}, func(w heldShop) {
		type record = processor.FixedKeyRecord[string, string]
		version := func(change func(string) string) declaration {
			return func(b *topology.Builder) migrateStream {
				return seconds(inOrder(judgedIn)(b).Repartition("again").MapRecordValues(func(r record) record {
					r.Time = r.Time.Add(shift)
					return r.WithValue(change(r.Value))
				}))
			}
		}
		w.processes(version(strings.ToLower), w.record("in", 20, "a", "x"), w.record("in", 40, "a", "y"),
			w.record("in", 60, "a", "z")).ok("reconcile")
		migrateBinary(w.World, "shop", version(strings.ToUpper)).exits(want, "reconcile")
	})
}

// The erased id lets a record pass again, under any key.
func TestErasedIDOfADeduplicationConcernsAllKeys(t *testing.T) {
	apptest.Run(t, map[string]int32{"in": 1}, func(w *apptest.World) {
		r := newStateRig(w, ofStream(func(_ *topology.Builder, s textStream) {
			s.Deduplicate("seen", time.Hour, func(_, id string) string { return id }).GroupByKey().
				Count("counts", migrateBound)
		}))
		r.run("a")
		w.Send("in", "alice=p7")
		w.Wait(3 * time.Second)
		r.correct(0, "erase", "seen", "p7").says("Committed")
		w.Send("in", "bob=p7")
		w.Wait(3 * time.Second)
		r.exits(verbs.CannotTell, "reconcile", "-o", "json").finds("store counts bob unknown").says("`state erase`")
	})
}
