package figures_test

import (
	"encoding/json"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/instance/figures"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/instance/report/reporttest"
)

func TestProbes(t *testing.T) {
	type worker struct {
		busy     time.Duration
		hasEnded bool
	}
	for _, c := range []struct {
		name                 string
		app                  figures.App
		wasAssigned          bool
		worker               worker
		live, ready, started int
		reason               string // of the liveness probe
	}{
		{"at the start", figures.App{State: "joining", Reason: "connecting"}, false, worker{}, 200, 503, 503, "connecting"},
		{"while it restores", figures.App{State: "restoring", Reason: "1 task is being restored"},
			true, worker{busy: time.Minute}, 200, 503, 200, "1 task is being restored"},
		{"while it runs", figures.App{State: "running", IsReady: true}, true, worker{}, 200, 200, 200, ""},
		{"without a group", figures.App{State: "joining", Reason: "waiting for the group"},
			true, worker{}, 200, 503, 200, "waiting for the group"},
		{"with a worker that hangs", figures.App{State: "running", IsReady: true},
			true, worker{busy: 6 * time.Minute}, 503, 200, 200, "worker 0 hangs: a function has not returned for 6m0s"},
		{"with a dead worker", figures.App{State: "running", IsReady: true},
			true, worker{hasEnded: true}, 503, 200, 200, "worker 0 has ended"},
		{"while it stops", figures.App{State: "stopping"}, true, worker{hasEnded: true}, 200, 503, 200, ""},
		{"after a failure", figures.App{State: "failed", Reason: "the disk is full"},
			true, worker{hasEnded: true}, 503, 503, 200, "the disk is full"},
		{"after the end", figures.App{State: "stopped"}, true, worker{hasEnded: true}, 503, 503, 200, "stopped"},
	} {
		r := figures.New("shop", new(reporttest.Observer))
		r.Worker(0, func() (time.Duration, bool) { return c.worker.busy, c.worker.hasEnded })
		r.TaskState("0_0", 0, report.TaskRunning)
		r.Assigned(c.wasAssigned)
		r.Assigned(false)
		for _, p := range []struct {
			name string
			ask  figures.Probe
			want int
		}{{"live", figures.Live, c.live}, {"ready", figures.Ready, c.ready}, {"started", figures.Started, c.started}} {
			w := httptest.NewRecorder()
			r.Handler(p.ask, func() figures.App { return c.app }).ServeHTTP(w, httptest.NewRequest("GET", "/", nil))
			tasks := 1
			if c.app.State == "failed" || c.app.State == "stopped" {
				tasks = 0
			}
			var a figures.Answer
			if err := json.Unmarshal(w.Body.Bytes(), &a); err != nil {
				t.Fatal(err)
			}
			if w.Code != p.want || a.OK != (p.want == 200) || a.State != c.app.State || a.Running != tasks ||
				p.name == "live" && !strings.HasPrefix(a.Reason, c.reason) {
				t.Errorf("%s, %s: %d %s, want %d with %q", c.name, p.name, w.Code, w.Body, p.want, c.reason)
			}
		}
	}
}
