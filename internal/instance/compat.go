package instance

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
)

// An instance shares no group with a member that is older than cluster.OldestMember. It ends, so
// that the others get all tasks whichever release leads them.
//
// There is no check before the first join. Static members stay in the group after a stop, so even
// a single instance would wait a whole session timeout for its predecessor instead of replacing it.

// acceptAssignment reports whether the instance may run the tasks that it was just assigned. If
// not, it has closed all tasks, and either another assignment or the end of the instance follows.
func (in *Instance) acceptAssignment() bool {
	if in.assignment().MinVersion >= cluster.OldestMember {
		return true
	}
	// The assignment alone proves nothing: a static member first gets that of its predecessor, and
	// the version is also unknown if the leader cannot read some member.
	found, err := in.checkGroup()
	if err == nil && found.OldMember == "" && !found.IsRebalancing {
		return true
	}
	in.env.Observer.Assigned(false)
	in.release(in.tasks.giveUp(nil), true)
	switch {
	case in.env.Context.Err() != nil:
	case err != nil:
		in.Fail(fmt.Errorf("kolk: check the releases of the other instances: %w", err))
	case found.OldMember != "":
		in.hasMetOldMember.Store(true)
		in.Fail(fmt.Errorf("kolk: %s runs %w", found.OldMember, cluster.ErrOldMember))
	default:
		in.env.Log.Info("taking no tasks until the rebalance ends, because it hides the releases of the other members")
	}
	return false
}

// checkGroup outlasts an outage of the brokers.
func (in *Instance) checkGroup() (found cluster.GroupCheck, err error) {
	ctx := in.env.Context
	err = retry.Policy{If: cluster.IsTemporary, Pause: time.Second}.Do(ctx, func() (err error) {
		found, err = in.env.Cluster.CheckGroup(ctx)
		return err
	})
	return found, err
}

// freeTasksForOldMember removes a static member that has met an old one from the group. Otherwise
// the group would keep its tasks for it, for as long as it restarts within the session timeout.
func (in *Instance) freeTasksForOldMember() {
	env := in.env
	if env.InstanceID == "" || !in.hasMetOldMember.Load() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	left, err := env.Cluster.Admin.LeaveGroup(ctx, kadm.LeaveGroup(env.Application).InstanceIDs(env.InstanceID))
	if err == nil {
		err = left.Error()
	}
	if err != nil {
		env.Log.Warn("cannot leave the group; it waits for the session timeout", "error", err)
	}
}
