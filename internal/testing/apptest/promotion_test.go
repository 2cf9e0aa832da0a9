//go:build scenarios

package apptest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/state/diskfree"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/twmb/franz-go/pkg/kgo"
)

func (r *Instance) runsTasks(n int) bool {
	h := r.App.Health()
	return h.State == kolk.Running && len(h.Tasks) == n
}

// Instances join, stop and die between the steps.
func TestMovesWithStandbysRestoreNothingAndChangeNoResult(t *testing.T) {
	t.Parallel()
	RunAt(t, time.Unix(1_700_200_000, 0), nil, func(w *World) {
		d, build := w.everyState()
		start := func() *Instance {
			c := w.Config("app")
			c.Standbys, c.SessionTimeout = 1, 6*time.Second
			c.Hooks = new(kolk.Hooks)
			c.Hooks.OnRestore = func(p kolk.RestoreProgress) {
				if p.Records > 0 && !strings.HasPrefix(p.Task, "global") {
					w.T.Errorf("a task has restored records: %+v", p)
				}
			}
			defer w.Wait(5 * time.Second)
			return w.Start(build(), c).Ready()
		}
		first := start()
		d.Process(0, 2)
		second := start()
		d.Process(2, 4)
		w.Wait(2 * time.Second)
		w.OK(second.Stop())
		if d.Process(4, 5); tier.IsLong() {
			start()
		}
		d.Process(5, 6)
		if w.Wait(2 * time.Second); tier.IsLong() {
			first.Cable.Unplug()
		}
		d.Process(6, everystate.Steps)
		want, err := os.ReadFile("../everystate/testdata/output.txt")
		w.OK(err)
		if diff := cmp.Diff(strings.Split(strings.TrimSuffix(string(want), "\n"), "\n"), d.Output()); diff != "" {
			w.T.Errorf("the output differs (-uninterrupted +got):\n%s", diff)
		}
	})
}

func TestStandbysGiveWayOnAFullDisk(t *testing.T) {
	t.Parallel()
	const minFree = 10
	// With three times the minimum, only the checkpoint of the task finds the disk full.
	for _, left := range []int64{minFree, 3 * minFree} {
		if left == minFree && !tier.IsLong() {
			continue
		}
		Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *World) {
			send := func() {
				w.SendN(2, func(i int) *kgo.Record {
					return &kgo.Record{Topic: "words", Partition: int32(i), Key: fmt.Append(nil, i), Value: []byte("1")}
				})
			}
			other, c := w.Config("app"), w.Config("app")
			c.Standbys, c.MinFreeDisk = 1, minFree
			stores := func() int {
				labels, _ := filepath.Glob(c.StateDir + "/app/tasks/*/LABEL")
				return len(labels)
			}
			var isSmall atomic.Bool
			defer diskfree.Simulate(c.StateDir, func(string) int64 {
				if isSmall.Load() && stores() == 2 {
					return left
				}
				return 1 << 40
			})()
			send()
			w.Start(counting(), other).Ready()
			r := w.Start(counting(), c).Ready()
			w.Wait(30 * time.Second)
			isSmall.Store(true)
			if left > minFree {
				own := r.App.Health().Tasks[0].Task[2] - '0'
				w.SendN(1, func(int) *kgo.Record {
					return &kgo.Record{Topic: "words", Partition: int32(own), Key: []byte("own"), Value: []byte("1")}
				})
			}
			w.Wait(15 * time.Second)
			hasNotice := func() bool { return strings.Contains(fmt.Sprint(r.App.Health().Notices), "given way") }
			if stores() != 1 || !hasNotice() || !r.runsTasks(1) {
				w.T.Fatalf("%d bytes free: %d stores, %+v", left, stores(), r.App.Health())
			}
			isSmall.Store(false)
			send()
			if !w.Until(2*time.Minute, func() bool { return stores() == 2 && !hasNotice() }) {
				w.T.Errorf("with room again: %d stores, %+v", stores(), r.App.Health())
			}
			want := map[string]int64{"0": 2, "1": 2}
			if left > minFree {
				want["own"] = 1
			}
			w.Same("counts", w.Counts("totals"), want)
		})
	}
}

// The fetch for an idle task waits at the broker. A task that joins it on the worker must not wait
// for its end, nor for that of the commit interval.
func TestPromotedTaskWaitsForNoTimer(t *testing.T) {
	t.Parallel()
	for delay := range 2 {
		if delay > 0 && !tier.IsLong() {
			break
		}
		Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *World) {
			c := w.Config("app")
			c.Standbys, c.SessionTimeout = 1, 6*time.Second
			c.CommitEvery = 2 * time.Second
			stays := w.Start(counting(), c).Ready()
			c.StateDir = w.T.TempDir()
			dies := w.Start(counting(), c).Ready()
			w.Wait(10 * time.Second)
			busy := int32(dies.App.Health().Tasks[0].Task[2] - '0')
			send := func(p int32) {
				w.SendN(1, func(int) *kgo.Record {
					return &kgo.Record{Topic: "words", Partition: p, Key: fmt.Append(nil, p), Value: []byte("1")}
				})
			}
			dies.Cable.Unplug()
			w.Wait(time.Duration(delay) * 250 * time.Millisecond)
			send(1 - busy) // the fetches count from here
			send(busy)
			for range 2000 {
				if len(stays.App.Health().Tasks) < 2 {
					w.Wait(10 * time.Millisecond)
				}
			}
			w.Wait(50 * time.Millisecond)
			w.Same("soon after the assignment", w.Counts("totals"), map[string]int64{"0": 1, "1": 1})
		})
	}
}
