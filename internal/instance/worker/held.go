package worker

import (
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/instance/report"
)

// slowInput is the partition that holds the stream time of a task back.
type slowInput struct {
	progress.TopicPartition
	at    int64     // the clock that it holds back, ms
	since time.Time // when at last changed
}

// reportHeld adds the clocks that are held back to a report.
func (t *Task) reportHeld(r *report.Task, now time.Time) {
	if at := t.NudgedTo(); at > t.nudgedTo && t.worker.env.CloseIdle > 0 {
		t.nudgedTo, t.closedIdle = at, now
	}
	r.ClosedIdle = t.closedIdle
	held, err := t.HeldClocks()
	if err != nil {
		return // the next record finds the task failed
	}
	var slowest *engine.HeldClock
	for i, c := range held {
		if c.By.Topic != "" && (slowest == nil || c.Now < slowest.Now) {
			slowest = &held[i]
		}
	}
	if slowest == nil {
		t.slow = slowInput{}
		return
	}
	if t.slow.TopicPartition != slowest.By.TopicPartition || t.slow.at != slowest.Now {
		t.slow = slowInput{slowest.By.TopicPartition, slowest.Now, now}
	}
	r.Slowest = &report.Slow{Topic: t.slow.Topic, Partition: t.slow.Partition, Since: t.slow.since,
		Behind: time.Duration(slowest.Received-slowest.Now) * time.Millisecond}
}
