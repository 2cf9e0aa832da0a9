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
type Probe func(report.Snapshot) (no string)

// Live asks whether the process should go on. The answer is no only if a restart helps.
func Live(s report.Snapshot) (no string) {
	if s.State >= report.Stopped {
		return why(s)
	} else if s.State == report.Stopping {
		return ""
	}
	for i, busy := range s.Workers {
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
func Ready(s report.Snapshot) (no string) {
	if s.IsReady {
		return ""
	}
	return why(s)
}

// Started asks whether the group has assigned tasks to the instance, now or before.
func Started(s report.Snapshot) (no string) {
	if s.WasAssigned {
		return ""
	}
	return why(s)
}

func why(s report.Snapshot) string { return cmp.Or(reason(s), s.State.String()) }

// reason leaves out the error of Run. It may quote a record, and probes need no token.
func reason(s report.Snapshot) string {
	if s.State == report.Failed {
		return "Run has failed; the log and Health have its error"
	}
	return s.Reason
}

// Handler returns a handler that answers a probe: 200 for yes, and 503 for no.
func Handler(ask Probe, snapshot func() report.Snapshot) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		a := viewOf(snapshot()).answer(ask)
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Cache-Control", "no-store")
		if !a.OK {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		json.NewEncoder(w).Encode(a) // an error means that nobody waits for the answer
	})
}

func (v *view) answer(ask Probe) Answer {
	a := Answer{State: v.State.String(), Reason: ask(v.Snapshot), Running: v.CountTasks(report.TaskRunning)}
	if a.OK = a.Reason == ""; a.OK {
		a.Reason = reason(v.Snapshot)
	}
	if v.RestoreLeft > 0 {
		a.Left = v.RestoreLeft.Round(time.Second).String()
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
