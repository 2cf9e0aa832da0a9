package progress_test

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

func (p partition) callsElsewhere() partition {
	p.Meta.Marks = &meta.Marks{HasCalls: true}
	return p
}

func TestBarrierPassesWhenTheRecordsOfItsFirstSurveyAreThrough(t *testing.T) {
	at := func(next, end int64) partition { return reads(1).at(next, end) }
	type looks = []struct {
		a, r partition
		left int64 // 0 if the barrier has passed
	}
	p := plan("a > @r; r > @t; t > window", 1)
	for name, all := range map[string]looks{
		"no records": {{at(0, 0).uncommitted(), at(0, 0).uncommitted(), 0}},
		"stage after stage": {{at(0, 2).uncommitted(), at(0, 0), 2}, {at(1, 2), at(1, 1), 1},
			{at(2, 2), at(1, 4), 3}, {at(2, 2), at(4, 4), 0}},
		"records keep coming": {{at(1, 2), at(0, 0), 1}, {at(2, 8), at(0, 3), 3}, {at(5, 20), at(3, 9), 0}},
		"no leader":           {{at(2, -1), at(0, 0), 1}, {at(2, 5), at(0, 0), 3}},
		"lost records":        {{at(1, 9), at(0, 0), 8}, {at(4, 4), at(0, 0), 0}},
		"a pause":             {{at(1, 9).paused(), at(0, 0), 0}},
		"calls under way":     {{at(2, 2).owed(1), at(0, 0), 1}, {at(2, 2), at(0, 0), 0}},
		"calls of earlier records": {{at(1, 2), at(0, 0), 1}, {at(5, 5).firstCall(1), at(0, 0), 1},
			{at(7, 7).firstCall(2), at(0, 0), 0}},
		"calls of another input": {{at(2, 2).callsElsewhere(), at(0, 0), 0}},
		"calls of a quiet input": {{at(2, 2).callsElsewhere().firstCall(1), at(0, 0), 1}},
		"between two steps":      {{at(2, 2), at(3, 3).between(1, meta.Number{}), 1}},
		"only a hold":            {{at(2, 2).owed(1).holds("r", 0), at(0, 0), 0}},
	} {
		b := progress.NewBarrier(p.Subs[0].Inputs, p.Subs[1].Inputs)
		if b.Pass(progress.EndsOnly(nil)) {
			t.Fatal("a barrier passes without offsets")
		}
		for i, l := range all {
			s := p.survey(partitions{"a": {l.a}, "r": {l.r}})
			if passes := b.Pass(s); passes != (l.left == 0) || b.Left(s) != l.left {
				t.Errorf("%s, look %d: passes %v, with %d left; want %d", name, i, passes, b.Left(s), l.left)
			}
		}
	}
}
