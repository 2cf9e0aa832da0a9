//go:build scenarios

package verbs_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// failsIn returns a filter that fails for the value "bad" while broken has its name.
func failsIn(broken *atomic.Value, name string) func(_, v string) bool {
	return func(_, v string) bool {
		if names, _ := broken.Load().(string); v == "bad" && strings.Contains(names, name) {
			panic("no")
		}
		return true
	}
}

// branchedBehindDeduplicate writes each record once for each of five branches.
func branchedBehindDeduplicate(broken *atomic.Value) func() *topology.Builder {
	return ofStream(func(b *topology.Builder, s textStream) {
		to := func(s textStream, name string) {
			s.MapValues(func(v string) string { return name + " " + v }).To(tallyTopic("out"))
		}
		to(b.Table("rows", tallyTopic("in"), store.FiniteKeys(9)).Stream(), "table")
		to(b.Stream(tallyTopic("in")), "raw")
		s = s.Filter(failsIn(broken, "early"), topology.Named("early")).
			Deduplicate("seen", time.Hour, func(_, v string) string { return v })
		to(s.Filter(failsIn(broken, "check"), topology.Named("check")), "checked")
		to(s, "once")
		to(s.LookUpAsync("eta", topology.Calls{AtOnce: 1, Timeout: time.Second},
			func(_ context.Context, _, v string) (string, error) {
				if v == "bad" && strings.Contains(broken.Load().(string), "eta") {
					return "", errors.New("no")
				}
				return v, nil
			}), "called")
	})
}

func TestDLQRepairsALetterBehindDeduplicateInItsBranchAlone(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1, "out": 1, "dead": 1}, func(w *apptest.World) {
		var broken atomic.Value
		broken.Store("check eta")
		b := dlqBinary(w, "shop", branchedBehindDeduplicate(&broken))
		read := 0
		sent := func(want ...string) {
			t.Helper()
			w.Wait(15 * time.Second)
			var got []string
			for _, r := range w.Read("out")[read:] {
				got, read = append(got, string(r.Value)), read+1
				if slices.ContainsFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == "kolk.replay.node" }) {
					t.Errorf("the header has passed downstream: %v", r.Headers)
				}
			}
			if slices.Sort(got); !slices.Equal(got, want) {
				t.Fatalf("results %q, want %q", got, want)
			}
		}
		w.Send("in", "k=bad")
		b.whileRunning(func() { sent("once bad", "raw bad", "table bad") })
		dlqHas(b, `waiting; enters at "check"`, `waiting; enters at "eta"`) // also while no instance runs

		b.whileRunning(func() {
			dlqHas(b, `waiting; enters at "check"`, `waiting; enters at "eta"`)
			broken.Store("early") // so both copies fail before they get there
			b.ok("dlq", "replay", "--execute").says("sent: 2.")
			sent()
			dlqHas(b, "replayed", "replayed", `waiting; enters at "check"`, `waiting; enters at "eta"`)
			broken.Store("")
			b.ok("dlq", "replay", "--execute").says("sent: 2.")
			sent("called bad", "checked bad")
			b.ok("dlq", "replay", "--execute").says("sent: 0.")
			w.Send("in", "k=bad")
			sent("raw bad", "table bad")
		})

		// Another reader, like this one after a reset, has the original. It takes each copy for a
		// duplicate.
		dlqBinary(w, "audit", branchedBehindDeduplicate(&broken)).whileRunning(func() {
			sent(slices.Concat([]string{"called bad", "checked bad", "once bad"}, slices.Repeat([]string{"raw bad"}, 6),
				slices.Repeat([]string{"table bad"}, 6))...)
		})
	})
}

func TestDLQRefusesAReplayBesideAMemberThatIsTooOld(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1, "out": 1, "dead": 1}, func(w *apptest.World) {
		var broken atomic.Value
		broken.Store("check")
		b := dlqBinary(w, "shop", branchedBehindDeduplicate(&broken))
		w.Send("in", "k=bad")
		dlqRun(w, b)
		var version atomic.Int32
		version.Store(2)
		describeAs(w, &version)
		b.exits(verbs.Negative, "dlq", "replay", "--execute").says("0.3.0 or older", "stop all instances")
		if n := len(w.Read("in")); n != 1 {
			w.T.Errorf("the input has %d records after the refusal, want 1", n)
		}
	})
}

func TestDLQHoldsALetterWhoseWindowsHaveAllClosed(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1, "dead": 1}, func(w *apptest.World) {
		var broken atomic.Value
		broken.Store("check")
		b := dlqBinary(w, "shop", ofStream(func(_ *topology.Builder, s textStream) {
			s.Filter(failsIn(&broken, "check")).GroupByKey().Windowed(window.Hopping(time.Hour, 30*time.Minute)).Count("hours")
		}))
		sendTo(w, 0, 0, "k", "bad")
		sendTo(w, 0, 40*time.Minute, "k", "bad")
		sendTo(w, 0, 70*time.Minute, "k", "good")
		dlqRun(w, b)
		dlqHas(b, `dropped; late for "hours"`, `waiting; late for "hours"`)
		b.ok("dlq", "replay", "--execute").says("sent: 1.")
		b.ok("dlq", "replay", "--execute", "--state", "dropped").says("sent: 1.")
	})
}

func TestDLQNeverSendsADismissedLetter(t *testing.T) {
	t.Parallel()
	dlqWorld(t, func(w *apptest.World, b binary) {
		produce(w, []*kgo.Record{dlqLetter("shop", 0, "a"), dlqLetter("shop", 0, "a"), dlqLetter("shop", 1, "b"),
			dlqLetter("shop", 2, "c", "__streams.errors.topic", "", "kolk.sender", "hourly"), dlqLetter("audit", 3, "d")})
		b.exits(verbs.Usage, "dlq", "dismiss", "--execute").says("give the IDs")
		b.provenReadOnly().ok("dlq", "dismiss", "dead/0@0").says("Dismiss 1,", "Nothing was changed")
		b.ok("dlq", "dismiss", "dead/0@0", "dead/0@4", "--execute").says("dismissed: 1.")
		b.ok("dlq", "dismiss", "--state", "no-source", "--execute").says("dismissed: 1.")
		dlqHas(b, "dismissed", "twin", "risky"+dlqUnjudged, "dismissed", "foreign")
		b.ok("dlq", "replay", "--state", "risky", "--execute").says("sent: 1.")
		if in := w.Read("in"); len(in) != 1 || string(in[0].Value) != "b" {
			t.Errorf("the input has %v", in)
		}
	})
}

func TestDLQReplayAfterGrowthFindsTheState(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 2, "out": 1, "dead": 1}, func(w *apptest.World) {
		var broken atomic.Value
		broken.Store("check")
		declare := ofStream(func(_ *topology.Builder, s textStream) {
			s.Filter(failsIn(&broken, "check")).GroupByKey().
				Reduce("letters", store.FiniteKeys(99), func(a, b string) string { return a + b }).To(tallyTopic("out"))
		})
		old, grown := dlqBinary(w, "old", declare), dlqBinary(w, "grown", declare)
		migrateSend(w, "in", "good", 2, graph.Partition)
		migrateSend(w, "in", "bad", 2, graph.Partition)
		sendTo(w, 1-graph.Partition([]byte("stray"), 2), 0, "stray", "bad")
		dlqRun(w, old)
		old.ok("dlq", "list").says(fmt.Sprint(migrateKeys+1, " waiting"))
		dir := old.savepoint()
		savepointGrow(w, 4, "in")
		grown.restore(0, dir)
		broken.Store("")
		old.ok("dlq", "replay", "--execute").says(fmt.Sprintf("sent: %d.", migrateKeys), "has grown", "1 risky")
		dlqRun(w, grown)
		w.Same("results", collected(w), map[string]int64{"good": migrateKeys, "goodbad": migrateKeys})

		// After a reset, nothing tells how many partitions the topic had.
		key := "k"
		for graph.Partition([]byte(key), 4) != 3 {
			key += "k"
		}
		letter := dlqLetter("grown", 999, "late", "kolk.node", "letters")
		letter.Key = []byte(key)
		produce(w, []*kgo.Record{letter})
		grown.ok("reset", "--execute")
		dlqRun(w, grown)
		replay := []string{"dlq", "replay", "--execute", "--state", "before-reset"}
		grown.ok(replay...).says("sent: 0.", "1 risky")
		grown.ok(append(replay, "--by-key", "--state", "risky")...).says("sent: 1.")
		if !slices.ContainsFunc(w.Read("in"), func(r *kgo.Record) bool { return string(r.Key) == key && r.Partition == 3 }) {
			t.Error("the letter is not in the partition of its key")
		}
	})
}

// checkedBehindDeduplicate sends each value once to "out".
func checkedBehindDeduplicate(broken *atomic.Value) func() *topology.Builder {
	return ofStream(func(_ *topology.Builder, s textStream) {
		once(s).Filter(failsIn(broken, "check"), topology.Named("check")).To(tallyTopic("out"))
	})
}

func once(s textStream) textStream {
	return s.Deduplicate("seen", time.Hour, func(_, v string) string { return v })
}

// withLetter runs an application until the value "bad" has failed in "check", and mends that.
func withLetter(t *testing.T, value string, declare func(*atomic.Value) func() *topology.Builder,
	body func(*apptest.World, binary)) {
	savepointWorld(t, map[string]int32{"in": 1, "out": 1, "dead": 1}, func(w *apptest.World) {
		var broken atomic.Value
		broken.Store("check eta")
		b := dlqBinary(w, "shop", declare(&broken))
		w.Send("in", "k="+value)
		dlqRun(w, b)
		broken.Store("")
		body(w, b)
	})
}

func outHas(w *apptest.World, want string) {
	w.T.Helper()
	w.Wait(10 * time.Second)
	var got []string
	for _, r := range w.Read("out") {
		got = append(got, string(r.Value))
	}
	if strings.Join(got, " ") != want {
		w.T.Errorf("results %q, want %q", got, want)
	}
}

func TestDLQLetsNoLetterEnterWhoseRecordMayHavePassedSince(t *testing.T) {
	t.Parallel()
	withLetter(t, "bad", checkedBehindDeduplicate, func(w *apptest.World, b binary) {
		b.ok("reset", "--execute")
		unnamed := dlqLetter("", 0, "bad", "__streams.errors.partition", "0", "kolk.node", "check")
		unnamed.Timestamp = w.Read("in")[0].Timestamp
		produce(w, []*kgo.Record{unnamed})
		b.whileRunning(func() {
			outHas(w, "bad")
			for _, state := range []string{"before-reset,dropped,risky", "unnamed"} {
				b.ok("dlq", "replay", "--execute", "--state", state).says("sent: 1.")
				outHas(w, "bad")
			}
		})
	})
}

func TestDLQRepairsAPartThatDeduplicateHasNotSeen(t *testing.T) {
	t.Parallel()
	withLetter(t, "a bad c", func(broken *atomic.Value) func() *topology.Builder {
		return ofStream(func(_ *topology.Builder, s textStream) {
			once(s.FlatMapValues(strings.FieldsSeq).Filter(failsIn(broken, "check"))).To(tallyTopic("out"))
		})
	}, func(w *apptest.World, b binary) {
		dlqHas(b, `waiting; "seen" may drop what it has seen before`)
		b.ok("dlq", "replay", "--execute").says("sent: 1.")
		b.whileRunning(func() { outHas(w, "a c bad") })
	})
}

func TestDLQCallsANodeByItsAliasAndKeepsItsNameForScripts(t *testing.T) {
	t.Parallel()
	withLetter(t, "bad", func(broken *atomic.Value) func() *topology.Builder {
		return ofStream(func(_ *topology.Builder, s textStream) {
			once(s).Filter(failsIn(broken, "check")).To(tallyTopic("out"))
		})
	}, func(_ *apptest.World, b binary) {
		const name = "KSTREAM-FILTER-0000000002"
		for _, command := range []string{"list", "replay", "dismiss"} {
			o := b.ok("dlq", command, "dead/0@0").says("in/0@0 filter-2 k", `enters at "filter-2"`)
			if strings.Contains(o.stdout+o.stderr, name) {
				t.Errorf("dlq %s has both names:\n%s", command, o.stdout)
			}
		}
		b.ok("dlq", "list", "-o", "csv").says("in/0@0," + name + ",")
		b.ok("dlq", "list", "-o", "json").says(`"` + name + `"`)
	})
}

func TestDLQDoubtsAGeneratedNameBehindAFork(t *testing.T) {
	t.Parallel()
	withLetter(t, "bad", func(broken *atomic.Value) func() *topology.Builder {
		return ofStream(func(_ *topology.Builder, s textStream) {
			s = once(s)
			s.Filter(failsIn(broken, "other")).To(tallyTopic("out"))
			s.Filter(failsIn(broken, "check")).To(tallyTopic("out"))
		})
	}, func(w *apptest.World, b binary) {
		b.whileRunning(func() {
			b.ok("dlq", "replay", "--execute").says("sent: 0.", "1 risky")
			b.ok("dlq", "replay", "--execute", "--state", "risky").says("sent: 1.", "dlqrepair_test.go:")
			outHas(w, "bad bad")
		})
	})
}

func TestDLQHoldsWhatAMovedApplicationCannotTake(t *testing.T) {
	t.Parallel()
	withLetter(t, "bad", func(broken *atomic.Value) func() *topology.Builder {
		return ofStream(func(_ *topology.Builder, s textStream) {
			once(s).Filter(failsIn(broken, "check"), topology.Named("check"))
			s.GroupBy(func(_, v string) string { return v }).
				Reduce("last", store.FiniteKeys(9), func(_, v string) string { return v }).
				Filter(failsIn(broken, "eta")).To(tallyTopic("out"))
		})
	}, func(w *apptest.World, b binary) {
		savepointGrow(w, 2, "in")
		const cause = "the inputs have more partitions than the state of shop"
		b.ok("dlq", "list").says("2 dropped", `cannot enter at "check": `+cause, "no instance would read it: "+cause)
		b.ok("dlq", "replay", "--execute").says("sent: 0.")
		b.ok("dlq", "dismiss", "--state", "dropped", "--execute").says("dismissed: 0.", "2 are left out")
		b.ok("dlq", "dismiss", "dead/0@0", "--execute").says("dismissed: 1.")
	})
}

func TestDLQReplaysAtANodeWhileNoInstanceRuns(t *testing.T) {
	t.Parallel()
	withLetter(t, "bad", checkedBehindDeduplicate, func(w *apptest.World, b binary) {
		b.ok("dlq", "replay", "--execute").says("sent: 1.")
		b.whileRunning(func() { outHas(w, "bad") })
	})
}

func TestDLQDismissalWithoutATopologyCoversAllBranches(t *testing.T) {
	t.Parallel()
	withLetter(t, "bad", branchedBehindDeduplicate, func(w *apptest.World, b binary) {
		dlqBinary(w, "shop", nil).ok("dlq", "dismiss", "dead/0@0", "--execute").says("dismissed: 1.")
		dlqHas(b, "dismissed", "twin")
	})
}

func TestRestoreNamesALetterWhoseCopyWasNotProcessedYet(t *testing.T) {
	t.Parallel()
	withLetter(t, "bad", checkedBehindDeduplicate, func(w *apptest.World, b binary) {
		b.whileRunning(func() {
			b.ok("pause", "--execute")
			b.ok("dlq", "replay", "--execute").says("sent: 1.")
			w.Wait(time.Second)
			b.ok("savepoint", "restore", b.savepoint(), "--application=copy").says("lacks the records of 1 dead letters")
			b.ok("resume", "--execute")
			outHas(w, "bad")
			o := b.ok("savepoint", "restore", b.savepoint(), "--application=copy")
			if strings.Contains(o.stdout+o.stderr, "dead letters") {
				t.Errorf("after the copy was processed: %s", o.stdout)
			}
		})
	})
}

func TestDLQIgnoresTheNodeThatAnotherApplicationHasMeant(t *testing.T) {
	t.Parallel()
	withLetter(t, "good", checkedBehindDeduplicate, func(w *apptest.World, b binary) {
		letter := dlqLetter("shop", 7, "good", "__streams.errors.partition", "0", "kolk.node", "in-source",
			"kolk.replay.node", strings.Repeat("ab", 16)+" check")
		letter.Timestamp = w.Read("in")[0].Timestamp
		produce(w, []*kgo.Record{letter})
		b.whileRunning(func() {
			dlqHas(b, "waiting")
			b.ok("dlq", "replay", "--execute").says("sent: 1.")
			outHas(w, "good")
		})
	})
}

func TestDLQIsNotSureOfLatenessBeforeAChangeOfTime(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1, "dead": 1}, func(w *apptest.World) {
		var broken atomic.Value
		broken.Store("check")
		b := dlqBinary(w, "shop", ofStream(func(_ *topology.Builder, s textStream) {
			type record = processor.FixedKeyRecord[string, string]
			s.Filter(failsIn(&broken, "check")).MapRecordValues(func(r record) record { r.Time = time.Now(); return r }).
				GroupByKey().Windowed(window.Tumbling(time.Hour)).Count("hours")
		}))
		w.SendN(2, func(i int) *kgo.Record {
			return &kgo.Record{Topic: "in", Key: []byte("k"), Value: []byte([]string{"bad", "good"}[i]),
				Timestamp: time.Now().Add(-5 * time.Hour)}
		})
		dlqRun(w, b)
		b.ok("dlq", "replay", "--execute").says("sent: 1.")
	})
}

func TestDLQDismissalInOneBranchLeavesTheOther(t *testing.T) {
	t.Parallel()
	withLetter(t, "bad", func(broken *atomic.Value) func() *topology.Builder {
		return ofStream(func(_ *topology.Builder, s textStream) {
			s.Filter(failsIn(broken, "eta"), topology.Named("eta"))
			once(s).Filter(failsIn(broken, "check"), topology.Named("check")).To(tallyTopic("out"))
		})
	}, func(w *apptest.World, b binary) {
		b.ok("dlq", "dismiss", "dead/0@0", "--execute").says("dismissed: 1.")
		w.Wait(time.Second)
		restore := []string{"savepoint", "restore", b.savepoint(), "--application=copy"}
		b.ok(restore...).says("lacks the records of 1 dead letters")
		w.Wait(time.Second)
		b.whileRunning(func() {
			b.ok("dlq", "replay", "--execute").says("sent: 1.")
			outHas(w, "bad")
		})
		b.ok(restore...).says("lacks the records of 1 dead letters")
	})
}

func TestRestoreDoesNotMissTheTwinOfADismissedLetter(t *testing.T) {
	t.Parallel()
	withLetter(t, "bad", func(broken *atomic.Value) func() *topology.Builder {
		return ofStream(func(_ *topology.Builder, s textStream) {
			s.Filter(failsIn(broken, "eta"), topology.Named("eta"))
			s.Filter(failsIn(broken, "check"), topology.Named("check")).To(tallyTopic("out"))
		})
	}, func(w *apptest.World, b binary) {
		b.ok("dlq", "dismiss", "dead/0@0", "--execute").says("dismissed: 1.")
		w.Wait(time.Second)
		if o := b.ok("savepoint", "restore", b.savepoint(), "--application=copy"); strings.Contains(o.stdout, "lacks") {
			w.T.Error(o.stdout)
		}
	})
}

func TestDLQWarnsOfATableBehindADeduplicateThatPassesThePart(t *testing.T) {
	t.Parallel()
	withLetter(t, "a bad c", func(broken *atomic.Value) func() *topology.Builder {
		return ofStream(func(_ *topology.Builder, s textStream) {
			once(s.FlatMapValues(strings.FieldsSeq).Filter(failsIn(broken, "check"))).ToTable("rows", store.FiniteKeys(9))
		})
	}, func(_ *apptest.World, b binary) {
		b.ok("dlq", "replay", "--execute").says("sent: 0.", "1 risky")
		b.ok("dlq", "list").says(`may replace a newer row of "rows"`)
	})
}

func TestRestoreNamesALetterWhoseCopyWaitsInARepartitionTopic(t *testing.T) {
	t.Parallel()
	withLetter(t, "bad", func(broken *atomic.Value) func() *topology.Builder {
		return ofStream(func(_ *topology.Builder, s textStream) {
			once(s.SelectKey(func(_, v string) string { return v })).
				Filter(failsIn(broken, "check"), topology.Named("check")).To(tallyTopic("out"))
		})
	}, func(w *apptest.World, b binary) {
		b.whileRunning(func() {
			b.ok("pause", "--execute")
			b.ok("dlq", "replay", "--execute").says("sent: 1.")
			w.Wait(time.Second)
			b.ok("savepoint", "restore", b.savepoint(), "--application=copy").says("lacks the records of 1 dead letters")
		})
	})
}

func TestDLQHoldsALetterWhoseRecordTheHeirHasReadAgain(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 1, "out": 1, "dead": 1}, func(w *apptest.World) {
		var broken atomic.Value
		declare := ofStream(func(_ *topology.Builder, s textStream) {
			s.Filter(failsIn(&broken, "check")).To(tallyTopic("out"))
		})
		old, heir := dlqBinary(w, "shop", declare), dlqBinary(w, "shop2", declare)
		w.Send("in", "k=good")
		dlqRun(w, old)
		dir := old.savepoint()
		broken.Store("check")
		w.Send("in", "k=bad")
		dlqRun(w, old)
		broken.Store("")
		dlqHas(old, "waiting")
		plan := heir.ok("savepoint", "restore", dir, "--retire", "--execute")
		replay := old.ok("dlq", "replay", "--execute")
		dlqRun(w, heir)
		outHas(w, "good bad")
		plan.says("1 dead letters from after the savepoint, such as dead/0@0")
		replay.says("sent: 0.", "1 risky")
		old.ok("dlq", "list").says("may count twice in shop2")
	})
}

// withLaterLetter has the stopped application shop, and its savepoint from before the letter of
// in/0@1.
func withLaterLetter(t *testing.T, body func(w *apptest.World, shop binary, dir string)) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 1, "out": 1, "dead": 1}, func(w *apptest.World) {
		var broken atomic.Value
		shop := dlqBinary(w, "shop", ofStream(func(_ *topology.Builder, s textStream) {
			s.Filter(failsIn(&broken, "check")).To(tallyTopic("out"))
		}))
		w.Send("in", "k=good")
		dlqRun(w, shop)
		dir := shop.savepoint()
		broken.Store("check")
		w.Send("in", "k=bad")
		dlqRun(w, shop)
		broken.Store("")
		body(w, shop, dir)
	})
}

func TestRestoreCountsNoLetterWhoseRecordItSkips(t *testing.T) {
	withLaterLetter(t, func(_ *apptest.World, shop binary, dir string) {
		restore := func(from string) outcome {
			return shop.ok("savepoint", "restore", dir, "--application=shop2", "--from="+from)
		}
		restore("in/0@1").says("1 dead letters from after the savepoint")
		restore("in/0@2").lacks("after the savepoint")
		restore("in=latest").lacks("after the savepoint")
		shop.ok("dlq", "replay", "--execute").says("sent: 1.")
		restore("in/0@1").lacks("twice")
	})
}

func TestRestoreCountsTheLettersThatNoResetHasHeldBack(t *testing.T) {
	withLaterLetter(t, func(w *apptest.World, shop binary, dir string) {
		binaryOf(w, "shop", nil).ok("reset", "--execute")
		dlqHas(shop, "waiting")
		shop.ok("savepoint", "restore", dir).says("1 dead letters from after the savepoint")
		shop.ok("reset", "--execute")
		shop.ok("savepoint", "restore", dir).lacks("after the savepoint")
	})
}

func TestDLQIgnoresAVersionThatWasResetToTheEnd(t *testing.T) {
	withLaterLetter(t, func(_ *apptest.World, shop binary, _ string) {
		shop.ok("dualrun", "start", "v2", "--execute")
		shop.ok("dlq", "list").says("may count it twice")
		shop.ok("reset", "--application="+dualrunName, "--from=in=latest", "--execute")
		dlqHas(shop, "waiting")
	})
}
