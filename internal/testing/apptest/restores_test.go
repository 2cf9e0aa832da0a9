//go:build scenarios

package apptest

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/logtest"
)

// A task has read the changelog of its first store, and stands still in that of the second. Neither
// store is done, and Health, metrics and the log say the same.
func TestRestoresAreTheSameInHealthMetricsAndLog(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		c := w.Config("app")
		w.version(countingTwice(), c, "a=", "b=", "a=")
		release := w.hold("app-second-changelog", 0)
		c.StateDir = t.TempDir()
		var log logtest.Buffer
		c.Logger = slog.New(slog.NewTextHandler(&log, nil))
		r := w.Start(countingTwice(), c)
		w.Wait(15 * time.Second)

		h := r.App.Health()
		if len(h.Tasks) != 1 || len(h.Tasks[0].Restores) != 2 || h.RestoreLeft == 0 {
			t.Fatalf("%+v: want a task with two restores, and the time left", h)
		}
		var left int64
		want := map[string]float64{"restore_left_seconds": h.RestoreLeft.Seconds()}
		for _, p := range h.Tasks[0].Restores {
			if p.Done || p.Share <= 0 || p.Share >= 1 || p.Left != h.RestoreLeft ||
				(p.Position == p.End) != (p.Store == "first") {
				t.Errorf("%+v, with %s for all", p, h.RestoreLeft)
			}
			left += p.End - p.Position
			want["restore_completed_ratio 0 "+p.Store] = p.Share
			want["restore_remaining_records 0 "+p.Store] = float64(p.End - p.Position)
			want["restore_records_total 0 "+p.Store] = float64(p.Records)
		}
		r.expect(want)

		release()
		r.Ready()
		h = r.App.Health()
		for _, p := range h.Tasks[0].Restores {
			if !p.Done || p.Share != 1 || p.Left != 0 || p.Records == 0 {
				t.Errorf("after the restore: %+v", p)
			}
		}
		r.expect(map[string]float64{"restore_left_seconds": h.RestoreLeft.Seconds(), "restore_completed_ratio 0 first": 1,
			"restore_completed_ratio 0 second": 1})
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		line := fmt.Sprintf("msg=restoring application=app tasks=1 remaining_records=%d ", left)
		if n := strings.Count(log.String(), line); n != 1 {
			t.Errorf("%d lines in 15 s with %q, want one:\n%s", n, line, &log)
		}
	})
}
