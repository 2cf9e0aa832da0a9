package progress_test

import (
	"math"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/testing/sketch"
)

// The source waits at the place 100. The topic after it has had the place 1, and then gets later
// records faster than its task commits.
func TestFrontierPassesRecordsThatWaitInATopic(t *testing.T) {
	g := sketch.Graph("a > @r", "r > @s", "s > !out")
	g.IsOrdered = true
	g.PlanOrder()
	surveyor := progress.Surveyor{Plan: progress.New(g, nil)}
	partition := func(in *graph.Input, end int64, marks meta.Order) progress.Partition {
		return progress.Partition{TopicPartition: progress.TopicPartition{Topic: in.Name}, Input: in, End: end,
			Limit: math.MaxInt64, Meta: &meta.Meta{Marks: &meta.Marks{Order: marks}}}
	}
	f := progress.Frontier{HasWaits: true}
	for i, want := range []int64{1, 50, 50} {
		fetched := int64(i)
		s := surveyor.Survey([]progress.Partition{
			partition(g.Subs[0].Inputs[0], 1, meta.Order{Place: meta.Some(90), NextPlace: meta.Some(100)}),
			partition(g.Subs[1].Inputs[0], fetched+1,
				meta.Order{Place: meta.Some(1), Least: meta.Some(50), LeastEnd: meta.Some(fetched)}),
		}, time.UnixMilli(fetched))
		if got, isFinal := f.At(s, g.Subs[2].Inputs[0].Node, false); got.At != want || isFinal {
			t.Errorf("survey %d: got the frontier %d, final %t; want %d", i, got.At, isFinal, want)
		}
	}
}
