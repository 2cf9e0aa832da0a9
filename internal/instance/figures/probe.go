package figures

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/instance/report"
)

// Answer is the body of the answer to a probe, as JSON.
type Answer struct {
	OK       bool      `json:"ok"`
	State    string    `json:"state"`
	Reason   string    `json:"reason"`
	Running  int       `json:"running_tasks"`
	Left     string    `json:"time_left,omitempty"` // until all tasks are restored
	Restores []Restore `json:"restores,omitempty"`  // those that are not done
}

// Restore says how far the restore of a store is.
type Restore struct {
	Store     string `json:"store"`
	Partition int32  `json:"partition"`
	Remaining int64  `json:"remaining_records"`
	Completed string `json:"completed"` // in percent
	Left      string `json:"time_left,omitempty"`
	Stalled   string `json:"stalled_for,omitempty"`
}

// Probe answers a question about the application. It returns a reason if the answer is no.
type Probe func(*Recorder, App) (no string)

// Live asks whether the process should go on. The answer is no only if a restart helps.
func Live(r *Recorder, app App) (no string) {
	switch app.State {
	case "failed", "stopped":
		return cmp.Or(app.Reason, app.State)
	case "stopping":
		return ""
	}
	for i, busy := range r.workers {
		since, hasEnded := busy()
		switch {
		case hasEnded:
			return fmt.Sprintf("worker %d has ended, because a function called runtime.Goexit", i)
		case since >= report.HangsAfter:
			return fmt.Sprintf("worker %d hangs: a function has not returned for %v", i, since.Round(time.Second))
		}
	}
	return ""
}

// Ready asks whether all tasks of the instance run.
func Ready(_ *Recorder, app App) (no string) {
	if app.IsReady {
		return ""
	}
	return cmp.Or(app.Reason, app.State)
}

// Started asks whether the group has assigned tasks to the instance, now or before.
func Started(r *Recorder, app App) (no string) {
	if r.hasTasks {
		return ""
	}
	return cmp.Or(app.Reason, app.State)
}

// Handler returns a handler that answers a probe: 200 for yes, and 503 for no.
func (r *Recorder) Handler(ask Probe, state func() App) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		a := r.answer(ask, state())
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Cache-Control", "no-store")
		if !a.OK {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		json.NewEncoder(w).Encode(a) // an error means that nobody waits for the answer
	})
}

func (r *Recorder) answer(ask Probe, app App) Answer {
	v, done := r.view(app)
	defer done()
	a := Answer{State: app.State, Reason: ask(r, app)}
	if a.OK = a.Reason == ""; a.OK {
		a.Reason = app.Reason
	}
	if app.RestoreLeft > 0 {
		a.Left = app.RestoreLeft.Round(time.Second).String()
	}
	for _, t := range v.tasks {
		if t.state == report.TaskRunning {
			a.Running++
		}
	}
	v.eachRestore(func(s changelog.State, store, _ string) {
		if s.Done {
			return
		}
		x := Restore{Store: store, Partition: s.Partition, Remaining: max(0, s.End-s.Position),
			Completed: fmt.Sprintf("%.0f%%", 100*s.Share)}
		if s.Left > 0 {
			x.Left = s.Left.Round(time.Second).String()
		}
		if !s.StalledSince.IsZero() {
			x.Stalled = time.Since(s.StalledSince).Round(time.Second).String()
		}
		a.Restores = append(a.Restores, x)
	})
	slices.SortFunc(a.Restores, func(a, b Restore) int {
		return cmp.Or(cmp.Compare(a.Store, b.Store), cmp.Compare(a.Partition, b.Partition))
	})
	return a
}
