package apptest

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

func TestMatchesAreCountedOnceThroughAFailoverAndADeploy(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words-a": 2, "more-a": 2, "totals": 1}, func(w *World) {
		handles, want := make(map[*Instance]store.KeyValueHandle[string, int64]), make(map[string]int64)
		start := func(expr string) *Instance {
			b, c := topology.New(), w.Config("app")
			table := b.StreamMatching(words, expr, 2, topology.From(topology.Latest)).GroupByKey().Count("counts", store.FiniteKeys(9))
			table.To(totals)
			c.Standbys, c.SessionTimeout, c.CloseTimeout = 1, 15*time.Second, 3*time.Second
			r := w.reached(b, c, 8001+len(handles)).Ready()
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
