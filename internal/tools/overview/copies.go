package overview

import (
	"slices"

	"github.com/kolkstreams/kolk"
)

// Copy is a copy of a task's stores from a peer, while the task or its standby has yet to catch up.
type Copy struct {
	Instance string `json:"instance"` // Instance.ID of the receiver
	From     string `json:"from"`     // and of the sender
	State    string `json:"state"`    // waiting, copying, copied; or replaying, after a failure
	Bytes    int64  `json:"bytes"`
	Total    int64  `json:"total"`
	Failure  string `json:"failure,omitzero"`
}

// copiesOf returns the copies of an instance, by task.
func copiesOf(h kolk.Health) map[string]Copy {
	out := make(map[string]Copy)
	for _, c := range h.Copies {
		runs := func(t kolk.TaskHealth) bool { return t.Task == c.Task && t.State == kolk.TaskRunning }
		isWarm := func(s kolk.StandbyHealth) bool { return s.Task == c.Task && s.State == kolk.StandbyWarm }
		if !slices.ContainsFunc(h.Tasks, runs) && !slices.ContainsFunc(h.Standbys, isWarm) {
			out[c.Task] = Copy{From: c.From, State: copyState(c), Bytes: c.Bytes, Total: c.Total, Failure: c.Failure}
		}
	}
	return out
}

func copyState(c kolk.CopyProgress) string {
	switch {
	case c.Failure != "":
		return "replaying"
	case c.Done:
		return "copied"
	case c.Total == 0:
		return "waiting"
	}
	return "copying"
}

// copies returns the copies of all members, by task.
func (f *facts) copies() map[string][]Copy {
	out := make(map[string][]Copy)
	for _, m := range f.members {
		for task, c := range m.report.Copies {
			id := f.taskID(&m, task).String()
			c.Instance = m.id()
			out[id] = append(out[id], c)
		}
	}
	return out
}
