package rebalance

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A member that joins too soon after an assignment takes it from those that have not fetched it
// yet. These pauses count from the assignment.
const (
	// phasePause comes before the second phase of a move. All members know that one follows, so they
	// wait for the owner at the broker, and need no heartbeat to learn of it. The pause doubles while
	// tasks stay withheld, so that a slow owner gets its assignment in the end.
	phasePause = 20 * time.Millisecond
	// urgentPause comes before news that the group waits for.
	urgentPause = 100 * time.Millisecond
	// gradePause comes before other changes of grades.
	gradePause = 5 * time.Second
)

// staticDrain limits the drain of a static member. It waits for no warm-up, but no rebalance ends
// while another static member is away.
const staticDrain = 5 * time.Second

// Report tells the membership that the result of [Config.Grades] has changed. The member joins
// again if the group has to know. Report never blocks.
func (m *Membership) Report() {
	select {
	case m.news <- struct{}{}:
	default:
	}
}

// Drain asks the group to move the tasks of this member away, each as soon as a replica of it is
// warm. It returns when other members own them, when nobody can take them, or when ctx ends. The
// caller goes on processing until then, closes the tasks that are left, and calls Close.
//
// A static member is expected back, so it hands over only to standbys that are already warm. A
// member without [Config.Grades] does not drain.
func (m *Membership) Drain(ctx context.Context) {
	a, isStatic := m.Assignment(), m.cfg.InstanceID != ""
	switch {
	case m.cfg.Grades == nil, len(a.Peers) == 1, isStatic && m.cfg.Standbys == 0:
		return
	case isStatic:
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, staticDrain)
		defer cancel()
	case len(a.Tasks) == 0 && a.Withheld == 0:
		return
	}
	m.balancer.leave()
	m.Report()
	select {
	case <-m.drained.Done():
	case <-ctx.Done():
	}
}

// closePatience is how long Close waits for a rebalance, and then for the answer to LeaveGroup.
const closePatience = time.Second

// abandonJoin lets Close return. The client would wait for the end of a rebalance, and that waits
// for the session timeout of each member that is dead or away.
func (m *Membership) abandonJoin(client *kgo.Client) {
	b := m.balancer
	b.mu.Lock()
	hasDrained := b.isLeaving
	b.mu.Unlock()
	if !m.heartbeat.isJoining() || !b.isStatic && !hasDrained { // its tasks may still run
		return
	}
	defer m.end()
	if b.isStatic {
		return
	}
	ctx, cancel := context.WithTimeout(m.open, closePatience)
	defer cancel()
	id, _ := client.GroupMetadata()
	req := kmsg.LeaveGroupRequest{Group: m.cfg.Group, MemberID: id,
		Members: []kmsg.LeaveGroupRequestMember{{MemberID: id}}}
	if _, err := req.RequestWith(ctx, client); err != nil {
		m.log.Warn("cannot leave the group; it waits for the session timeout", "error", err)
	}
}

// watchNews joins again when the group has to learn something, and ends a drain.
func (m *Membership) watchNews() {
	var due <-chan time.Time
	for {
		select {
		case <-m.open.Done():
			return
		case <-m.news:
		case <-due:
		}
		m.mu.Lock()
		client, isMember := m.client, m.id != ""
		m.mu.Unlock()
		next, at := m.balancer.nextStep(m.cfg.Grades(), isMember)
		switch due = nil; {
		case time.Now().Before(at):
			due = time.After(time.Until(at))
		case next == endDrain:
			m.endDrain()
		case next == joinAgain:
			m.balancer.revise()
			client.ForceRebalance()
		case !m.fetchPeers(client):
			due = time.After(time.Second)
		}
	}
}

// step is what a member does by itself between two rebalances.
type step int

const (
	stay step = iota
	joinAgain
	endDrain
)

// nextStep returns what the member has to do, and from when on.
func (b *Balancer) nextStep(grades map[TaskID]Grade, isMember bool) (next step, at time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.isLeaving && (!isMember || b.hasOldLeader):
		return endDrain, at
	case b.isJoining || !isMember:
		return stay, at
	case b.phases > 0:
		return joinAgain, b.assignedAt.Add(phasePause << min(b.phases-1, 10))
	case b.isLeaving && !b.sent.isLeaving, b.mayBeRepeated:
		return joinAgain, b.assignedAt.Add(urgentPause)
	case b.isLeaving && b.got.mayLeave && len(b.current.Tasks) > 0:
		return endDrain, b.assignedAt.Add(phasePause)
	case b.isLeaving && b.got.mayLeave:
		return endDrain, b.assignedAt.Add(urgentPause) // leaving begins a rebalance too
	}
	var hasChanged, isLoading, canMove bool
	for _, t := range b.current.Replicas {
		was, is := b.sent.grades[t], grades[t]
		isLoading = isLoading || is == Loading
		if was != is && !(was.isWarm() && is.isWarm()) {
			hasChanged = true
			canMove = canMove || is != Loading && slices.Contains(b.current.Incoming, t)
		}
	}
	switch {
	case !hasChanged:
		return stay, at
	case canMove || !isLoading:
		return joinAgain, b.assignedAt.Add(urgentPause)
	}
	return joinAgain, b.assignedAt.Add(gradePause)
}

// leave makes the member join as leaving from now on.
func (b *Balancer) leave() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.isLeaving = true
}

// revise keeps the broker from taking the next request to join for a repetition.
func (b *Balancer) revise() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.revision++
}
