package balance

import (
	"cmp"
	"slices"

	"github.com/kolkstreams/kolk/rebalance"
)

// negligible is a load for which no task moves.
const negligible = 1e-4

// layout is a placement that is being planned.
type layout struct {
	tasks []task
	sums  []float64 // the load of each worker
}

type task struct {
	id     rebalance.TaskID
	worker int
	load   float64
	pace   Pace
}

// exchange is a move or a swap. give and take are indexes of tasks; take is -1 in a move.
type exchange struct{ give, take, partner int }

func (l *layout) placement() Placement {
	p := make(Placement, len(l.tasks))
	for _, t := range l.tasks {
		p[t.id] = t.worker
	}
	return p
}

// relieveAll lowers the loads that are above a limit by the part gain, the highest first. No worker
// takes part twice.
func (l *layout) relieveAll(above, gain float64) (hasChanged bool) {
	workers, isUsed := make([]int, len(l.sums)), make([]bool, len(l.sums))
	for w := range workers {
		workers[w] = w
	}
	slices.SortStableFunc(workers, func(a, b int) int { return cmp.Compare(l.sums[b], l.sums[a]) })
	for _, w := range workers {
		if isUsed[w] || l.sums[w] <= above {
			continue
		}
		isUsed[w] = true
		partners := l.relieve(w, l.sums[w]*(1-gain), isUsed)
		for _, partner := range partners {
			isUsed[partner], hasChanged = true, true
		}
	}
	return hasChanged
}

// relieve brings a worker down to a goal, or changes nothing. That takes one exchange as a rule,
// and several if its tasks are small. It returns the other workers that take part.
func (l *layout) relieve(worker int, goal float64, isUsed []bool) (partners []int) {
	trial := layout{slices.Clone(l.tasks), slices.Clone(l.sums)}
	for trial.sums[worker] > goal {
		e, ok := trial.bestExchange(worker, goal, isUsed)
		if !ok {
			return nil
		}
		trial.move(e.give, e.partner)
		if e.take >= 0 {
			trial.move(e.take, worker)
		}
		partners = append(partners, e.partner)
	}
	*l = trial
	return partners
}

// bestExchange returns the exchange that leaves the least load on the busier of its two workers,
// and keeps the partner within the goal. Among equals it prefers a move, and an idle partner.
func (l *layout) bestExchange(worker int, goal float64, isUsed []bool) (best exchange, ok bool) {
	lowest := l.sums[worker]
	consider := func(e exchange, shifted float64) {
		partnerLoad := l.sums[e.partner] + shifted
		if isUsed[e.partner] || partnerLoad > goal {
			return
		}
		peak := max(l.sums[worker]-shifted, partnerLoad)
		hasIdlerPartner := ok && e.take < 0 && peak <= lowest && l.sums[e.partner] < l.sums[best.partner]
		if peak < lowest-negligible || hasIdlerPartner {
			best, lowest, ok = e, peak, true
		}
	}
	var own []int
	for i, t := range l.tasks {
		if t.worker == worker {
			own = append(own, i)
		}
	}
	for _, give := range own {
		for partner := range l.sums {
			consider(exchange{give, -1, partner}, l.tasks[give].load)
		}
	}
	for _, give := range own {
		for take, other := range l.tasks {
			consider(exchange{give, take, other.worker}, l.tasks[give].load-other.load)
		}
	}
	return best, ok
}

func (l *layout) move(index, to int) {
	t := &l.tasks[index]
	l.sums[t.worker] -= t.load
	l.sums[to] += t.load
	t.worker = to
}
