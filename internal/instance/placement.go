package instance

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/state"
)

// PlannedMoves returns the tasks that wait for a warm-up of this instance.
func (in *Instance) PlannedMoves() (out []report.Move) {
	for _, id := range in.assignment().Incoming {
		owner, _ := in.Owner(in.env.Graph.Sub(id.Sub), id.Partition)
		out = append(out, report.Move{Task: id.String(), From: owner.Process})
	}
	return out
}

// MissingStandbys returns how many standbys of this instance's tasks the group has not placed.
func (in *Instance) MissingStandbys() (n int) {
	for _, id := range in.assignment().Tasks {
		if sub := in.env.Graph.Sub(id.Sub); in.cfg.Standbys > 0 && sub.Stateful() {
			n += max(0, in.cfg.Standbys-len(in.Standbys(sub, id.Partition)))
		}
	}
	return n
}

// Standbys returns the instances with a standby or a warm-up of a task. This one comes first.
func (in *Instance) Standbys(sub *graph.Sub, partition int32) (out []state.Owner) {
	for _, p := range in.assignment().Peers {
		has := false
		for _, input := range sub.Inputs {
			has = has || slices.Contains(p.Standby[input.Full(in.env.Application)], partition)
		}
		switch o := (state.Owner{Process: p.Process, URL: p.Host, IsHere: p.Process == in.Process()}); {
		case has && o.IsHere:
			out = slices.Insert(out, 0, o)
		case has:
			out = append(out, o)
		}
	}
	return out
}
