package worker

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/watermark"
	"github.com/kolkstreams/kolk/topology"
)

// A task between two repartition topics waits for a slow source for longer than MaxIdle. What the
// task holds back is not late behind the second topic: MaxIdle begins when the source has caught up.
func TestWaitForSlowSourceIsNotIdleTime(t *testing.T) {
	b := topology.New()
	b.Stream(words).Repartition("first").Repartition("second").To(words)
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	g := graph.GraphOf(top)
	if len(g.Subs) != 3 {
		t.Fatalf("%d sub-topologies, want 3", len(g.Subs))
	}
	m := &Watermarks{cfg: Config{MaxIdle: time.Minute}}
	now := time.UnixMilli(eventTime)
	for i, x := range []struct {
		after         time.Duration // since the last question
		source, clock int64         // how far the slow source and the task have come
		want          int64
	}{
		{0, 100, 100, 100},
		{2 * time.Minute, 400, 400, 400}, // 400 is the time of the task's last record
		{time.Second, 900, 400, 400},
		{time.Minute, 900, 400, 900},
	} {
		now = now.Add(x.after)
		at, _ := watermark.New(g).Watermark(g.Subs[2], func(in *graph.Input) []watermark.Partition {
			if !in.Repartition {
				return []watermark.Partition{{Time: x.source, Clock: x.source, Sent: x.source}}
			}
			c := meta.Committed{Next: 9, Known: true,
				Meta: meta.Meta{PartitionTime: 400, Clocks: map[string]int64{":stream": x.clock}}}
			return []watermark.Partition{m.partition(in, exactlyonce.TopicPartition{Topic: in.Name}, c, 9, now)}
		})
		if at != x.want {
			t.Errorf("question %d: the watermark is %d, want %d", i, at, x.want)
		}
	}
}
