package balance

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kolkstreams/kolk/rebalance"
)

// noise is the standard deviation of a measurement, as a part of the load.
const noise = 0.1

// group models instances that join one by one. The input grows with them, so that the busiest
// worker is always nearly full.
type group struct {
	shape
	r         *rand.Rand
	costs     Loads // relative
	isStatic  bool  // no task moves between workers
	instances []*instance
}

type shape struct{ partitions, size, workers int }

var shapes = [2]shape{{24, 3, 4}, {48, 6, 2}}

type instance struct {
	Planner
	id    string
	tasks Placement
}

func apply(p Placement, moves []Move) int {
	for _, m := range moves {
		p[m.Task] = m.To
	}
	return len(moves)
}

func (g *group) join() {
	g.instances = append(g.instances, &instance{Planner: Planner{Workers: g.workers}, id: fmt.Sprint(g.r.Uint64())})
	var tasks []rebalance.Task
	subs := make(map[int]uint64)
	for id := range g.costs {
		tasks, subs[id.Sub] = append(tasks, rebalance.Task{ID: id, Stateful: true}), 0
	}
	var members []rebalance.Member
	for _, in := range g.instances {
		members = append(members, rebalance.Member{ID: in.id, Workers: g.workers, Owned: sortedTasks(in.tasks), Subs: subs})
	}
	plan := rebalance.Assign(tasks, members)
	for _, in := range g.instances {
		next := rebalance.AssignWorkers(plan.Tasks[in.id], g.workers, in.tasks)
		for id := range next {
			if worker, isRunning := in.tasks[id]; isRunning {
				next[id] = worker
			}
		}
		in.tasks = next
		if !g.isStatic {
			apply(in.tasks, in.Repair(in.tasks))
		}
	}
}

// scaleOut ends 15 minutes after the last instance has joined, and returns the rate of the input.
func (g *group) scaleOut() (rate float64) {
	for range g.size {
		g.join()
		busiest, _ := g.costOfWorkers()
		rate = 0.95 / busiest
		if !g.isStatic {
			g.run(15, rate)
		}
	}
	return rate
}

func (g *group) run(minutes int, rate float64) (moves int) {
	for _, in := range g.instances {
		ids, measured := sortedTasks(in.tasks), make(Loads)
		for range minutes {
			for _, id := range ids {
				measured[id] = g.costs[id] * rate * (1 + noise*g.r.NormFloat64())
			}
			in.Measure(measured, nil)
			moves += apply(in.tasks, in.Relieve(in.tasks))
		}
	}
	return moves
}

func (g *group) costOfWorkers() (busiest, mean float64) {
	for _, in := range g.instances {
		sums := make([]float64, g.workers)
		for _, id := range sortedTasks(in.tasks) {
			sums[in.tasks[id]] += g.costs[id]
			mean += g.costs[id] / float64(g.workers*len(g.instances))
		}
		busiest = max(busiest, slices.Max(sums))
	}
	return busiest, mean
}

type workload func(r *rand.Rand, partitions int) Loads

func bySub(costs ...float64) workload {
	return func(_ *rand.Rand, partitions int) Loads {
		all := make(Loads)
		for sub, cost := range costs {
			for p := range int32(partitions) {
				all[rebalance.TaskID{Sub: sub, Partition: p}] = cost
			}
		}
		return all
	}
}

// zipfKeys has 100,000 keys. All but the first 1,000 are spread evenly.
func zipfKeys(exponent float64) workload {
	rare := 0.0
	for rank := 1001; rank <= 100_000; rank++ {
		rare += math.Pow(float64(rank), -exponent)
	}
	return func(r *rand.Rand, partitions int) Loads {
		all := bySub(rare/float64(partitions))(r, partitions)
		for rank := 1; rank <= 1000; rank++ {
			all[id(r.IntN(partitions))] += math.Pow(float64(rank), -exponent)
		}
		return all
	}
}

func zipfPartitions(exponent float64) workload {
	return func(r *rand.Rand, partitions int) Loads {
		all := make(Loads)
		for rank, p := range r.Perm(partitions) {
			all[id(p)] = math.Pow(float64(rank+1), -exponent)
		}
		return all
	}
}

var workloads = []struct {
	name string
	draw workload
	goal [2]float64 // by shape: the capacity to aim for, in %
}{
	{"even", bySub(1), [2]float64{100, 100}},
	{"sub-topologies 10:3:1", bySub(10, 3, 1), [2]float64{100, 100}},
	{"keys, Zipf 0.8", zipfKeys(0.8), [2]float64{79, 83}},
	{"keys, Zipf 1", zipfKeys(1), [2]float64{65, 64}},
	{"partitions, Zipf 0.5", zipfPartitions(0.5), [2]float64{70, 73}},
	{"partitions, Zipf 1", zipfPartitions(1), [2]float64{30, 33}},
}

func newGroup(seed uint64, s shape, draw workload) *group {
	r := rand.New(rand.NewPCG(seed, 0))
	return &group{shape: s, r: r, costs: draw(r, s.partitions)}
}

// capacityUsed returns the mean load of all workers when the busiest is full, in %.
func capacityUsed(s shape, draw workload, isStatic bool) (percent float64) {
	const seeds = 10
	for seed := range uint64(seeds) {
		g := newGroup(seed, s, draw)
		g.isStatic = isStatic
		g.scaleOut()
		busiest, mean := g.costOfWorkers()
		percent += 100 * mean / busiest / seeds
	}
	return percent
}

func TestCapacityUsedAfterScaleOuts(t *testing.T) {
	for _, w := range workloads {
		for i, s := range shapes {
			static, got := capacityUsed(s, w.draw, true), capacityUsed(s, w.draw, false)
			t.Logf("%s, %v: %.0f %% without moves, %.0f %% with them", w.name, s, static, got)
			if got < w.goal[i]-5 || got < static {
				t.Errorf("%s, %v: %.1f %%, want at least %.1f %%", w.name, s, got, max(static, w.goal[i]-5))
			}
		}
	}
}

func TestNothingMovesAfterFifteenMinutesOfSteadyLoad(t *testing.T) {
	for _, w := range workloads {
		for seed := range uint64(2) {
			g := newGroup(seed, shapes[seed%2], w.draw)
			rate := g.scaleOut()
			moves := g.run(8*60, rate)
			if moves > 0 {
				t.Errorf("%s, seed %d: %d moves in eight hours", w.name, seed, moves)
			}
		}
	}
}
