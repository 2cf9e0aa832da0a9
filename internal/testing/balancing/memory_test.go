//go:build scenarios

package balancing_test

import (
	"runtime"
	"testing"
	"time"
	"weak"

	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/instance/worker"
)

// A closed task still has its queues. In a pause, as in a restore, no new measurement begins.
func TestRevokedTaskIsFreedWhileNothingMoves(t *testing.T) {
	run(t, 2, func(w *world) {
		in := w.start(w.config(2))
		inside := host.Of(in.App).Instance()
		var tasks []weak.Pointer[worker.Task]
		for partition := range int32(2) {
			tasks = append(tasks, weak.Make(inside.TaskAt(inside.Graph().Sub(0), partition)))
		}
		w.OK(in.App.Pause(w.T.Context(), "maintenance"))
		w.start(w.config(2))
		w.Wait(5 * time.Second)
		runtime.GC()
		if (tasks[0].Value() == nil) == (tasks[1].Value() == nil) {
			w.T.Errorf("want one task freed; they are on the workers %d and %d", in.workerOf(0), in.workerOf(1))
		}
	})
}
