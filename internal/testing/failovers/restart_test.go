//go:build scenarios && (linux || darwin)

package failovers_test

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
)

// restartable lets a session outlast the Stop of a killed instance, which unlike kill -9 takes time.
func restartable(_ int, c *kolk.Config) {
	c.Standbys, c.CloseTimeout, c.SessionTimeout = 0, time.Second, 2*time.Minute
}

func tasksOf(in *instance) (tasks string) {
	for _, t := range in.App.Health().Tasks {
		tasks += " " + t.Task
	}
	return tasks
}

func TestRestartResumesInASecond(t *testing.T) {
	for name, change := range map[string]func(int, *kolk.Config){
		"dynamic": restartable, "static": static, "at-least-once": atLeastOnce,
	} {
		// The shares are equal. The store is in memory, so a spare task could rightly go to anybody.
		for _, n := range []int{1, partitions} {
			t.Run(fmt.Sprint(name, n), func(t *testing.T) {
				run(t, func(w *world) {
					in := w.group(n, func(i int, c *kolk.Config) { restartable(i, c); change(i, c) })
					before := tasksOf(in)
					for range 2 {
						if in.config.Guarantee == kolk.ExactlyOnce {
							w.killInCommit(in)
						}
						in.kill()
						_ = in.Stop()
						in = w.start(in.config)
						w.resumesInASecond()
						if after := tasksOf(in); after != before {
							t.Errorf("it had the tasks%s, and has%s", before, after)
						}
					}
				})
			})
		}
	}
}

func TestCopiedDirectoryRemovesNobody(t *testing.T) {
	run(t, func(w *world) {
		original, c := w.group(1, atLeastOnce), w.config()
		atLeastOnce(1, &c)
		w.OK(os.CopyFS(c.StateDir, os.DirFS(original.config.StateDir)))
		w.OK(w.start(c).App.WaitReady(w.T.Context()))
		w.wantRemovals(0)
	})
}
