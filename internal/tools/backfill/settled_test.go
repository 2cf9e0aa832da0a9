package backfill

import (
	"errors"
	"testing"

	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

func TestInstanceOfAnotherCommitIsRefused(t *testing.T) {
	for builds, isRefused := range map[[2]string]bool{
		{"commit a", "commit b"}: true, {"commit a", "commit a"}: false, {"", "commit b"}: false, {"commit a", ""}: true,
	} {
		x := &execution{Plan: &Plan{o: Options{Build: builds[0]}, scope: new(scope)}, lease: new(pause.Lease)}
		x.lease.Acks = []pause.Ack{{Reopens: true, Build: builds[1]}}
		if err := x.checkTasks(); errors.Is(err, savepoint.ErrRefused) != isRefused {
			t.Errorf("command and instance of %q: %v", builds, err)
		}
	}
}
