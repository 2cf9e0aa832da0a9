//go:build scenarios

package onelog

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

type minuteTicker struct{ slowInit }

func (minuteTicker) Init(ctx *processor.Context[string, event]) error {
	ctx.Every(minute, processor.StreamTime, func(now time.Time) error {
		ctx.Forward(processor.Record[string, event]{Key: "tick", Value: event{Kind: now.UTC().Format("04:05")}, Time: now})
		return nil
	})
	return nil
}

func minuteTicks(repartitions bool) job {
	return ordered(func(b *topology.Builder) {
		s := b.Stream(in)
		if repartitions {
			s = s.Repartition("moved")
		}
		kinds(s.Process("tick", func() minuteTicker { return minuteTicker{} }).Stream)
	})
}

func TestPunctuatorKeepsItsScheduleWhenADeployAddsARepartition(t *testing.T) {
	for name, restarts := range map[string]bool{"at once": false, "after a restart": true} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				run := func(j job) {
					r := w.start(kolk.Config{}, j)
					w.Wait(2 * second)
					w.OK(r.Stop())
				}
				w.send(in, event{ID: "a", At: w.at(10*second - hour)})
				run(minuteTicks(false))
				if restarts {
					run(minuteTicks(true))
				}
				w.send(in, event{ID: "a", At: w.at(90*second - hour)})
				w.start(kolk.Config{}, minuteTicks(true))
				w.Wait(2 * second)
				w.expect("tick=00:10", "tick=01:00")
			})
		})
	}
}

// The driver commits the upstream task before it opens the new one.
func TestProcessorInheritsItsClockFromATaskThatHasCommittedSince(t *testing.T) {
	d := topologytest.New(t, build(t, minuteTicks(false)), topologytest.Partitions(1))
	start := d.At(-hour).Truncate(hour)
	d.Input(in).Send("a", event{At: start.Add(10 * second)})
	ticks := d.Output(out)
	ticks.Next("tick", "00:10")
	err := d.Upgrade(build(t, minuteTicks(true)))
	if err != nil {
		t.Fatal(err)
	}
	d.Input(in).Send("a", event{At: start.Add(90 * second)})
	ticks.Next("tick", "01:00")
	ticks.None()
}

func TestRowExpiresOnTimeWhenADeployAddsARepartition(t *testing.T) {
	counts := func(repartitions bool) *topology.Topology {
		return build(t, ordered(func(b *topology.Builder) {
			s := b.Stream(in)
			if repartitions {
				s = s.Repartition("moved")
			}
			s.GroupByKey().Count("n", store.TTL(8*second)).MapValues(text).To(out)
		}))
	}
	for _, repartitions := range []bool{false, true} {
		d := topologytest.New(t, counts(false), topologytest.Partitions(1))
		start := d.At(-hour).Truncate(hour)
		d.Input(in).Send("a", event{At: start.Add(second / 2)})
		results := d.Output(out)
		results.Next("a", "1")
		err := d.Upgrade(counts(repartitions))
		if err != nil {
			t.Fatal(err)
		}
		d.Input(in).Send("b", event{At: start.Add(minute)})
		got, want := results.Take(), start.Add(9*second)
		if len(got) != 2 || got[0].Key != "a" || !got[0].Time.Equal(want) {
			t.Errorf("repartitions=%v: got %v, want the delete of a at %v, and then b", repartitions, got, want)
		}
	}
}

// The other task shows that time has reached 03:30, and the next row takes the clock there.
func TestRowOfATableLetsAPunctuatorSkipNoTick(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		early, late := keyIn("early", 0, 2), keyIn("late", 1, 2)
		w.send(rows, event{ID: early, At: w.at(5*second - hour)}, event{ID: early, At: w.at(10*minute - hour)})
		w.send(in, event{ID: early, At: w.at(10*second - hour)}, event{ID: late, At: w.at(210*second - hour)})
		w.start(kolk.Config{}, ordered(func(b *topology.Builder) {
			joined := b.Stream(in).Repartition("moved").
				JoinTable(b.Table("rows", rows, store.FiniteKeys(10)), func(e, _ event) event { return e })
			kinds(joined.Process("tick", func() minuteTicker { return minuteTicker{} }).Stream)
		}))
		w.Wait(5 * second)
		w.expect("tick=00:10", "tick=01:00", "tick=02:00", "tick=03:00", "tick=03:30")
	})
}
