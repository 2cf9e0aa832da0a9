package rebalance

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// removeWithin limits the removal of a member. If that fails, its session still times out.
const removeWithin = 5 * time.Second

// Remove removes another member from the group, so that its tasks need not wait for the session
// timeout. A member that is already gone is no error. Call it after Join.
//
// The member must be dead, or write only in transactions: until its next heartbeat, a living member
// does not know that it has lost its tasks.
func (m *Membership) Remove(ctx context.Context, memberID string) error {
	client := m.currentClient()
	_, before := client.GroupMetadata()
	err := m.sendLeave(ctx, client, memberID)
	if err != nil && !errors.Is(err, kerr.UnknownMemberID) {
		return fmt.Errorf("rebalance: remove member %s: %w", memberID, err)
	}
	// Do not wait for a heartbeat to announce the rebalance, unless one has already done so.
	_, generation := client.GroupMetadata()
	if generation == before && !m.heartbeat.isJoining() {
		client.ForceRebalance()
	}
	return nil
}

func (m *Membership) currentClient() *kgo.Client {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.client
}

// sendLeave never names an instance id, which could hit the successor of a static member.
func (m *Membership) sendLeave(ctx context.Context, client *kgo.Client, memberID string) error {
	ctx, cancel := context.WithTimeout(ctx, removeWithin)
	defer cancel()
	req := kmsg.LeaveGroupRequest{Group: m.cfg.Group, MemberID: memberID,
		Members: []kmsg.LeaveGroupRequestMember{{MemberID: memberID, Reason: new("its process has ended")}}}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	err = kerr.ErrorForCode(resp.ErrorCode)
	for _, member := range resp.Members {
		err = errors.Join(err, kerr.ErrorForCode(member.ErrorCode))
	}
	return err
}

// joinSignal is a hook that signals each JoinGroup and SyncGroup request.
type joinSignal chan struct{}

// OnBrokerWrite implements kgo.HookBrokerWrite.
func (s joinSignal) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	if err != nil || !isJoin(key) {
		return
	}
	select {
	case s <- struct{}{}:
	default:
	}
}

// watchMemberID removes the predecessor, and reports each new member id. It does not wait for an
// assignment: a process that dies during a rebalance leaves a member behind too.
func (m *Membership) watchMemberID() {
	var last string
	for {
		select {
		case <-m.open.Done():
			return
		case <-m.joins:
		}
		client := m.currentClient()
		id, _ := client.GroupMetadata()
		if id == "" || id == last {
			continue
		}
		// The group knows the new member by now. An earlier removal would give the tasks to others,
		// or empty the group, which then waits for group.initial.rebalance.delay.ms.
		if last == "" {
			m.removePredecessor(client)
		}
		last = id
		if m.cfg.OnMemberID != nil {
			m.cfg.OnMemberID(id)
		}
	}
}

func (m *Membership) removePredecessor(client *kgo.Client) {
	id := m.cfg.Predecessor
	if id == "" || m.cfg.InstanceID != "" { // the broker itself replaces a static member
		return
	}
	err := m.sendLeave(m.open, client, id)
	switch {
	case err == nil:
		m.log.Info("removed the previous process of this instance from the group", "member", id)
	case !errors.Is(err, kerr.UnknownMemberID) && m.open.Err() == nil:
		m.log.Info("cannot remove the previous process of this instance; the group may wait for its session timeout",
			"member", id, "error", err)
	}
}
