package progress_test

import (
	"math"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// What a sub-topology writes may meet other records several hops later.
func TestTasksWaitIfTheirRecordsMeetInStateThatGoesByTime(t *testing.T) {
	for tasks, want := range map[int32][]bool{0: {false, false}, 1: {false, false}, 2: {true, true, false, false, false}} {
		p := plan("a > @r; r > @s; s > window; b > @t; t > map", tasks)
		for id, want := range want {
			if got := p.Waits(p.Subs[id]); got != want {
				t.Errorf("%d tasks: sub-topology %d waits: %v", tasks, id, got)
			}
		}
	}
}

func TestSourcesWaitForTheSlowestThatTheyMeet(t *testing.T) {
	const never = math.MaxInt64
	type of = []partition
	type turns = [2][]int64
	p := plan("orders > @r, refunds > @r; visits > @r; r > window; prices", 2)
	still := func(at int64) partition { return reads(at).at(1, 9) }
	for name, c := range map[string]struct {
		orders, refunds, visits of
		want                    turns // by sub-topology and partition
	}{
		"the slowest waits":       {of{reads(700)}, nil, of{reads(300), reads(400)}, turns{{400}, {500, 400}}},
		"one was read to its end": {of{reads(700)}, nil, of{ended(300), reads(400)}, turns{{500}, {500, 800}}},
		"one is stuck":            {of{reads(700)}, nil, of{still(200), reads(400)}, turns{{500}, {500, 800}}},
		"one has no leader":       {of{reads(700)}, nil, of{reads(200).at(5, -1), reads(400)}, turns{{500}, {500, 800}}},
		"one is paused":           {of{reads(700)}, nil, of{reads(200).paused(), reads(400)}, turns{{500}, {500, 800}}},
		"one only waits":          {of{still(700)}, nil, of{reads(300), still(800)}, turns{{400}, {800, 400}}},
		"one is alone":            {of{ended(700)}, nil, of{ended(300), reads(400)}, turns{{500}, {500, never}}},
		"nothing is left":         {of{ended(700)}, nil, of{ended(300)}, turns{{never}, {never}}},
		"the next refund comes much later": {of{reads(500), reads(600)}, of{still(-1)}, of{reads(700)},
			turns{{700, 600}, {600}}},
	} {
		now := partitions{"orders": c.orders, "refunds": c.refunds, "visits": c.visits, "prices": {reads(1)}}
		before := partitions{}
		for topic, all := range now {
			for _, x := range all {
				if x.Next > 1 {
					x = reads(x.Meta.PartitionTime - 1)
				}
				before[topic] = append(before[topic], x)
			}
		}
		by := &progress.Surveyor{Plan: p.Plan}
		p.look(by, before, start)
		s := p.look(by, now, start.Add(time.Minute))
		for id, limits := range c.want {
			for i, want := range limits {
				if got := s.Turn(p.Subs[id], int32(i)).Until; got != want {
					t.Errorf("%s: task %d_%d may read up to %d, want %d", name, id, i, got, want)
				}
			}
		}
	}
}
