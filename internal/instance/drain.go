package instance

import (
	"context"
	"time"

	"github.com/kolkstreams/kolk/rebalance"
)

// CanDrain reports whether other instances may take the tasks before this one stops.
func (in *Instance) CanDrain() bool {
	if in.env.Graph.HasOnlyGlobals() {
		return false
	}
	return len(in.assignment().Peers) != 1 && (in.cfg.InstanceID == "" || in.cfg.Standbys > 0)
}

// Drain goes on processing until other instances have taken the tasks, for at most two thirds of
// CloseTimeout. Stop must follow, and has the rest of that time. An error that ends the instance
// also ends the drain, and is returned.
//
// A static member hands its tasks only to warm standbys, within 5 s, and stops at once if there are
// none. No rebalance then completes until it is back or its session has timed out. On its return it
// joins once more, to learn whether the group has settled.
func (in *Instance) Drain(ctx context.Context) error {
	in.tasks.isDraining.Store(true)
	group := in.group.Load()
	if since, _ := in.hang(); group == nil || since > in.cfg.CloseTimeout/3 {
		return nil // a worker that hangs hands nothing over
	}
	for _, w := range in.workers {
		w.CommitSoon() // at-least-once, a failure during the drain would repeat the output of a whole interval
	}
	began := time.Now()
	defer func() { in.drainTook = time.Since(began) }()
	ctx, cancel := context.WithTimeout(ctx, in.cfg.CloseTimeout/3*2)
	defer cancel()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		group.Drain(ctx)
	}()
	select {
	case err := <-in.fatal:
		return err
	case <-ended:
	}
	if left := group.Assignment().Tasks; ctx.Err() == context.DeadlineExceeded && len(left) > 0 {
		in.cfg.Log.Warn("stopping before other instances are warm; tasks pause until they are restored",
			"tasks", len(left), "remedy", "set Config.Standbys, or raise Config.CloseTimeout")
	}
	return nil
}

// reportPlan says what an assignment means for readiness. Call it before the new tasks are opened.
func (in *Instance) reportPlan() {
	isStateful := make(map[int]bool)
	for _, s := range in.member.SubTopologies {
		isStateful[s.ID] = s.Stateful
	}
	a, grades, warm := in.assignment(), in.grades(), make(map[string]bool)
	for _, id := range a.Tasks {
		warm[id.String()] = in.cfg.Standbys > 0 && (!isStateful[id.Sub] || grades[id] == rebalance.Warm)
	}
	in.env.Observer.Planned(a.Settled, warm)
}
