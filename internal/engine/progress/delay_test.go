package progress_test

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/progress"
)

func TestBusyPartitionKeepsTheDelayOfItsProducer(t *testing.T) {
	const wall = 100_000
	for name, c := range map[string]struct{ at, advancedAt, want int64 }{
		"3 s on its way":      {96_500, 99_500, 97_000},
		"quiet for long":      {90_000, 93_000, progress.Never},
		"a backlog":           {5000, 99_500, progress.Never},
		"a fast clock":        {101_500, 99_500, 102_000},
		"a fast clock, quiet": {95_000, 90_000, progress.Never},
		"the future":          {900_000, 99_500, progress.Never},
		"its owner is ahead":  {99_000, 101_000, 99_000},
		"an offset of 0.4.0":  {96_500, -1, progress.Never},
	} {
		if got := progress.MostAtEnd(c.at, c.advancedAt, wall); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}

func TestOnlyRecordsThatAreNotOldRestartTheIdleTime(t *testing.T) {
	p := plan("a > @t; t > window", 2)
	for name, c := range map[string]struct {
		next partition
		want time.Duration
	}{
		"old":       {ended(5).at(10, 10).advanced(1), time.Minute},
		"unread":    {ended(5).at(9, 10).advanced(1), -1},
		"same time": {ended(5).at(10, 10).advanced(2), 0},
		"later":     {ended(6).at(10, 10).advanced(1), 0},
	} {
		by := &progress.Surveyor{Plan: p.Plan}
		p.look(by, partitions{"a": {ended(5).advanced(1)}}, start)
		s := p.look(by, partitions{"a": {c.next}}, start.Add(time.Minute))
		if _, idle := s.Newest(progress.Lender{Node: p.node("a"), IsRemote: true}, 0); idle != c.want {
			t.Errorf("%s: idle for %v, want %v", name, idle, c.want)
		}
	}
}
