package report_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/testing/logtest"
)

func TestOrderNoticeOutlivesItsTaskAndIsLoggedOnceWithoutItsKey(t *testing.T) {
	var log logtest.Buffer
	hooks := report.Hooks{State: func(_, _ report.State) {}, Task: func(string, report.TaskState, report.TaskState) {}}
	s := report.NewStatus(hooks, slog.New(slog.NewTextHandler(&log, nil)))
	for _, task := range []string{"1_0", "1_1"} {
		s.TaskState(task, 0, report.TaskRunning)
		n := notice.Notice{Kind: notice.Order, Task: task, Subject: "order at price", Problem: "key ann@example.com"}
		s.Task(report.Task{ID: task, Order: []notice.Notice{n}})
		s.TaskState(task, 0, report.TaskClosed)
	}
	if got := s.Snapshot().Notices; len(got) != 1 || got[0].Task != "1_0" {
		t.Errorf("got %+v", got)
	}
	if got := log.String(); strings.Count(got, "order at price") != 1 || strings.Contains(got, "ann@") {
		t.Errorf("the log has %s", got)
	}
	if want := `level=WARN msg=notice kind=order subject="order at price" problem=`; !strings.Contains(log.String(), want) {
		t.Errorf("the log lacks %s: %s", want, &log)
	}
}
