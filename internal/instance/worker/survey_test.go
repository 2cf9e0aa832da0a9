//go:build scenarios

package worker

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/operator/buffer"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store/memstore"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// Health counts records. The steps of a task's clocks are no records.
func TestClockStepsAreNotCountedAsRecords(t *testing.T) {
	b := topology.NewUnordered()
	b.Stream(words).Process("tick", func() ticker { return ticker{new(int)} }).To(words)
	w := clocked(t, b, engine.Env{})
	task0 := w.tasks[0]
	task0.Start(0, 0, 0, meta.Meta{PartitionTime: -1})
	task0.Add(0, []engine.Record{{Key: []byte("a"), Value: []byte("b"), Time: eventTime}}, 1, 1)
	w.interrupt.Store(true) // process returns after one record or one step
	w.process()
	task0.StopAt(engine.Stop{Clocks: clocks.Goal{AtLeast: map[string]int64{"/tick": eventTime + 5}}})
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
		soon, never := time.Now().Add(10*time.Millisecond), clocks.Need{At: engine.Never}
		for name, c := range map[string]struct {
			lane lane
			want time.Duration
		}{
			"no need":            {lane{need: never}, time.Second},
			"a later need":       {lane{need: clocks.Need{At: 300}, next: soon}, 300 * time.Millisecond},
			"a need of the past": {lane{need: clocks.Need{At: -5}, next: soon}, 10 * time.Millisecond},
			"an urgent need":     {lane{need: clocks.Need{IsUrgent: true, At: engine.Never}, next: soon}, 10 * time.Millisecond},
			"no pause":           {lane{need: clocks.Need{IsUrgent: true}}, 0},
			"an open request":    {lane{need: clocks.Need{IsUrgent: true}, isOpen: true}, time.Second},
		} {
			w := &Worker{clock: clock{start: time.Now()}, lanes: [lanes]lane{{need: never}, c.lane, {need: never}}}
			if got := w.untilSurvey(time.Second, time.Time{}); got != c.want {
				t.Errorf("%s: %v, want %v", name, got, c.want)
			}
		}
	})
}

func TestSurveyThatLacksAnEndDoesNotSettleAPause(t *testing.T) {
	b := topology.NewUnordered()
	b.Stream(words).Process("tick", func() ticker { return ticker{new(int)} }).To(words)
	w := clocked(t, b, engine.Env{})
	task0 := w.tasks[0]
	w.pausing.stage = pause.Draining
	task0.Start(0, 0, 0, meta.Meta{PartitionTime: -1})
	surveyor := progress.Surveyor{Plan: progress.New(&graph.Graph{Subs: []*graph.Sub{task0.Sub}}, nil)}
	for _, end := range []int64{0, -1, 0} {
		task0.noteSurvey(surveyor.Survey([]progress.Partition{{Input: task0.Sub.Inputs[0], End: end,
			TopicPartition: progress.TopicPartition{Topic: "words"}, Limit: engine.NoLimit}}, time.Now()), false)
		if isSettled := task0.acked.survey != 0; isSettled != (end >= 0) {
			t.Errorf("with the end %d, settled is %t", end, isSettled)
		}
	}
}

func TestPauseReportsTheWaitOfEachSideOfAJoin(t *testing.T) {
	b := topology.NewUnordered()
	right := b.Stream(topology.NewTopic("right", serde.String(), serde.String()))
	within := window.Within(10 * time.Millisecond).After(3 * time.Millisecond).Grace(time.Millisecond)
	b.Stream(words).LeftJoin("j", right, within, func(l string, _ *string) string { return l }).To(words)
	clocks, err := clocked(t, b, engine.Env{Disk: memstore.New()}).tasks[0].StoreClocks(nil)
	if h := clocks["j-this-join-store"].Holder; err != nil || h == nil || h.SideWaits != [2]int64{buffer.Left: 5} {
		t.Errorf("the holder is %+v in %v, and the error %v", h, clocks, err)
	}
}
