package progress_test

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/progress"
)

func TestNextRound(t *testing.T) {
	type (
		round   = progress.Round
		tasks   = []progress.Remains
		waiting = []progress.Waiting
	)
	first, at2 := progress.FirstRound(7), round{Input: 7, Goal: 100, Depth: 2, Planned: 100}
	for name, c := range map[string]struct {
		from, want    round
		tasks         tasks
		isDone, fails bool
	}{
		"no record": {from: first, tasks: tasks{{Newest: -1}}, want: first, isDone: true},
		"to the newest record": {from: first, want: round{Input: 7, Goal: 9},
			tasks: tasks{{Newest: 9}, {Newest: 5, Committed: round{Input: 6, Goal: 4, Depth: 3}}}},
		"resumes the same input": {from: first, want: at2,
			tasks: tasks{{Newest: 100, Committed: at2}, {Committed: round{Input: 7, Goal: 100, Depth: 1}}}},
		"repeats for calls": {from: at2, tasks: tasks{{}, {IsBusy: true}}, want: at2},
		"to the last result of the next depth": {from: at2, want: round{Input: 7, Goal: 300, Depth: 4, Planned: 300},
			tasks: tasks{{Waiting: waiting{{Depth: 5, Last: 900}, {Depth: 4, Last: 300}, {Depth: 4, Last: 200}}}}},
		"not back to an earlier depth": {from: at2, want: at2, isDone: true,
			tasks: tasks{{Waiting: waiting{{Depth: 1, First: 101, Last: 150}, {Depth: 2, First: 101, Last: 150}}}}},
		"past a hold upstream": {from: at2, want: round{Input: 7, Goal: 150, Depth: 2, Planned: 100},
			tasks: tasks{{Waiting: waiting{{Depth: 1, Last: 150}, {Depth: 2, First: 100, Last: 400}}}}},
		"a result that nothing holds": {from: at2, want: at2, fails: true,
			tasks: tasks{{Waiting: waiting{{Depth: 1, Last: 150, AreTimers: true}, {Depth: 2, First: 100}}}}},
	} {
		got, isDone, err := c.from.Next(c.tasks)
		if got != c.want || isDone != c.isDone || (err != nil) != c.fails {
			t.Errorf("%s: got %+v, %v, %v; want %+v", name, got, isDone, err, c.want)
		}
	}
}
