package history_test

import (
	"context"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/integration/bench"
	"github.com/kolkstreams/kolk/integration/history"
	"github.com/kolkstreams/kolk/integration/kafka"
)

func TestMain(m *testing.M) { kafka.Main(m) }

// bed has kolk as its contender.
func bed(t *testing.T) *history.Bed {
	t.Helper()
	dir := t.TempDir()
	contenders, err := bench.Build(t.Context(), dir, []string{bench.Kolk}, nil)
	if err != nil {
		t.Fatal(err)
	}
	c := kafka.Shared(t)
	return &history.Bed{Cluster: c, Name: c.Name(t), Dir: dir, Contenders: contenders, Progress: t.Logf}
}

// The final results equal the batch, whichever orders the partitions have, and also if an instance
// is killed.
func TestFinalResultsOfHistoryEqualABatch(t *testing.T) {
	shared := bed(t)
	t.Run("changing prices", func(t *testing.T) {
		t.Parallel()
		b := *shared
		b.Name, b.Progress = b.Cluster.Name(t), t.Logf
		results, err := b.Prices(t.Context(), 40_000)
		if err != nil || !results[0].Exact() {
			t.Errorf("results %+v, %v; want the price of its time for each order", results, err)
		}
	})
	for _, c := range append([]history.Case{history.TwoHours}, history.Cases...) {
		t.Run(c.Name, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
			defer cancel()
			number := 40_000
			if c.Name == history.TwoHours.Name {
				number = 300_000 // so that the instance is killed in the middle
			}
			b := *shared
			b.Name, b.Progress = b.Cluster.Name(t), t.Logf
			results, err := b.Run(ctx, c, number)
			if err != nil {
				t.Fatal(err)
			}
			if r := results[0]; !r.Exact() {
				t.Errorf("final results %+v, want all orders counted and no window different", r)
			}
		})
	}
}
