//go:build measuring

package takeover_test

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/integration/chaos"
	"github.com/kolkstreams/kolk/integration/takeover"
)

func TestCommits(t *testing.T) {
	l, err := takeover.Commits(within(t, 2*time.Minute), bed(t, chaos.ExactlyOnce), 5*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	t.Log(l)
	if l.Commits == 0 || l.P99 < l.P50 || l.P50 <= 0 {
		t.Errorf("latency %+v", l)
	}
}
