package worker

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/topology"
)

// Health counts records. The steps of a task's clocks are no records.
func TestClockStepsAreNotCountedAsRecords(t *testing.T) {
	b := topology.New()
	b.Stream(words).Process("tick", func() ticker { return ticker{new(int)} }).To(words)
	w := clocked(t, b, engine.Env{})
	task0 := w.tasks[0]
	task0.Start(0, 0, 0, meta.Meta{PartitionTime: -1})
	task0.Add(0, []engine.Record{{Key: []byte("a"), Value: []byte("b"), Time: eventTime}}, 1, 1)
	w.interrupt.Store(true) // process returns after one record or one step
	w.process()
	task0.Pursue(map[string]int64{"/tick": eventTime + 5})
	ends := progress.EndsOnly(map[progress.TopicPartition]int64{{Topic: "words"}: 1})
	if _, err := task0.Answer(task0.Question(0), ends); err != nil {
		t.Fatal(err)
	}
	before := task0.Wait(0).Reason
	for range 3 {
		w.process()
	}
	if before != engine.DueFirst || task0.Wait(0).Reason != engine.NoInput || w.reports.records != 1 {
		t.Errorf("%d records; the task waits for %v, and then for %v", w.reports.records, before, task0.Wait(0).Reason)
	}
}

// A poll that ends before its lane may ask again would spin.
func TestPollWaitsUntilALaneMayAsk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		soon, never := time.Now().Add(10*time.Millisecond), engine.Need{At: engine.Never}
		for name, c := range map[string]struct {
			lane lane
			want time.Duration
		}{
			"no need":            {lane{need: never}, time.Second},
			"a later need":       {lane{need: engine.Need{At: 300}, next: soon}, 300 * time.Millisecond},
			"a need of the past": {lane{need: engine.Need{At: -5}, next: soon}, 10 * time.Millisecond},
			"an urgent need":     {lane{need: engine.Need{IsUrgent: true, At: engine.Never}, next: soon}, 10 * time.Millisecond},
			"no pause":           {lane{need: engine.Need{IsUrgent: true}}, 0},
			"an open request":    {lane{need: engine.Need{IsUrgent: true}, isOpen: true}, time.Second},
		} {
			w := &Worker{clock: clock{start: time.Now()}, lanes: [lanes]lane{{need: never}, c.lane, {need: never}}}
			if got := w.untilSurvey(time.Second); got != c.want {
				t.Errorf("%s: %v, want %v", name, got, c.want)
			}
		}
	})
}
