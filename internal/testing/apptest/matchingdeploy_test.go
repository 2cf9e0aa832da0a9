//go:build scenarios

package apptest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

func TestMatchesAreCountedOnceThroughAFailoverAndADeploy(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words-a": 2, "more-a": 2, "totals": 1}, func(w *World) {
		handles, want := make(map[*Instance]store.KeyValueHandle[string, int64]), make(map[string]int64)
		start := func(expr string) *Instance {
			b, c := topology.NewUnordered(), w.Config("app")
			table := b.StreamMatching(words, expr, 2, topology.From(topology.Latest)).GroupByKey().Count("counts", store.FiniteKeys(9))
			table.To(totals)
			c.Standbys, c.SessionTimeout, c.CloseTimeout = 1, 15*time.Second, 3*time.Second
			r := w.Reached(b, c, 8001+len(handles)).Ready()
			handles[r] = table.Store()
			return r
		}
		send := func(topics ...string) {
			for _, topic := range topics {
				for _, key := range []string{"a", "b", "c", "d"} {
					w.Send(topic, key+"=")
					want[key]++
				}
			}
		}
		check := func(when string, r *Instance, after time.Duration) {
			w.Wait(after)
			w.Same(when, w.Counts("totals"), want)
			for key := range want {
				if n, _, err := r.App.Store(handles[r]).Get(store.AllowStale(w.T.Context(), time.Minute), key); n != want[key] {
					w.T.Errorf("%s: %s is %d, %v; want %d", when, key, n, err, want[key])
				}
			}
		}
		w.Send("words-a", "old=")
		leader, old := start(`words-.*`), start(`words-.*`)
		w.Create("words-b", 2)
		send("words-a", "words-b")
		check("a new topic", old, 15*time.Second)

		leader.Cable.Unplug()
		_ = leader.Stop() // it cannot leave the group
		check("without the leader", old, 0)
		w.Create("words-c", 2)
		send("words-a", "words-c")
		check("a new leader", old, 30*time.Second)

		wider := start(`(words|more)-.*`)
		send("words-b", "more-a")
		w.Wait(5 * time.Second)
		w.OK(old.Stop())
		check("a wider pattern", wider, 15*time.Second)

		old = start(`words-.*`)
		w.OK(wider.Stop())
		send("words-c")
		check("a rollback", old, 15*time.Second)

		wider = start(`(words|more)-.*`)
		send("more-a")
		w.OK(old.Stop())
		check("the second deploy", wider, 15*time.Second)
	})
}

func TestMatchesThatSpellKeysDifferentlyAreReported(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words-a": 2, "words-b": 2, "words-c": 2, "totals": 1}, func(w *World) {
		want := make(map[string]int64)
		for i := range 10 {
			want[fmt.Sprint(i)] = 2 // the first match stays empty
			w.Send("words-b", fmt.Sprintf(`"%d"=`, i))
			w.Send("words-c", fmt.Sprintf(` "%d"=`, i))
		}
		notices := func(app string, in topology.Topic[string, string]) string {
			b := topology.NewUnordered()
			b.StreamMatching(in, `words-.*`, 2).GroupByKey().Count("counts", store.FiniteKeys(99)).To(totals)
			c := w.Config(app)
			c.SharedOutputs = []string{"totals"}
			r := w.Start(b, c).Ready()
			defer r.Stop()
			w.Wait(5 * time.Second)
			return fmt.Sprint(r.App.Health().Notices)
		}
		in := topology.NewTopic("words", serde.JSON[string](), serde.String())
		if got := notices("split", in); !strings.Contains(got, "words-b and words-c") || !strings.Contains(got, "Repartitioned") {
			w.T.Errorf("notices: %s", got)
		}
		if got := notices("whole", in.Repartitioned()); got != "[]" {
			w.T.Errorf("after the remedy: %s", got)
		}
		w.Same("counts", w.Counts("totals"), want)
	})
}
