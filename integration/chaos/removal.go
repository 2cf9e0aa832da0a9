package chaos

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/instance/failover"
)

// httpConfig lets standbys watch an instance, or refuses them even if it needs a server for copies.
func httpConfig(isWatched bool) kolk.HTTP {
	if isWatched {
		return kolk.HTTP{Listen: "127.0.0.1:0"}
	}
	return kolk.HTTP{Authorize: func(r *http.Request) error {
		if r.URL.Path == failover.Path {
			return errors.New("this instance is not to be watched")
		}
		return nil
	}}
}

// removeFromGroup does to a random member what a standby does that takes its owner for dead. It
// returns an empty text if other faults have kept it from removing one.
func (r *run) removeFromGroup() string {
	ctx, cancel := context.WithTimeout(r.ctx, 5*time.Second)
	defer cancel()
	groups, err := r.adm.DescribeGroups(ctx, r.Application)
	members := groups[r.Application].Members
	if err != nil || len(members) == 0 {
		return ""
	}
	victim := members[r.random.IntN(len(members))]
	req := kmsg.LeaveGroupRequest{Group: r.Application,
		Members: []kmsg.LeaveGroupRequestMember{{MemberID: victim.MemberID}}}
	resp, err := req.RequestWith(ctx, r.client)
	if err != nil || len(resp.Members) != 1 || kerr.ErrorForCode(resp.Members[0].ErrorCode) != nil {
		return ""
	}
	return fmt.Sprintf("%s, static: %v", victim.ClientID, victim.InstanceID != nil)
}
