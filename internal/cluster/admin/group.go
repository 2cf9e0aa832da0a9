package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/rebalance"
)

// Offset is a committed offset of the application's group.
type Offset struct {
	Topic     string
	Partition int32
	meta.Committed
	Metadata string // what Meta was decoded from
}

// Committed returns all offsets of the group, by topic and partition. With stable it waits up to a
// minute for a moment at which no transaction holds one.
func (c *Client) Committed(ctx context.Context, stable bool) ([]Offset, error) {
	if stable {
		ctx = kadm.RequireStable(ctx)
	}
	return c.committedBy(ctx, c.Application)
}

func (c *Client) committedBy(ctx context.Context, group string) (all []Offset, err error) {
	err = c.Retry(ctx, "committed offsets", func() error {
		got, err := c.Admin.FetchOffsets(ctx, group)
		all = nil
		for _, r := range got.Sorted() {
			if r.Err != nil && !cluster.IsGone(r.Err) {
				return fmt.Errorf("%s/%d: %w", r.Topic, r.Partition, r.Err)
			}
			if r.Err != nil || r.At < 0 {
				continue
			}
			o := Offset{r.Topic, r.Partition, meta.Committed{Next: r.At, LeaderEpoch: r.LeaderEpoch,
				Meta: meta.Meta{PartitionTime: -1}}, exactlyonce.SplitMetadata(r.Metadata)}
			if m, err := meta.DecodeMeta(o.Metadata); err == nil {
				o.Known, o.Meta = true, m
			}
			all = append(all, o)
		}
		return err
	})
	return all, groupError("read the committed offsets of", group, err)
}

func groupError(doing, group string, err error) error {
	switch {
	case err == nil || errors.Is(err, kerr.GroupIDNotFound):
		return nil
	case errors.Is(err, kerr.GroupAuthorizationFailed):
		return fmt.Errorf("%s group %s: %w; grant DESCRIBE on the group", doing, group, err)
	}
	return fmt.Errorf("%s group %s: %w", doing, group, err)
}

// Group is the consumer group of an application.
type Group struct {
	State   string   // as the broker says; "Empty" if the group does not exist
	Members []Member // by process
}

// Member is a member of the group. Its Description is empty if it is no instance of kolk, and
// during a rebalance.
type Member struct {
	ID, InstanceID, ClientID, ClientHost string
	rebalance.Description
}

// Release says, for people, which release of kolk the member has.
func (m *Member) Release() string {
	return [...]string{"unknown", "96d1b14 or older", "newer than 96d1b14"}[min(m.Version, 2)]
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
	g := Group{State: "Empty"}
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
	return g, groupError("describe", c.Application, err)
}
