//go:build scenarios

package apptest

import (
	"fmt"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

// An output, and a topic that records choose, get more partitions while the application runs. It
// uses them without a restart, and after one each key stays where it is.
func TestOutputWithNewPartitions(t *testing.T) {
	t.Parallel()
	texts := topology.NewTopic("texts", serde.String(), serde.String())
	for _, guarantee := range []kolk.Guarantee{kolk.ExactlyOnce, kolk.AtLeastOnce} {
		Run(t, map[string]int32{"words": 2, "totals": 1, "texts": 1}, func(w *World) {
			job := func() *topology.Builder {
				b := counting()
				b.Stream(words).ToEach(texts, func(string, string) string { return "texts" })
				return b
			}
			c := w.Config("app")
			c.Guarantee = guarantee
			r := w.Start(job(), c).Ready()
			send := func() {
				for i := range 20 {
					w.Send("words", fmt.Sprint("k", i, "="))
				}
				w.Settled("app", "words")
			}
			send()
			if _, err := w.Admin.UpdatePartitions(w.T.Context(), 8, "totals", "texts"); err != nil {
				t.Fatal(err)
			}
			w.Wait(2 * time.Minute)
			for _, topic := range []string{"totals", "texts"} {
				if got := r.notices("output " + topic); len(got) != 1 {
					t.Errorf("notices of %s: %q", topic, got)
				}
			}
			placed := func(rounds int) {
				t.Helper()
				for _, topic := range []string{"totals", "texts"} {
					records := w.Read(topic)
					if len(records) != 20*(1+rounds) {
						t.Errorf("%s has %d records after %d rounds", topic, len(records), 1+rounds)
					}
					right := make(map[string]int)
					for _, rec := range records {
						if rec.Partition == graph.Partition(rec.Key, 8) {
							right[string(rec.Key)]++
						}
					}
					for i := range 20 {
						key, want := fmt.Sprint("k", i), rounds
						if graph.Partition([]byte(key), 8) == 0 {
							want++ // it has always been there
						}
						if right[key] != want {
							t.Errorf("%s: %d records of %s lie in its partition, want %d", topic, right[key], key, want)
						}
					}
				}
			}
			send()
			placed(1)
			if err := r.Stop(); err != nil {
				t.Fatal(err)
			}
			r = w.Start(job(), c).Ready()
			send()
			placed(2)
			if got := r.notices("output"); len(got) != 0 {
				t.Errorf("notices after a restart: %q", got)
			}
		})
	}
}
