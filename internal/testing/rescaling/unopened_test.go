//go:build scenarios

package rescaling

import (
	"fmt"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/topology"
)

// An input grows, and the application runs with the new count. It stops before the task of the new
// partition has committed. A catch-up must not close windows over that partition's records.
func TestCatchUpKeepsWindowsOpenForATaskThatHasNotCommitted(t *testing.T) {
	build := func(b *topology.Builder) { countWindows(b.Stream(in).Repartition("keys")) }
	for _, late := range [][]int32{nil, {3}} {
		inBothModes(t, fmt.Sprint("late=", late), 3, func(w *world) {
			r := w.start("app", build).Ready()
			w.rounds(2)
			w.OK(r.Stop())
			w.grow(4, "in")
			release := w.holdFirstCommits("in", late)
			defer release()
			c := w.Config("app")
			c.Workers = 8
			r = w.Start(w.builder(build), c)
			w.rounds(5)
			_ = r.Stop() // the held commit fails
			w.Wait(time.Minute)
			release()

			w.command(0, build, "savepoint catch-up --execute")
			w.start("app", build).Ready()
			w.rounds(2)
			w.expect(2, 2, 2, 2)
		})
	}
}
