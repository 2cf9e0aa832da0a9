// Package figures makes metrics of the snapshot of an instance, and answers the probes of an
// orchestrator. It keeps no state.
package figures

import (
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/metrics"
)

// view is a snapshot while metrics or an answer are made of it.
type view struct {
	report.Snapshot
	now time.Time
	add func(metrics.Series)
	// taskStarted is Started of the task that is being visited; zero if there is none.
	taskStarted time.Time
}

// viewOf leaves out the tasks and tables of an application that has ended.
func viewOf(s report.Snapshot) *view {
	if s.State >= report.Stopped {
		s.Tasks, s.Globals, s.Disk = nil, nil, report.Disk{}
	}
	return &view{Snapshot: s, now: time.Now()}
}

// Metrics returns all metrics.
func Metrics(application string, s report.Snapshot) metrics.Snapshot {
	v, out := viewOf(s), metrics.Snapshot{Application: application, Started: s.Started}
	for _, m := range table {
		f := m.Family
		v.add = func(s metrics.Series) { f.Series = append(f.Series, s) }
		m.read(v)
		slices.SortFunc(f.Series, func(a, b metrics.Series) int { return slices.Compare(a.Values, b.Values) })
		out.Families = append(out.Families, f)
	}
	return out
}
