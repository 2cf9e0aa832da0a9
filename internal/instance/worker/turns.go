package worker

import "github.com/kolkstreams/kolk/internal/instance/fetcher"

// turns shares the time of a worker among its tasks. A turn is one run of records. Beside a slow
// task it is several runs, or a fast task would get no more records done than the slow one.
type turns struct {
	next int // index of the task whose turn comes next
	// longest is the longest run of this round of turns, and share that of the round before, in ms.
	longest, share int64
}

// runLength is how many records a task takes before the worker looks at the clock.
const runLength = 256

// punctuate runs the timers that are due.
func (w *Worker) punctuate() {
	if w.state != processing || w.untilUnmuted() > 0 {
		return
	}
	for _, t := range w.tasks {
		now := w.clock.wall()
		if t.Clocks().NextWall(now) > now || t.isOwedTurn && !t.waitsForSerde() {
			continue
		}
		w.calls.task.Store(t)
		w.beginBusy(t)
		err := t.Punctuate(now)
		w.endBusy()
		w.calls.task.Store(nil)
		if err != nil {
			w.failed(t, err)
			return
		}
		w.noteSlow(t)
		t.isOwedTurn = t.Clocks().Unfinished()
	}
}

// process takes records through the tasks in turns. It returns when no task can go on, or when
// something else needs attention. The next call goes on with the next task.
func (w *Worker) process() {
	if w.state != processing || w.untilUnmuted() > 0 {
		return
	}
	pollAt := w.records + fetcher.PollRecords // before the queues are empty: see Fetcher.PollAhead
	for idle := 0; idle < len(w.tasks) && w.records < pollAt; idle++ {
		if w.turns.next >= len(w.tasks) {
			w.turns = turns{share: w.turns.longest}
		}
		t := w.tasks[w.turns.next]
		w.turns.next++
		if t.waitsForSerde() {
			continue
		}
		before := w.records
		if !w.takeTurn(t) {
			return
		}
		if w.records > before {
			idle = -1
		}
	}
}

// takeTurn gives a task its turn. It returns false if something else needs attention.
func (w *Worker) takeTurn(t *Task) bool {
	w.calls.task.Store(t)
	defer w.calls.task.Store(nil)
	w.beginBusy(t)
	defer w.endBusy()
	t.isOwedTurn = t.isOwedTurn && t.Clocks().Unfinished()
	began := w.clock.uptime()
	for now := began; ; {
		n, ok := w.takeRun(t, now)
		w.fetcher.Took(t, n)
		if n == 0 {
			return ok
		}
		end := w.clock.uptime()
		w.turns.longest, now = max(w.turns.longest, end-now), end
		if ok {
			w.sink.keepPace()
		}
		if ok && (w.driver.Err() != nil || w.isFull(t) || n == runLength && w.untilAwaited() == 0) {
			w.commitNow, ok = true, false
		}
		if !ok || n < runLength || now-began >= w.turns.share/2 {
			return ok
		}
	}
}

// takeRun takes up to runLength records through a task, and returns how many. ok is false if
// something else needs attention.
func (w *Worker) takeRun(t *Task, now int64) (n int, ok bool) {
	for n < runLength {
		before := t.Current().Processed()
		did, err := t.Process(now)
		if err != nil {
			w.failed(t, err)
			return n, false
		}
		w.endSerdeWait(t)
		if w.gate.asked.Load() {
			w.gate.serve()
		}
		if !did {
			break
		}
		n++
		w.reports.records += t.Current().Processed() - before
		if w.countRecord() {
			w.commitNow = true
		}
		if w.commitNow || t.WantsCommit() {
			w.interrupt.Store(true)
		}
		if w.interrupt.Load() {
			w.noteSlow(t)
			return n, false
		}
	}
	return n, true
}
