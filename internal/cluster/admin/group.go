package admin

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/rebalance"
)

// Group is the consumer group of an application.
type Group struct {
	State   string   // as the broker says; "Empty" if the group does not exist
	Members []Member // by process
	// Protocol is the name on which the members have agreed; empty during a rebalance.
	Protocol string
}

// Member is a member of the group. Its Description is empty if it is no instance of kolk, and
// during a rebalance.
type Member struct {
	ID, InstanceID, ClientID, ClientHost string
	rebalance.Description
}

// rebalanceWithin is how long Group waits for the end of a rebalance.
const rebalanceWithin = 5 * time.Second

// Group describes the group. A static member stays in it for its session timeout after a stop.
func (c *Client) Group(ctx context.Context) (Group, error) {
	return c.GroupWithin(ctx, rebalanceWithin)
}

// GroupWithin is Group with another time to wait for the end of a rebalance.
func (c *Client) GroupWithin(ctx context.Context, patience time.Duration) (Group, error) {
	var found kadm.DescribedGroup
	began := time.Now()
	err := c.Retry(ctx, "members", func() error {
		all, err := c.Admin.DescribeGroups(ctx, c.Application)
		if found = all[c.Application]; strings.HasSuffix(found.State, "Rebalance") && time.Since(began) < patience {
			return kerr.CoordinatorLoadInProgress // any error that Retry repeats
		}
		return cmp.Or(err, found.Err)
	})
	g := Group{State: "Empty", Protocol: found.Protocol}
	for _, m := range found.Members {
		member := Member{ID: m.MemberID, ClientID: m.ClientID, ClientHost: m.ClientHost}
		if m.InstanceID != nil {
			member.InstanceID = *m.InstanceID
		}
		if joined, ok := m.Join.AsConsumer(); ok {
			assigned, _ := m.Assigned.AsConsumer()
			member.Description, _ = rebalance.Describe(joined, assigned)
		}
		g.State, g.Members = found.State, append(g.Members, member)
	}
	slices.SortStableFunc(g.Members, func(a, b Member) int { return cmp.Compare(a.Process, b.Process) })
	return g, cluster.GroupError("describe", c.Application, err)
}
