// Package reporttest has a report.Status for tests of the packages that report.
package reporttest

import (
	"context"
	"log/slog"
	"time"

	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/notice"
)

// New returns a Status without hooks and without a log.
func New() *report.Status {
	return report.NewStatus(report.Hooks{
		State:      func(_, _ report.State) {},
		Task:       func(_ string, _, _ report.TaskState) {},
		Commit:     func(int, time.Duration, error) {},
		Checkpoint: func(string, int, time.Duration, error) {},
		Restoring:  func(context.Context, string, []report.Restore) func() { return func() {} },
	}, slog.New(slog.DiscardHandler))
}

// Notices returns the notices of a Status by subject.
func Notices(s *report.Status) map[string]notice.Notice {
	all := make(map[string]notice.Notice)
	for _, n := range s.Snapshot().Notices {
		all[n.Subject] = n
	}
	return all
}
