package report_test

import (
	"strconv"
	"sync"
	"testing"

	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/instance/report/reporttest"
)

// Workers start their tasks at the same moment, while somebody reads Health. Then the App is ready.
func TestReadyWhenAllTasksRun(t *testing.T) {
	for round := range 3000 {
		s := reporttest.New()
		for i := range 8 {
			s.TaskState(strconv.Itoa(i), i, report.TaskRestoring)
		}
		var all sync.WaitGroup
		all.Go(func() { s.Assigned(true) })
		for i := range 8 {
			all.Go(func() { s.TaskState(strconv.Itoa(i), i, report.TaskRunning) })
			all.Go(func() { s.Snapshot() })
		}
		all.Wait()
		if h := s.Snapshot(); !h.IsReady {
			t.Fatalf("round %d: all tasks run, but the state is %v: %s", round, h.State, h.Reason)
		}
	}
}
