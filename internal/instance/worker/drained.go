package worker

import (
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/carried"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/instance/pause"
)

// drainedEvery is the time between two looks at a sorting topic that gets no records.
const drainedEvery = time.Second

// drainWatch finds out when a task's sorting topic is drained: see meta.Sorting.
type drainWatch struct {
	copies carried.Copies
	since  time.Time // of copies, or of the last look
	isBusy bool
}

// isDue reports whether to look now. Under steady traffic it never does.
func (x *drainWatch) isDue(copies carried.Copies, now time.Time) bool {
	if copies != x.copies {
		x.copies, x.since = copies, now
	}
	return copies != carried.Copies{} && !x.isBusy && now.Sub(x.since) >= drainedEvery
}

func (x *drainWatch) begin() { x.isBusy = true }

func (x *drainWatch) end(now time.Time) { x.isBusy, x.since = false, now }

// checkDrained asks in the background whether the records are processed that the task has copied to
// its sorting topic. A pause stays at rest.
func (t *Task) checkDrained() {
	w, copies := t.Worker(), t.Carried().Copies()
	if !t.drainWatch.isDue(copies, time.Now()) || w.env.Pauses.Order().Stage != pause.None {
		return
	}
	t.drainWatch.begin()
	at := progress.TopicPartition{Topic: w.env.Application + copies.Topic, Partition: t.taskID.Partition}
	w.env.Host.Go(func() {
		s, _ := w.env.Surveyor.Survey(w.env.Context) // the next look repeats one that fails
		w.post(func() {
			if !slices.Contains(w.tasks, t) {
				return
			}
			t.drainWatch.end(time.Now())
			if reader := s.CommittedEnd(at); reader != nil {
				t.Carried().NoteDrained(copies, reader)
			}
		})
	})
}
