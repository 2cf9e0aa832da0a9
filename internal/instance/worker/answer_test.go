//go:build scenarios

package worker

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/store/memstore"
	"github.com/kolkstreams/kolk/topology"
)

// counted returns a worker without a client, and its task, which counts words and may be asked.
func counted(t *testing.T) (*Worker, *Task) {
	t.Helper()
	b := topology.NewUnordered()
	b.Stream(words).GroupByKey().Count("counts", store.FiniteKeys(10), store.InMemory())
	w := clocked(t, b, engine.Env{Memory: memstore.New()})
	task0 := w.tasks[0]
	task0.opened, task0.answers.isOpen = make(chan struct{}), true
	close(task0.opened)
	w.gate.open()
	return w, task0
}

// While many rows wait for a checkpoint, a range does not hold up the records of its task until it
// has looked at all rows.
func TestTaskGoesOnWhileARangeCollectsRows(t *testing.T) {
	w, task0 := counted(t)
	rows := task0.Stores().All()[0]
	counts := state.Typed(rows).(store.KeyValue[string, int64])
	commit := func() {
		if err := rows.Flush(func(_, _ []byte, _ int64) error { return nil }); err != nil {
			t.Fatal(err)
		}
		rows.Committed()
	}
	const many = 50_000
	for i := range many {
		counts.Put(fmt.Sprintf("%06d", i), 1)
	}
	commit()
	w.gate.close()
	for _, hasCommit := range []bool{false, true} {
		entries, before := 0, counts.Len()
		result := make(chan error)
		go func() {
			result <- task0.Ask(t.Context(), 0, &state.Question{Op: state.OpRange}, func(state.Found) bool {
				entries++
				return true
			})
		}()
		turns := 0
		for isDone := false; !isDone; {
			select {
			case err := <-result:
				if isDone = true; err != nil {
					t.Error(err)
				}
			default:
				if !w.gate.asked.Load() {
					runtime.Gosched()
					continue
				}
				w.gate.serve()
				turns++
				counts.Put(fmt.Sprint("new ", hasCommit, turns), 1) // the next record
				if hasCommit && turns == 2 {
					commit()
				}
			}
		}
		want := int(before)
		if hasCommit {
			want += 2
		}
		if entries != want || hasCommit && turns != 3 || !hasCommit && turns < 4 {
			t.Errorf("commit %v: %d entries after %d turns, want %d entries", hasCommit, entries, turns, want)
		}
		commit()
	}
}

// A worker that gives up leaves its tasks to the instance, which closes them. Questions must not
// meet stores that are being closed, and must not wait for a checkpoint that never begins.
func TestWorkerThatHasEndedAnswersNobody(t *testing.T) {
	w, task0 := counted(t)
	q := &state.Question{Op: state.OpGet, Key: []byte("a")}
	if err := task0.Ask(t.Context(), 0, q, func(state.Found) bool { return true }); err != nil {
		t.Fatalf("before the end: %v", err)
	}
	waits := &waiter{q: q, result: make(chan state.Answer, 1)}
	task0.answers.waiting = []*waiter{waits}
	w.ctx, w.cancel = context.WithCancel(t.Context())
	w.done = make(chan struct{})
	w.timer, w.overdueTimer = time.NewTimer(time.Hour), time.NewTimer(time.Hour)
	w.cancel()
	w.run()
	select {
	case a := <-waits.result:
		if a != nil {
			t.Errorf("a question got the answer %v", a)
		}
	default:
		t.Error("a question waits for a worker that has ended")
	}
	err := task0.Ask(t.Context(), 0, q, func(state.Found) bool { return true })
	if !errors.Is(err, state.ErrRestoring) {
		t.Errorf("after the end: %v", err)
	}
}
