package instance

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/instance/container"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/rebalance"
)

// logLimits says what the container has made of the defaults.
func (in *Instance) logLimits() {
	fit := in.cfg.Fit
	if fit.Err != nil {
		in.cfg.Log.Warn("cannot read the memory limit of the container; set GOMEMLIMIT to four fifths of it, "+
			"and Config.Memory to a quarter", "error", fit.Err)
	}
	if fit.Memory > 0 {
		in.cfg.Log.Info("the container has limits", "memory_limit", fit.Memory,
			"memory", in.cfg.Memory, "workers", in.cfg.Workers)
	}
	in.env.Observer.Notice(fit.GoLimitNotice())
}

// checkMemory sets a notice while the container is too small for an assignment. Call it before the
// tasks open, so that the log has the notice if that kills the process.
func (in *Instance) checkMemory(tasks []rebalance.TaskID) {
	var load container.Load
	add := func(stores ...*state.Decl) {
		if load.Tasks++; len(stores) > 0 {
			load.Stateful++
		}
		if slices.ContainsFunc(stores, func(d *state.Decl) bool { return !d.InMemory }) {
			load.OnDisk++
		}
	}
	for _, id := range tasks {
		if sub := in.env.Graph.Sub(id.Sub); sub != nil {
			add(sub.Stores...)
		}
	}
	for _, g := range in.env.Graph.Globals {
		add(g.Store)
	}
	in.env.Observer.Notice(in.cfg.Fit.Notice(load))
}
