package figures

import (
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/metrics"
)

// Work is what an instance has done so far. It costs far less than a snapshot, which has series for
// each operator of each task.
type Work struct {
	Tasks                map[string]report.Task // the last reports, which nobody may change
	Commits, Checkpoints metrics.Distribution   // those that have succeeded
}

// Work returns what the instance has done so far.
func (r *Recorder) Work() Work {
	r.mu.Lock()
	defer r.mu.Unlock()
	w := Work{make(map[string]report.Task), r.commits[succeeded].distribution(), r.checkpoints[succeeded].distribution()}
	for id, t := range r.tasks {
		if t.ID != "" {
			w.Tasks[id] = t.Task
		}
	}
	return w
}
