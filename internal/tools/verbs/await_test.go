package verbs_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
)

// describeAs lets the group shop have one member. Its release is hidden while version is 0.
func describeAs(w *apptest.World, version *atomic.Int32) {
	w.Fake.ControlKey(int16(kmsg.DescribeGroups), func(req kmsg.Request) (kmsg.Response, error, bool) {
		w.Fake.KeepControl()
		g := kmsg.DescribeGroupsResponseGroup{Group: "shop", State: "PreparingRebalance", ProtocolType: "consumer",
			Members: []kmsg.DescribeGroupsResponseGroupMember{{MemberID: "a"}}}
		if v := version.Load(); v > 0 {
			g.State = "Stable"
			g.Members[0].ProtocolMetadata = (&kmsg.ConsumerMemberMetadata{UserData: []byte{byte(v), 1}}).AppendTo(nil)
		}
		resp := req.ResponseKind().(*kmsg.DescribeGroupsResponse)
		resp.Groups = append(resp.Groups, g)
		return resp, nil, true
	})
}

func TestWaitForTasksAsksNothingOfMembersThatARebalanceHides(t *testing.T) {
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
		expect(0, 0, 0)
		expect(3, 1, 0)
		expect(0, 0, 0)
		expect(2, 0, 1)
		w.OK(<-ended)
	})
}

func TestSavepointOutlastsARebalanceThatDoesNotEnd(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		describeAs(w.World, new(atomic.Int32))
		w.as("shop").ok("savepoint", "create", w.T.TempDir(), "--execute").says("its group rebalances")
		for _, r := range w.Read("shop-control-topic") {
			if strings.Contains(string(r.Value), "StopsNone") {
				t.Errorf("release 598abfd would stop at %s", r.Value)
			}
		}
	})
}
