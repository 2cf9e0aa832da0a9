//go:build scenarios

package apptest

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A table with topology.SourceIsChangelog is restored from its source topic. The tests compare the
// table with what it was before its disk was lost.

// answers joins each word with the row of its key.
func answers[V any](rows topology.Topic[string, V], opts ...topology.TableOption) *topology.Builder {
	b := topology.NewUnordered()
	t := b.Table("rows", rows, store.FiniteKeys(100), append(opts, topology.SourceIsChangelog())...)
	b.Stream(words).LeftJoinTable(t, func(v string, row *V) string {
		if row == nil {
			return v + ": none"
		}
		return fmt.Sprint(v, ": ", *row)
	}).To(topology.NewTopic("texts", serde.String(), serde.String()))
	return b
}

// answer asks for a row and returns what was found.
func (w *World) answer(key, question string) string {
	w.T.Helper()
	w.produce("words", []byte(key), []byte(question), 1000)
	w.Settled("app", "words")
	all := w.Read("texts")
	if len(all) == 0 {
		return ""
	}
	return string(all[len(all)-1].Value)
}

// A record that the policy let go has not replaced the row before. It does not replace the row in a
// restore either, and nothing is logged or counted again.
func TestFailedRecordsAreNoRowsAfterRestore(t *testing.T) {
	t.Parallel()
	for _, policy := range []topology.Policy{topology.Skip, topology.DeadLetter("dead")} {
		Run(t, map[string]int32{"words": 1, "texts": 1, "dead": 1}, func(w *World) {
			w.Create("numbers", 1, "cleanup.policy", "compact")
			c := w.Config("app")
			c.OnDecodeError, c.MaxIdle = policy, -1
			w.produce("numbers", []byte("k"), eight(7), 1000)
			w.produce("numbers", []byte("k"), []byte("bad"), 1001)
			r := w.Start(answers(numbers), c).Ready()
			w.Settled("app", "numbers")
			if got := w.answer("k", "before"); got != "before: 7" {
				t.Fatalf("got %q", got)
			}
			if err := r.Stop(); err != nil {
				t.Fatal(err)
			}
			dead := len(w.Read("dead"))
			c.StateDir = t.TempDir()
			w.Start(answers(numbers), c).Ready()
			if got := w.answer("k", "after"); got != "after: 7" {
				t.Errorf("after a restore: got %q", got)
			}
			if n := len(w.Read("dead")); n != dead {
				t.Errorf("%d dead letters, %d before the restore", n, dead)
			}
		})
	}
}

// Rows have the times that the topic's TimedBy gives them, also after a restore.
func TestExtractedTimesAfterRestore(t *testing.T) {
	t.Parallel()
	timed := numbers.TimedBy(func(_ string, n int64) time.Time { return time.UnixMilli(n) })
	others := topology.NewTopic("others", serde.String(), serde.Int64())
	Run(t, map[string]int32{"others": 1, "totals": 1}, func(w *World) {
		w.Create("numbers", 1, "cleanup.policy", "compact")
		job := func() *topology.Builder {
			b := topology.NewUnordered()
			l := b.Table("rows", timed, store.FiniteKeys(100), topology.SourceIsChangelog())
			r := b.Table("others", others, store.FiniteKeys(100))
			l.Join(r, func(a, b int64) int64 { return a + b }).Stream().To(totals)
			return b
		}
		c := w.Config("app")
		c.MaxIdle = -1
		r := w.Start(job(), c).Ready()
		w.produce("numbers", []byte("k"), eight(5_000_000), 1000)
		w.Settled("app", "numbers")
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		c.StateDir = t.TempDir()
		w.Start(job(), c).Ready()
		w.produce("others", []byte("k"), eight(1), 2000)
		w.Settled("app", "others")
		results := w.Read("totals")
		if len(results) != 1 || results[0].Timestamp.UnixMilli() != 5_000_000 {
			t.Errorf("results %v, want one with the time of the younger row, 5000000", results)
		}
	})
}

// A record that MaxAhead dropped is no row after a restore, though its time has come by then.
func TestRecordsAheadAreNoRowsAfterRestore(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		w.Create("numbers", 1, "cleanup.policy", "compact")
		c := w.Config("app")
		c.MaxAhead, c.MaxIdle = time.Minute, -1
		now := time.Now().UnixMilli()
		w.produce("numbers", []byte("k"), eight(7), now)
		w.produce("numbers", []byte("k"), eight(8), now+time.Hour.Milliseconds())
		r := w.Start(answers(numbers), c).Ready()
		w.Settled("app", "numbers")
		if got := w.answer("k", "before"); got != "before: 7" {
			t.Fatalf("got %q", got)
		}
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		w.Wait(2 * time.Hour)
		c.StateDir = t.TempDir()
		w.Start(answers(numbers), c).Ready()
		if got := w.answer("k", "after"); got != "after: 7" {
			t.Errorf("after a restore: got %q", got)
		}
	})
}

// A producer writes keys in other words than the topic's serde, and a value that stands for null.
// Reads find the rows, and deletes remove them.
func TestOtherEncodingsAfterRestore(t *testing.T) {
	t.Parallel()
	type place struct{ City, Street string }
	rows := topology.NewTopic("rows", serde.JSON[place](), serde.JSON[*int]())
	asks := topology.NewTopic("asks", serde.JSON[place](), serde.String())
	Run(t, map[string]int32{"asks": 1, "texts": 1}, func(w *World) {
		w.Create("rows", 1, "cleanup.policy", "compact")
		job := func() *topology.Builder {
			b := topology.NewUnordered()
			t := b.Table("kept", rows, store.FiniteKeys(100), topology.SourceIsChangelog())
			b.Stream(asks).LeftJoinTable(t, func(v string, row **int) string {
				if row == nil {
					return v + ": none"
				}
				return fmt.Sprint(v, ": ", **row)
			}).To(topology.NewTopic("texts", serde.JSON[place](), serde.String()))
			return b
		}
		c := w.Config("app")
		c.MaxIdle = -1
		w.produce("rows", []byte(`{ "Street": "s", "City": "c" }`), []byte("7"), 1000)
		w.produce("rows", []byte(`{"City":"gone","Street":"s"}`), []byte("8"), 1000)
		w.produce("rows", []byte(`{"City":"gone","Street":"s"}`), []byte("null"), 1001)
		for _, round := range []string{"before", "after"} {
			r := w.Start(job(), c).Ready()
			w.Settled("app", "rows")
			w.produce("asks", []byte(`{"City":"c","Street":"s"}`), []byte(round), 2000)
			w.produce("asks", []byte(`{"City":"gone","Street":"s"}`), []byte(round), 2000)
			w.Settled("app", "asks")
			var got []string
			for _, r := range w.Read("texts") {
				got = append(got, string(r.Value))
			}
			if want := []string{round + ": 7", round + ": none"}; len(got) < 2 || got[len(got)-2] != want[0] ||
				got[len(got)-1] != want[1] {
				t.Errorf("got %q, want %q", got, want)
			}
			if err := r.Stop(); err != nil {
				t.Fatal(err)
			}
			c.StateDir = t.TempDir()
		}
	})
}

// A local store comes back after the source topic has forgotten deletes that the store lacks. It
// must not be used.
func TestOldStoreIsReadAnewFromItsSource(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		w.Create("numbers", 1, "cleanup.policy", "compact", "delete.retention.ms", "600000")
		now := func() int64 { return time.Now().UnixMilli() }
		first := w.Config("app")
		first.MaxIdle = -1
		w.produce("numbers", []byte("anchor"), eight(0), now()) // the log goes on beginning here
		w.produce("numbers", []byte("k"), eight(7), now())
		r := w.Start(answers(numbers), first).Ready()
		w.Settled("app", "numbers")
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		second := first
		second.StateDir = t.TempDir()
		r = w.Start(answers(numbers), second).Ready()
		if err := w.Client.ProduceSync(w.T.Context(), &kgo.Record{Topic: "numbers", Key: []byte("k")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		w.produce("numbers", []byte("other"), eight(1), now())
		w.produce("numbers", []byte("other"), eight(2), now())
		w.Settled("app", "numbers")
		w.Wait(time.Hour)
		if got := w.answer("k", "second"); got != "second: none" {
			t.Fatalf("got %q", got)
		}
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		w.Compact()
		w.Start(answers(numbers), first).Ready()
		if got := w.answer("k", "first"); got != "first: none" {
			t.Errorf("back on the first disk: got %q", got)
		}
	})
}

// A table goes back to its own changelog, which lacks the records from the time when the source
// topic served as one.
func TestTableWithoutSourceAsChangelogAgainIsRefused(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		w.Create("numbers", 1, "cleanup.policy", "compact")
		own := func(opts ...topology.TableOption) *topology.Builder {
			b := topology.NewUnordered()
			rows := b.Table("rows", numbers, store.FiniteKeys(100), opts...)
			b.Stream(words).JoinTable(rows, func(v string, n int64) string { return fmt.Sprint(v, n) }).To(texts)
			return b
		}
		c := w.Config("app")
		for i, b := range []*topology.Builder{own(), answers(numbers)} {
			r := w.Start(b, c).Ready()
			w.produce("numbers", []byte("k"), eight(uint64(i)), 1000)
			w.Settled("app", "numbers")
			if err := r.Stop(); err != nil {
				t.Fatal(err)
			}
		}
		if err := w.Start(own(), c).Failed(); !errors.Is(err, kolk.ErrIncompatible) ||
			!strings.Contains(err.Error(), "SourceIsChangelog") {
			t.Errorf("got %v", err)
		}
		w.Start(own(store.Version(1)), c).Ready()
	})
}
