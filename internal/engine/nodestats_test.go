//go:build scenarios

package engine_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// worked returns what the operators have done, as text.
func (w *world) worked() (out []string) {
	for _, x := range w.NodeStats() {
		out = append(out, fmt.Sprintf("%s %d records, %v, dropped %v, dead letters %d", x.Node.Name, x.Records,
			x.Busy.Round(time.Millisecond), x.Dropped, x.DeadLetters))
	}
	return out
}

// The sampled records count for all others. The tenth sample is record 610.
func TestWorkIsEstimatedFromASample(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var recordsIn *int64
		w := newWorld(t, 1, func(w *world) {
			w.operator().Parents = w.nodes[:1]
			w.build = func(w *world, task *engine.Context) error {
				recordsIn = task.Drops().Node(w.operator()).RecordsIn()
				return nil
			}
			w.process = func(w *world, r *engine.Rec, key, value string) {
				<-time.After(time.Millisecond) // the source passes the record on
				*recordsIn++
				w.context().Current().SetNode(w.operator())
				<-time.After(2 * time.Millisecond)
			}
		})
		for i := range 620 {
			w.add(0, int64(i), "k=v@1")
		}
		w.run()
		want := []string{
			"in0 620 records, 610ms, dropped map[], dead letters 0",
			"operator 620 records, 1.22s, dropped map[], dead letters 0",
		}
		equal(t, "work", w.worked(), want)
		if err := w.Rollback(); err != nil {
			t.Fatal(err)
		}
		equal(t, "work after a rollback", w.worked(), want)
	})
}

// Timers are rare and may take long. So each call is measured, and counts once.
func TestWorkOfTimersIsMeasured(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, func(w *world) {
			w.operator().Parents = w.nodes[:1]
			w.build = func(w *world, task *engine.Context) error {
				second := func(int64) error { <-time.After(time.Second); return nil }
				for _, kind := range []clocks.Kind{clocks.PeriodicTimers, clocks.PeriodicWallTimers} {
					if _, err := task.Clocks().Every(1000, kind, w.operator(), second); err != nil {
						return err
					}
				}
				return nil
			}
		})
		w.add(0, 0, "k=v@100", "k=v@200", "k=v@1000", "k=v@1001") // due at 100 and 1000
		w.run()
		if err := w.Punctuate(w.wall + 1000); err != nil {
			t.Fatal(err)
		}
		equal(t, "work", w.worked(), []string{
			"in0 4 records, 0s, dropped map[], dead letters 0",
			"operator 4 records, 3s, dropped map[], dead letters 0",
		})
	})
}

func TestWorkHasDropsAndDeadLetters(t *testing.T) {
	w := newWorld(t, 1, func(w *world) {
		w.operator().Parents = w.nodes[:1]
		w.env.OnDecode = graph.Policy{Kind: graph.DeadLetter, Topic: "dead"}
	})
	w.add(0, 0, "k=bad@1", "k=good@1", "k=bad@1", "k=early@-1")
	w.run()
	equal(t, "work", w.worked(), []string{"in0 4 records, 0s, dropped map[no_time:1 skipped:2], dead letters 2"})
}
