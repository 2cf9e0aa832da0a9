package rebalance

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The broker stores all subscriptions and assignments in one record, of at most 1 MB by default.
// With the list of members in each assignment, the record grows with the square of the group. So in
// a large group only one assignment has the list, and the other members read it with
// DescribeGroups.
const (
	recordLimit    = 900_000
	memberOverhead = 200 // client id, address and timeouts, which the leader does not see
)

// fetchPeers completes an assignment that came without the list of members. It returns false if it
// has to be called again. Until then, the assignment has the former list.
func (m *Membership) fetchPeers(client *kgo.Client) bool {
	b := m.balancer
	b.mu.Lock()
	current, isNeeded := b.current, b.got.lacksPeers && !b.isJoining && b.phases == 0
	b.mu.Unlock()
	if !isNeeded {
		return true
	}
	ctx, cancel := context.WithTimeout(m.open, 2*time.Second)
	defer cancel()
	groups, err := kadm.NewClient(client).DescribeGroups(ctx, m.cfg.Group)
	for _, member := range groups[m.cfg.Group].Members {
		assigned, ok := member.Assigned.AsConsumer()
		if !ok {
			continue
		}
		if d, err := readSyncData(assigned.UserData); err == nil && !d.lacksPeers {
			b.mu.Lock()
			defer b.mu.Unlock()
			if b.current == current {
				current.Peers, b.got.lacksPeers = newAssignment(&d, nil, nil).Peers, false
			}
			return true
		}
	}
	m.log.Debug("cannot read the group's members; trying again", "state", groups[m.cfg.Group].State, "error", err)
	return false
}
