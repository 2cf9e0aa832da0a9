package worker

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// busyTime measures how long a worker works for its tasks: on records, on timers, on staging
// changes, and waiting for their disk. Waits for records, commits and brokers do not count, because
// early commits fill any idle time. The clock is read for each turn, and not for each record.
type busyTime struct {
	task       *Task         // that is being timed; nil if none is
	began      time.Duration // on sink.workClock
	unreported time.Duration // of all tasks
}

// beginBusy begins to time work for a task.
func (w *Worker) beginBusy(t *Task) { w.busy.task, w.busy.began = t, w.sink.workClock() }

// endBusy ends what beginBusy began, unless an abort has ended it.
func (w *Worker) endBusy() {
	t := w.busy.task
	if t == nil {
		return
	}
	took := max(0, w.sink.workClock()-w.busy.began)
	t.busy.Add(int64(took))
	w.busy.task = nil
	w.busy.unreported += took
	w.pacer.Worked(took)
}

func (w *Worker) reportBusy() {
	w.env.Observer.AddBusy(w.index, w.busy.unreported)
	w.busy.unreported = 0
}

// Busy returns how long workers have worked for the task. Any goroutine may call it.
func (t *Task) Busy() time.Duration { return time.Duration(t.busy.Load()) }

// stalls measures how long the producer blocks because its buffer is full.
type stalls struct {
	start       time.Time // workClock counts from here
	total       time.Duration
	mostRecords int64 // in the buffer
	mostBytes   int64 // the same; 0 for no limit
	isLikely    bool  // the current slab or chunk may fill the buffer
}

func newStalls(start time.Time, client *kgo.Client) stalls {
	return stalls{start: start, mostRecords: client.OptValue(kgo.MaxBufferedRecords).(int64),
		mostBytes: client.OptValue(kgo.MaxBufferedBytes).(int64)}
}

// workClock returns a time that stands still while the sink waits for brokers. Only the difference
// of two times within one transaction has a meaning.
func (s *sink) workClock() time.Duration {
	waited := s.flushed + s.stalls.total
	if s.driver != nil {
		waited += s.driver.Waited()
	}
	return time.Since(s.stalls.start) - waited
}

// foreseeStalls is called for each slab and chunk, so that only records that may wait are timed.
func (s *sink) foreseeStalls() {
	if s.stalls.mostRecords == 0 { // the sink has no client
		return
	}
	client := s.driver.Client()
	hasManyRecords := client.BufferedProduceRecords()+slabSize > s.stalls.mostRecords
	// Half, because a record also has bytes outside of the chunk, such as the names of headers.
	bytes := client.BufferedProduceBytes() + int64(cap(s.chunk))
	hasManyBytes := s.stalls.mostBytes > 0 && bytes > s.stalls.mostBytes/2
	s.stalls.isLikely = hasManyRecords || hasManyBytes
}

// send calls produce, and takes a wait for the buffer off workClock.
func (s *sink) send(r *kgo.Record, produce func(*kgo.Record)) {
	if !s.stalls.isLikely {
		produce(r)
		return
	}
	began := s.workClock()
	produce(r)
	s.stalls.total += s.workClock() - began
}
