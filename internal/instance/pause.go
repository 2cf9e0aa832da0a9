package instance

import (
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/instance/writers"
	"github.com/kolkstreams/kolk/rebalance"
)

// Pauses returns what the pauses of the application ask of this instance.
func (in *Instance) Pauses() *pause.Order { return in.env.Pauses.Order() }

// IsTrial reports whether another version of a dual run writes the real outputs.
func (in *Instance) IsTrial() bool { return in.env.IsTrial() }

// newAgent returns the agent for pauses. It must not run before all workers exist.
func (in *Instance) newAgent(isDual bool) *pause.Agent {
	return pause.NewAgent(in.env.Cluster, pause.Host{
		IsDual: isDual,
		Survey: in.env.Surveyor.Survey,
		Changed: func() {
			for _, w := range in.workers {
				w.Wake()
			}
		},
		ConfinedTo: pause.ConfinedTo(in.env.Context),
		Leads:      in.leads,
		Backfilled: in.endBackfilledNotices,
	})
}

// leads reports whether the instance has the first task.
func (in *Instance) leads() bool {
	subs := in.env.Graph.Subs
	in.tasks.mu.Lock()
	defer in.tasks.mu.Unlock()
	return len(subs) == 0 || in.tasks.open[rebalance.TaskID{Sub: subs[0].ID}] != nil
}

// watchWriters looks for other applications that write the outputs, until the instance ends.
func (in *Instance) watchWriters() {
	env := in.env
	writers.Watch(env.Context, env.Cluster, writers.Host{Shared: env.SharedOutputs, IsFirst: in.isFirst, Leads: in.leads,
		OwnsOutputs: func() bool { return in.Pauses().OwnsOutputs() }})
}
