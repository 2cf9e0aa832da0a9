//go:build scenarios

package worker

import (
	"testing"
	"testing/synctest"
)

func TestWaitingRequestsFollowTheirTask(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		from, to, task := new(Worker), new(Worker), new(Task)
		task.worker.bind(from)
		calls := 0
		count := func() { calls++ }
		task.soon(count)
		go task.look(t.Context(), count)
		go task.do(count)
		synctest.Wait()
		task.worker.current.Store(to)
		for i, w := range []*Worker{from, to} {
			w.gate.serve()
			for _, f := range w.take() {
				f()
			}
			synctest.Wait()
			if want := 3 * i; calls != want {
				t.Errorf("%d calls after the turn of worker %d, want %d", calls, i, want)
			}
		}
	})
}
