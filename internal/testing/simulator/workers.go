//go:build scenarios

package simulator

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/rebalance"
)

const (
	workersMove = "other worker"
	movedTask   = "a task on another worker without a restore"
)

// drawWorkerMoves adds the move to some histories with several workers.
func (h *History) drawWorkerMoves(forced string) {
	r := rand.New(rand.NewPCG(h.Seed, 0xba1a))
	if forced == workersMove {
		h.Settings.MoreWorkers = max(1, h.Settings.MoreWorkers)
	} else if h.Settings.MoreWorkers == 0 || r.IntN(3) > 0 {
		return
	}
	for range 1 + r.IntN(3) {
		h.Moves = append(h.Moves, h.drawMove(r, workersMove))
	}
}

// moveTasks moves random tasks between the workers of their instances, whatever their load.
func (s *run) moveTasks(r *rand.Rand) {
	for range 4 + r.IntN(12) {
		in, task, worker := s.anyInstance(r), r.Int(), r.Int()
		if in != nil && s.Settings.MoreWorkers > 0 {
			s.moveTask(in, task, 1+worker%s.Settings.MoreWorkers)
		}
		s.sleep(upTo(r, 10*ms, 200*ms, 2*time.Second))
	}
}

// moveTask moves the nth task of an instance by some workers, and checks that it has kept running.
func (s *run) moveTask(in *process, nth, by int) {
	inside := host.Of(in.App)
	running, before := inside.Instance(), inside.Snapshot()
	if running == nil || len(before.Tasks) == 0 {
		return
	}
	name := slices.Sorted(maps.Keys(before.Tasks))[nth%len(before.Tasks)]
	var id rebalance.TaskID
	_, err := fmt.Sscanf(name, "%d_%d", &id.Sub, &id.Partition)
	s.check(err)
	was, order := before.Tasks[name], running.Pauses()
	to := (was.Worker + by) % (1 + s.Settings.MoreWorkers)
	hasMoved := running.MoveTask(id, to)
	if !hasMoved {
		return
	}
	s.tell("task %s of %s moves from worker %d to %d", name, in.name, was.Worker, to)
	s.sleep(50 * ms)
	after := inside.Snapshot()
	now, isHere := after.Tasks[name]
	// Tasks also reopen after a rebalance, a commit in doubt, a backfill, a cut-over or a new match.
	mayHaveReopened := !maps.Equal(before.Rebalances, after.Rebalances) || order != running.Pauses() ||
		before.CommitTimes.Failed != after.CommitTimes.Failed || len(running.Graph().Anchors()) > 0
	switch {
	case !isHere: // it was revoked
	case now.State == report.TaskRunning && now.Started.Equal(was.Started):
		s.reached(movedTask)
	case !mayHaveReopened:
		s.check(fmt.Errorf("task %s of %s was restored after its move to worker %d", name, in.name, to))
	}
}
