package instance

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/notice"
)

// An instance shares no group with a member that is older than cluster.OldestMember. It leaves, so
// that the others get all tasks whichever release leads them, and joins again when that member is
// gone. No release ends this file.
//
// There is no check before the first join. Static members stay in the group after a stop, and their
// successors would wait a whole session timeout for each other instead of replacing them.

const (
	groupCheckEvery  = time.Second
	groupCheckWithin = 5 * time.Second
)

func (in *Instance) checkGroup() (cluster.GroupCheck, error) {
	ctx, cancel := context.WithTimeout(in.env.Context, groupCheckWithin)
	defer cancel()
	return in.env.Cluster.CheckGroup(ctx)
}

// acceptAssignment reports whether the instance may run the tasks that it was just assigned. If
// not, it has closed all tasks, and either another assignment or waitOutsideGroup follows.
func (in *Instance) acceptAssignment() bool {
	if in.assignment().MinVersion >= cluster.OldestMember {
		return true
	}
	// The assignment alone proves nothing: a static member first gets that of its predecessor, and
	// the version is also unknown if the leader cannot read some member.
	found, err := in.checkGroup()
	mustLeave := err != nil || found.OldMember != ""
	if !mustLeave && !found.IsRebalancing {
		return true
	}
	// If a rebalance hides the member, and it ends at once, this line is the only trace of the cause.
	in.env.Log.Warn("taking no tasks, because a member may run "+cluster.OldRelease, "remedy", cluster.OldRemedy)
	in.env.Observer.Assigned(false)
	in.release(in.tasks.giveUp(nil), true)
	if mustLeave {
		in.noticeOldMember(found, err)
		// Leaving from here would deadlock: the group's client waits for this callback when it closes.
		select {
		case in.mustLeave <- struct{}{}:
		default:
		}
	}
	return false
}

// waitOutsideGroup leaves the group, and joins again when it has no member that is too old.
func (in *Instance) waitOutsideGroup() {
	env := in.env
	in.leaveGroup()
	in.keepReplicas(nil)
	in.removeStaticMember()
	select {
	case <-in.mustLeave: // from a further assignment of the membership that has just ended
	default:
	}
	for retry.Sleep(env.Context, groupCheckEvery) {
		isGone := in.noticeOldMember(in.checkGroup())
		if isGone {
			in.Fail(in.joinGroup())
			return
		}
	}
}

// noticeOldMember sets or ends the notice, and reports whether no member is too old for certain.
func (in *Instance) noticeOldMember(found cluster.GroupCheck, err error) (isGone bool) {
	n := notice.Notice{Kind: notice.Group, Subject: "members of group " + in.env.Application}
	switch {
	case in.env.Context.Err() != nil:
		return false
	case err != nil:
		n.Problem = "this instance takes no tasks until it knows the releases of the others: " + err.Error()
		n.Remedy = "run `doctor`; kolk keeps trying"
	case found.OldMember != "":
		n.Problem = "this instance takes no tasks: " + found.OldMember + " runs " + cluster.OldRelease
		n.Remedy = cluster.OldRemedy
		in.env.Observer.Joining("another instance runs " + cluster.OldRelease) // probes show this, so no host
	case found.IsRebalancing:
		return false
	}
	in.env.Observer.Notice(n)
	return n.Problem == ""
}

// removeStaticMember frees the tasks that the group would keep for this instance until its session
// timeout.
func (in *Instance) removeStaticMember() {
	env := in.env
	if env.InstanceID == "" {
		return
	}
	ctx, cancel := context.WithTimeout(env.Context, groupCheckWithin)
	defer cancel()
	left, err := env.Cluster.Admin.LeaveGroup(ctx, kadm.LeaveGroup(env.Application).InstanceIDs(env.InstanceID))
	if err == nil {
		err = left.Error()
	}
	if err != nil && env.Context.Err() == nil {
		env.Log.Warn("cannot leave the group; it waits for the session timeout", "error", err)
	}
}
