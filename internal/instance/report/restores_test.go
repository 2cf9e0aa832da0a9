package report_test

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/testing/logtest"
)

func TestTasksWithNothingToRestoreAreLoggedAsOpening(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logtest.Buffer
		hooks := report.Hooks{State: func(_, _ report.State) {}, Task: func(string, report.TaskState, report.TaskState) {}}
		s := report.NewStatus(hooks, slog.New(slog.NewTextHandler(&log, nil)))
		defer s.Set(report.Stopped, "")
		s.TaskState("0_0", 0, report.TaskRestoring)
		s.TaskState("0_1", 0, report.TaskRestoring)
		s.Assigned(true)
		log.Reset()
		<-time.After(11 * time.Second)
		if got := log.String(); !strings.HasSuffix(got, `msg="opening tasks" tasks=2`+"\n") {
			t.Errorf("the log has %s", got)
		}
	})
}
