//go:build measuring

package smoke_test

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/integration/smoke"
)

func TestMain(m *testing.M) {
	smoke.Child()
	os.Exit(m.Run())
}

// Kafka's judges accept what kolk makes of their input while clients are killed. With -artifacts
// the logs stay.
func TestJudgesAccept(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 12*time.Minute)
	defer cancel()
	if err := smoke.Run(ctx, smoke.Options{Kills: 2, Seed: 1, Standbys: 1, Dir: t.ArtifactDir(), Progress: t.Output()}); err != nil {
		t.Error(err)
	}
}
