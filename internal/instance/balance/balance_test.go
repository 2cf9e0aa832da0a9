package balance

import (
	"math"
	"slices"
	"testing"

	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/rebalance"
)

func TestMain(m *testing.M) { tier.Main(m) }

func id(partition int) rebalance.TaskID { return rebalance.TaskID{Partition: int32(partition)} }

// percents has the loads of each worker's tasks.
type percents [][]int

func (all percents) planner() (*Planner, Placement) {
	p, now, loads := &Planner{Workers: len(all)}, make(Placement), make(Loads)
	for worker, tasks := range all {
		for _, load := range tasks {
			next := id(len(now))
			now[next], loads[next] = worker, float64(load)/100
		}
	}
	p.Measure(loads, nil)
	return p, now
}

func TestMoves(t *testing.T) {
	relieve, repair := (*Planner).Relieve, (*Planner).Repair
	for _, c := range []struct {
		name           string
		plan           func(*Planner, Placement) []Move
		loads          percents
		moves, busiest int
	}{
		{"move", relieve, percents{{40, 40}, {0}}, 1, 40},
		{"swap", relieve, percents{{45, 45}, {25, 25}}, 2, 70},
		{"not busy", relieve, percents{{25, 25}, {}}, 0, 50},
		{"small gain", relieve, percents{{85, 5}, {}}, 0, 90},
		{"two busy workers", relieve, percents{{40, 40}, {40, 40}, {}, {}}, 2, 40},
		{"beside a hot task", relieve, percents{{100}, {45, 45}, {}}, 1, 100},
		{"full worker", relieve, percents{{25, 25, 25, 25}, {}, {}}, 1, 75},
		{"small tasks", relieve, percents{slices.Repeat([]int{2}, 45), {}}, 5, 80},
		{"repair by load", repair, percents{{12, 12, 12, 12}, {}, {}, {}}, 3, 12},
		{"repair by counts", repair, percents{{0}, {0}, {1, 0}, {}}, 1, 1},
		{"repair keeps uneven counts", repair, percents{{45}, {15, 15, 15}}, 0, 45},
		{"no tasks", repair, percents{{}, {}}, 0, 0},
	} {
		p, now := c.loads.planner()
		moves := apply(now, c.plan(p, now))
		busiest := int(math.Round(100 * slices.Max(p.layout(now).sums)))
		if moves != c.moves || busiest != c.busiest {
			t.Errorf("%s: %d moves leave %d %%, want %d and %d %%", c.name, moves, busiest, c.moves, c.busiest)
		}
	}
}

func TestNewTasksCountLikeTheirSubTopology(t *testing.T) {
	p, now := percents{{30}, {30}}.planner()
	now[id(2)], now[id(3)] = 0, 0
	if moves := p.Repair(now); len(moves) != 1 {
		t.Errorf("moves: %v, want one", moves)
	}
}

func TestOnlyALastingPeakMovesATask(t *testing.T) {
	p, now := percents{{20, 20}, {}}.planner()
	for minute, want := range []int{0, 1} {
		p.Measure(Loads{id(0): 0.5, id(1): 0.5}, nil)
		if moves := p.Relieve(now); len(moves) != want {
			t.Errorf("minute %d: moves %v, want %d", minute, moves, want)
		}
	}
}
