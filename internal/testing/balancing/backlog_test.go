//go:build scenarios

package balancing_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
)

// Commits take so long that the worker is less than 60 % busy.
func TestWorkerWithABacklogIsRelieved(t *testing.T) {
	for name, areBothBehind := range map[string]bool{"of a light live task": false, "with a fixed interval": true} {
		t.Run(name, func(t *testing.T) {
			run(t, 4, func(w *world) {
				w.WrapConn = apptest.Link{RoundTrip: 2 * ms, Write: 50 * ms}.Wrap
				c := w.config(2)
				if areBothBehind {
					c.CommitEvery = 100 * ms
				}
				in := w.start(c)
				pair := in.partitionsOf(0)
				w.send(50*ms, slices.Repeat(pair[:1], 4000)...)
				if areBothBehind {
					w.send(50*ms, slices.Repeat(pair[1:], 4000)...)
				}
				load := func(d time.Duration) string {
					for began := time.Now(); time.Since(began) < d; w.Wait(300 * ms) {
						w.send(0, pair[1])
					}
					return fmt.Sprint(in.partitionsOf(0))
				}
				want := load(65 * time.Second)
				if in.workerOf(pair[0]) == in.workerOf(pair[1]) {
					w.T.Fatal("both tasks are still on one worker")
				}
				got := load(time.Minute)
				if got != want {
					w.T.Errorf("a minute later, worker 0 has %s, want %s", got, want)
				}
				w.wantNoDisturbance()
			})
		})
	}
}
