//go:build scenarios

package verbs_test

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/rebalance"
)

// describeAs lets the group shop have one member. Its release is hidden while version is 0.
func describeAs(w *apptest.World, version *atomic.Int32) {
	b, err := rebalance.NewBalancer(rebalance.Config{Process: "a",
		SubTopologies: []rebalance.SubTopology{{Topics: []string{"in"}}}})
	w.OK(err)
	var joined kmsg.ConsumerMemberMetadata
	w.OK(joined.ReadFrom(b.JoinGroupMetadata(nil, nil, 0)))
	w.Fake.ControlKey(int16(kmsg.DescribeGroups), func(req kmsg.Request) (kmsg.Response, error, bool) {
		w.Fake.KeepControl()
		g := kmsg.DescribeGroupsResponseGroup{Group: "shop", State: "PreparingRebalance", ProtocolType: "consumer",
			Members: []kmsg.DescribeGroupsResponseGroupMember{{MemberID: "a"}}}
		if v := version.Load(); v > 0 {
			g.State = "Stable"
			joined.UserData[0] = byte(v)
			g.Members[0].ProtocolMetadata = joined.AppendTo(nil)
		}
		resp := req.ResponseKind().(*kmsg.DescribeGroupsResponse)
		resp.Groups = append(resp.Groups, g)
		return resp, nil, true
	})
}

func TestWaitForTasksEndsWhenARebalanceRevealsAnOldMember(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1}, func(w *apptest.World) {
		var version atomic.Int32
		describeAs(w, &version)
		c, ended := pausesOf(w, "shop"), make(chan error, 1)
		expect := func(v int32, requests, results int) {
			t.Helper()
			version.Store(v)
			w.Wait(3 * time.Second)
			if all, err := c.List(w.T.Context()); err != nil || len(all) != requests || len(ended) != results {
				t.Errorf("version %d: %d requests, %d results, error %v", v, len(all), len(ended), err)
			}
		}
		go func() { ended <- c.AwaitTasks(w.T.Context(), "test", func(string) {}) }()
		expect(0, 1, 0)
		expect(3, 1, 0)
		expect(0, 1, 0)
		expect(2, 0, 1)
		if err := <-ended; !errors.Is(err, cluster.ErrOldMember) {
			t.Errorf("got %v, want ErrOldMember", err)
		}
	})
}

func TestSavepointOutlastsARebalanceThatDoesNotEnd(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		describeAs(w.World, new(atomic.Int32))
		w.as("shop").ok("savepoint", "create", w.T.TempDir(), "--execute")
	})
}

func TestCommandsThatPauseRefuseAMemberThatIsTooOld(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		shop := w.as("shop")
		shop.ok("pause", "--execute")
		var version atomic.Int32
		version.Store(2)
		describeAs(w.World, &version)
		shop.ok("resume", "--execute").says("shop is resumed")
		before := len(w.Read("shop-control-topic"))
		for _, args := range [][]string{
			{"pause"}, {"savepoint", "create", w.T.TempDir()}, {"dualrun", "start", "v2"},
		} {
			shop.exits(verbs.Negative, append(args, "--execute")...).says("0.3.0 or older", "stop all instances")
		}
		if n := len(w.Read("shop-control-topic")) - before; n != 0 {
			t.Errorf("the refused commands have written %d records", n)
		}
	})
}
