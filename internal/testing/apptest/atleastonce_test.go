//go:build scenarios

package apptest

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// countingPairs joins two streams, and counts the results by key in the same task.
func countingPairs() *topology.Builder {
	text := func(name string) topology.Topic[string, string] {
		return topology.NewTopic(name, serde.String(), serde.String())
	}
	show := func(v *string) string {
		if v == nil {
			return "-"
		}
		return *v
	}
	b := topology.NewUnordered()
	pairs := b.Stream(text("left")).OuterJoin("both", b.Stream(text("right")), window.Within(10*time.Second),
		func(l, r *string) string { return show(l) + "+" + show(r) })
	pairs.To(text("pairs"))
	pairs.GroupByKey().Count("counts", store.FiniteKeys(100))
	return b
}

// refuse makes the broker refuse the records of a topic, as if a replica was missing.
func (w *World) refuse(topic string) *kfake.FaultHandle {
	return w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Topic: topic, Err: kerr.NotEnoughReplicas, Count: -1})
}

// joinAtLeastOnce runs countingPairs at-least-once. The first instance dies in the middle of a
// commit: one changelog does not get its records. Another instance goes on.
func joinAtLeastOnce(t *testing.T, missing string, before, dying, after func(at func(string, int64, string, string)),
) (pairs []string, counts map[string]int64) {
	Run(t, map[string]int32{"left": 1, "right": 1, "pairs": 1}, func(w *World) {
		at := func(topic string, second int64, key, value string) {
			w.produce(topic, []byte(key), []byte(value), eventTime+1000*second)
		}
		c := w.Config("app")
		c.Guarantee, c.CommitEvery, c.MaxIdle = kolk.AtLeastOnce, time.Second, 100*time.Millisecond
		first := w.Start(countingPairs(), c).Ready()
		before(at)
		w.Settled("app", "left", "right")
		refused := w.refuse(missing)
		dying(at)
		w.Wait(5 * time.Second)
		first.Cable.Unplug()
		refused.Remove()
		after(at)
		c.StateDir = t.TempDir()
		heir := w.Start(countingPairs(), c)
		w.Settled("app", "left", "right")
		if err := heir.Stop(); err != nil {
			t.Error(err)
		}
		for _, r := range w.Read("pairs") {
			pairs = append(pairs, string(r.Value))
		}
		counts = w.Counts("app-counts-changelog")
	})
	return pairs, counts
}

// At-least-once, a task dies while its changes are written. The changelog of the unmatched records
// has a record whose partner comes first when the records are processed again. The record is not
// sent as unmatched.
func TestRecordWithPartnerIsNotSentAsUnmatchedAfterCrash(t *testing.T) {
	t.Parallel()
	pairs, _ := joinAtLeastOnce(t, "app-both-outer-this-join-store-changelog",
		func(at func(string, int64, string, string)) { at("left", 0, "first", "first") },
		func(at func(string, int64, string, string)) { at("left", 2, "a", "later") },
		func(at func(string, int64, string, string)) {
			at("right", 1, "a", "earlier")
			at("left", 100, "last", "last")
		})
	if !slices.Contains(pairs, "later+earlier") || slices.Contains(pairs, "later+-") || slices.Contains(pairs, "-+earlier") {
		t.Errorf("got %q", pairs)
	}
}

// At-least-once, a task dies while its changes are written. The changelog of the join no longer has
// the record that was sent, and the count of this record is lost. The record is still counted.
func TestSentRecordIsCountedAfterCrash(t *testing.T) {
	t.Parallel()
	_, counts := joinAtLeastOnce(t, "app-counts-changelog",
		func(at func(string, int64, string, string)) { at("left", 1, "a", "alone") },
		func(at func(string, int64, string, string)) { at("left", 100, "last", "last") },
		func(at func(string, int64, string, string)) { at("left", 200, "end", "end") })
	if counts["a"] < 1 {
		t.Errorf("the unmatched record is not counted: %v", counts)
	}
}

var seeds = store.NewKeyValue("seeds", serde.String(), serde.String(), store.FiniteKeys(10))

// seeder writes to its store when it begins.
type seeder struct{}

func (seeder) Init(ctx *processor.Context[string, string]) error {
	ctx.Store(seeds).Put("seed", "1")
	return nil
}

func (seeder) Process(*processor.Context[string, string], processor.Record[string, string]) error {
	return nil
}

// At-least-once, an instance dies in its first commit, after the Init of a processor has written to
// a new store. The next instance starts, and commits what Init writes although no record comes.
func TestStartAfterCrashInFirstCommit(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1}, func(w *World) {
		c := w.Config("app")
		c.Guarantee, c.CommitEvery = kolk.AtLeastOnce, time.Second
		seeding := func() *topology.Builder {
			b := topology.NewUnordered()
			b.Stream(words).Process("seed", func() seeder { return seeder{} }, seeds)
			return b
		}
		refused := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.OffsetCommit}, Err: kerr.CoordinatorNotAvailable, Count: -1})
		first := w.Start(seeding(), c)
		w.Wait(5 * time.Second)
		first.Cable.Unplug()
		refused.Remove()
		c.StateDir = t.TempDir()
		heir := w.Start(seeding(), c).Ready()
		w.Wait(5 * time.Second)
		if n := len(w.Read("app-seeds-changelog")); n != 1 {
			t.Errorf("%d records in the changelog", n)
		}
		if err := heir.Stop(); err != nil {
			t.Error(err)
		}
	})
}

// At-least-once, the broker commits offsets and does not say so, for longer than a request is
// repeated. An instance that dies then has not written an older state than that of the offsets.
func TestNothingIsLostAfterUnansweredCommit(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		const n = 10
		var seen atomic.Int64
		job := func() *topology.Builder {
			b := topology.NewUnordered()
			b.Stream(words).Filter(func(_, _ string) bool {
				if seen.Add(1) > 1+n { // a record is processed again, and only few fit into a commit
					<-time.After(400 * time.Millisecond)
				}
				return true
			}).GroupByKey().Count("counts", store.FiniteKeys(100)).To(totals)
			return b
		}
		c := w.Config("app")
		c.Guarantee, c.CommitEvery = kolk.AtLeastOnce, time.Second
		first := w.Start(job(), c).Ready()
		w.Send("words", "a=")
		w.Settled("app", "words")
		unanswered := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.OffsetCommit}, Err: kerr.RequestTimedOut, Count: -1})
		w.Send("words", slices.Repeat([]string{"a="}, n)...)
		w.Wait(14 * time.Second)
		first.Cable.Unplug()
		unanswered.Remove()
		c.StateDir = t.TempDir()
		heir := w.Start(job(), c)
		w.Send("words", "a=")
		w.Settled("app", "words")
		if err := heir.Stop(); err != nil {
			t.Error(err)
		}
		if got := w.Counts("totals")["a"]; got < n+2 {
			t.Errorf("counted %d of %d records", got, n+2)
		}
	})
}

// At-least-once, a task dies after it has written its changes and before it has committed. One of
// the changes was of a late window. Records of an earlier one are still counted when they
// come: by the committed stream time, their window is open.
func TestWindowIsOpenAgainAfterCrash(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		counting := func() *topology.Builder {
			b := topology.NewUnordered()
			b.Stream(words).Merge(b.Stream(texts)).GroupByKey().Windowed(window.Tumbling(10 * time.Second)).Count("counts")
			return b
		}
		c := w.Config("app")
		c.Guarantee, c.CommitEvery, c.MaxIdle = kolk.AtLeastOnce, time.Second, 100*time.Millisecond
		first := w.Start(counting(), c).Ready()
		w.produce("words", []byte("first"), nil, eventTime)
		w.Settled("app", "words", "texts")
		refused := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.OffsetCommit}, Err: kerr.CoordinatorNotAvailable, Count: -1})
		w.produce("words", []byte("late"), []byte("x"), eventTime+1_000_000)
		w.Wait(5 * time.Second)
		first.Cable.Unplug()
		refused.Remove()
		w.produce("texts", []byte("early"), []byte("x"), eventTime+1000)
		c.StateDir = t.TempDir()
		heir := w.Start(counting(), c)
		w.Settled("app", "words", "texts")
		if err := heir.Stop(); err != nil {
			t.Error(err)
		}
		counts := make(map[string]int64)
		for _, r := range w.Read("app-counts-changelog") {
			key, _, _ := strings.Cut(string(r.Key), "\x00")
			counts[key]++
		}
		if counts["early"] != 1 || counts["late"] != 2 {
			t.Errorf("the changes in the changelog: %v", counts)
		}
	})
}
