package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// This file says which live members kolk can work beside. Only the latest release is tested there,
// and no other code has a branch for an older instance.

// OldestMember is the oldest supported version of the group's user data: that of 0.7.0. Releases
// from 0.4.0 on have the same version, so the check lets them pass too.
const OldestMember = 3

// These are the cause and the next step in all messages about an older member.
const (
	OldRelease = "kolk 0.3.0 or older, which is too old for this release"
	OldRemedy  = "stop all instances of that release; a killed or static one counts until its session timeout " +
		"(docs/upgrading.md)"
)

// ErrOldMember completes the sentence "the member runs".
var ErrOldMember = errors.New(OldRelease + "; " + OldRemedy)

// IsTooOld reports whether a version of the user data is known, and is below OldestMember.
func IsTooOld(version int) bool { return 0 < version && version < OldestMember }

// GroupCheck is the result of CheckGroup.
type GroupCheck struct {
	Size int
	// OldMember names a member that is too old, as the subject of a sentence; empty if none was seen.
	OldMember string
	// IsRebalancing means that there may be one nevertheless: brokers then hide the subscriptions.
	IsRebalancing bool
}

// CheckGroup looks for a member that is too old, with one request.
func (c *Cluster) CheckGroup(ctx context.Context) (GroupCheck, error) {
	groups, err := c.Admin.DescribeGroups(ctx, c.Application)
	group := groups[c.Application]
	err = cmp.Or(err, group.Err)
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return GroupCheck{}, fmt.Errorf("describe group %s: %w", c.Application, err)
	}
	found := GroupCheck{Size: len(group.Members), IsRebalancing: strings.HasSuffix(group.State, "Rebalance")}
	for _, m := range group.Members {
		join, ok := m.Join.AsConsumer()
		if ok && len(join.UserData) > 0 && IsTooOld(int(join.UserData[0])) {
			found.OldMember = fmt.Sprintf("member %q of group %s, on host %s,", m.ClientID, c.Application,
				strings.TrimPrefix(m.ClientHost, "/"))
			break
		}
	}
	return found, nil
}
