package instance

import (
	"context"
	"errors"
	"slices"

	"github.com/kolkstreams/kolk/internal/instance/failover"
	"github.com/kolkstreams/kolk/internal/instance/serve"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/rebalance"
)

// A standby leaves a dead owner to the session timeout in these cases:
//
//   - No connection is refused: the machine is dead or cut off, the process is frozen, or a sidecar
//     answers for it.
//   - A proxy has answered with 404. The owner is then not watched until the next rebalance.
//   - A stateful task of the owner has no warm standby, so a restart is probably quicker. Until the
//     group has settled, the instance must have all those standbys itself.
//   - This instance has removed a member within the last minute.
//   - Either side uses at-least-once.
//
// A restarted process removes its predecessor only with the same StateDir on the same Linux or
// macOS machine, without a reboot. A container that restarts in its pod qualifies, even with an
// emptyDir. Neither removal needs a further ACL.

// Failover is what an instance needs to watch the owners of its standbys, and to be watched.
type Failover struct {
	Beacon *failover.Beacon
	Client *serve.Client
}

// prepareFailover sets up the removal of dead members: the predecessor, and owners.
func (in *Instance) prepareFailover() {
	in.member.Predecessor = in.env.Dir.Predecessor()
	in.member.OnMemberID = in.publishMemberID
	if in.cfg.Failover != nil {
		in.owners = failover.NewMonitor(in.env.Context, failover.Config{Client: in.cfg.Failover.Client,
			IsCovered: in.isCovered, Remove: in.removeMember, Notice: in.env.Observer.Notice, Log: in.cfg.Log})
	}
}

// publishMemberID tells the id to those who may have to remove it.
func (in *Instance) publishMemberID(id string) {
	if in.cfg.Failover != nil {
		in.cfg.Failover.Beacon.Announce(in.Process(), id)
	}
	err := in.env.Dir.SetMember(id)
	if err != nil {
		in.cfg.Log.Info("cannot store the member id; a restart after a kill waits for the session timeout", "error", err)
	}
}

// watchOwners watches the instances that run the tasks of this one's replicas.
func (in *Instance) watchOwners(a rebalance.Assignment) {
	if in.owners == nil {
		return
	}
	var owners []failover.Owner
	for _, peer := range a.Peers {
		if peer.Host == "" || peer.Process == in.Process() {
			continue
		}
		tasks := in.statefulTasksOf(peer)
		if slices.ContainsFunc(a.Replicas, func(id rebalance.TaskID) bool { return tasks[id] }) {
			owners = append(owners, failover.Owner{Process: peer.Process, URL: peer.Host})
		}
	}
	in.owners.Follow(owners)
}

func (in *Instance) statefulTasksOf(peer rebalance.Peer) map[rebalance.TaskID]bool {
	tasks := make(map[rebalance.TaskID]bool)
	for _, sub := range in.member.SubTopologies {
		if !sub.Stateful {
			continue
		}
		for _, topic := range sub.Topics {
			for _, partition := range peer.Active[topic] {
				tasks[rebalance.TaskID{Sub: sub.ID, Partition: partition}] = true
			}
		}
	}
	return tasks
}

// isCovered reports whether all stateful tasks of a process have warm standbys. An assignment lacks
// the grades of other members, but none of their standbys is loading if the group has settled.
func (in *Instance) isCovered(process string) bool {
	a, grades := in.assignment(), in.grades()
	i := slices.IndexFunc(a.Peers, func(p rebalance.Peer) bool { return p.Process == process })
	if i < 0 {
		return false
	}
	for id := range in.statefulTasksOf(a.Peers[i]) {
		isWarm := func(holder state.Owner) bool {
			if holder.IsHere {
				return grades[id] == rebalance.Warm
			}
			return a.Settled
		}
		if !slices.ContainsFunc(in.Standbys(in.env.Graph.Sub(id.Sub), id.Partition), isWarm) {
			return false
		}
	}
	return true
}

func (in *Instance) removeMember(ctx context.Context, id string) error {
	in.tasks.mu.Lock() // joinGroup holds it until the membership has a client
	group := in.group.Load()
	in.tasks.mu.Unlock()
	if group == nil {
		return errors.New("this instance has left the group")
	}
	return group.Remove(ctx, id)
}
