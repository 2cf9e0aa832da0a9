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
	type app = report.Snapshot
	type worker struct {
		busy     time.Duration
		hasEnded bool
	}
	for _, c := range []struct {
		name                 string
		app                  app
		wasAssigned          bool
		worker               worker
		live, ready, started int
		reason               string // of the liveness probe
	}{
		{"at the start", app{State: report.Joining, Reason: "connecting"}, false, worker{}, 200, 503, 503, "connecting"},
		{"while it restores", app{State: report.Restoring, Reason: "1 task is being restored"},
			true, worker{busy: time.Minute}, 200, 503, 200, "1 task is being restored"},
		{"while it runs", app{State: report.Running, IsReady: true}, true, worker{}, 200, 200, 200, ""},
		{"without a group", app{State: report.Joining, Reason: "waiting for the group"},
			true, worker{}, 200, 503, 200, "waiting for the group"},
		{"with a worker that hangs", app{State: report.Running, IsReady: true},
			true, worker{busy: 6 * time.Minute}, 503, 200, 200, "worker 0 hangs: a function has not returned for 6m0s"},
		{"with a dead worker", app{State: report.Running, IsReady: true},
			true, worker{hasEnded: true}, 503, 200, 200, "worker 0 has ended"},
		{"while it stops", app{State: report.Stopping}, true, worker{hasEnded: true}, 200, 503, 200, ""},
		{"after a failure", app{State: report.Failed, Reason: "the disk is full"},
			true, worker{hasEnded: true}, 503, 503, 200, "Run has failed"},
		{"after the end", app{State: report.Stopped}, true, worker{hasEnded: true}, 503, 503, 200, "stopped"},
	} {
		r := reporttest.New()
		r.Worker(0, func() (time.Duration, bool) { return c.worker.busy, c.worker.hasEnded })
		r.Assigned(c.wasAssigned)
		r.Assigned(false)
		r.TaskState("0_0", 0, report.TaskRunning)
		s := r.Snapshot()
		s.State, s.Reason, s.IsReady = c.app.State, c.app.Reason, c.app.IsReady
		for _, p := range []struct {
			name string
			ask  figures.Probe
			want int
		}{{"live", figures.Live, c.live}, {"ready", figures.Ready, c.ready}, {"started", figures.Started, c.started}} {
			w := httptest.NewRecorder()
			figures.Handler(p.ask, func() report.Snapshot { return s }).ServeHTTP(w, httptest.NewRequest("GET", "/", nil))
			tasks := 1
			if c.app.State == report.Failed || c.app.State == report.Stopped {
				tasks = 0
			}
			var a figures.Answer
			if err := json.Unmarshal(w.Body.Bytes(), &a); err != nil {
				t.Fatal(err)
			}
			if w.Code != p.want || a.OK != (p.want == 200) || a.State != c.app.State.String() || a.Running != tasks ||
				p.name == "live" && !strings.HasPrefix(a.Reason, c.reason) {
				t.Errorf("%s, %s: %d %s, want %d with %q", c.name, p.name, w.Code, w.Body, p.want, c.reason)
			}
		}
	}
}
