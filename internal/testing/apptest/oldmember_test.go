//go:build scenarios

package apptest

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/rebalance"
)

const (
	oldVersion = 2 // of the user data of 0.3.0; later versions only append to it
	oldSession = 45 * time.Second
)

// oldMember speaks the group protocol of 0.3.0, and processes nothing.
type oldMember struct {
	*rebalance.Balancer
	t      *testing.T
	client *kgo.Client
	cable  Cable
}

func (m *oldMember) JoinGroupMetadata(topics []string, owned map[string][]int32, generation int32) []byte {
	var joined kmsg.ConsumerMemberMetadata
	if err := joined.ReadFrom(m.Balancer.JoinGroupMetadata(topics, owned, generation)); err != nil {
		m.t.Error(err)
	}
	joined.UserData[0] = oldVersion
	return joined.AppendTo(nil)
}

func (m *oldMember) MemberBalancer(all []kmsg.JoinGroupResponseMember) (
	kgo.GroupMemberBalancer, map[string]struct{}, error) {
	leader, topics, err := m.Balancer.MemberBalancer(all)
	return oldLeader{leader, m.t}, topics, err
}

type oldLeader struct {
	kgo.GroupMemberBalancer
	t *testing.T
}

func (l oldLeader) Balance(counts map[string]int32) kgo.IntoSyncAssignment {
	all := l.GroupMemberBalancer.Balance(counts).IntoSyncAssignment()
	for i := range all {
		var assigned kmsg.ConsumerMemberAssignment
		if err := assigned.ReadFrom(all[i].MemberAssignment); err != nil {
			l.t.Error(err)
		}
		assigned.UserData[0] = oldVersion
		all[i].MemberAssignment = assigned.AppendTo(nil)
	}
	return oldPlan(all)
}

type oldPlan []kmsg.SyncGroupRequestGroupAssignment

func (p oldPlan) IntoSyncAssignment() []kmsg.SyncGroupRequestGroupAssignment { return p }

// upgradeWorld has an application with four tasks, which has counted a once and is stopped.
type upgradeWorld struct {
	*World
	subs []rebalance.SubTopology
	old  []*oldMember
}

func inUpgradeWorld(t *testing.T, body func(w *upgradeWorld)) {
	t.Parallel()
	Run(t, map[string]int32{"words": 4, "totals": 1}, func(world *World) {
		w := &upgradeWorld{World: world}
		first := w.startNew("").Ready()
		w.Send("words", "a=1")
		w.Settled("app", "words")
		groups, err := w.Admin.DescribeGroups(w.T.Context(), "app")
		w.OK(err)
		joined, _ := groups["app"].Members[0].Join.AsConsumer()
		described, err := rebalance.Describe(joined, nil)
		w.OK(err)
		w.subs = described.SubTopologies
		w.OK(first.Stop())
		defer func() {
			for _, m := range w.old {
				m.cable.Plug()
				m.client.Close()
			}
		}()
		body(w)
	})
}

func (w *upgradeWorld) startNew(instanceID string) *Instance {
	c := w.Config("app")
	c.InstanceID, c.Standbys, c.SessionTimeout = instanceID, 1, oldSession
	return w.Start(counting(), c)
}

func (w *upgradeWorld) startOld(more ...kgo.Opt) *oldMember {
	b, err := rebalance.NewBalancer(rebalance.Config{Process: fmt.Sprint("old", len(w.old)), SubTopologies: w.subs})
	w.OK(err)
	m := &oldMember{Balancer: b, t: w.T}
	m.client, err = kgo.NewClient(append(more, kgo.SeedBrokers(w.Fake.ListenAddrs()...), kgo.ClientID("old"),
		kgo.Dialer(m.cable.through(w.dial)), kgo.ConsumerGroup("app"), kgo.ConsumeTopics("words"), kgo.Balancers(m),
		kgo.DisableAutoCommit(), kgo.SessionTimeout(oldSession), kgo.HeartbeatInterval(500*time.Millisecond))...)
	w.OK(err)
	w.old = append(w.old, m)
	w.Wait(3 * time.Second)
	return m
}

// expectEnded sends a second a, and checks that the instances have ended with the cause and the step
// to take, and have left all work to the old member.
func (w *upgradeWorld) expectEnded(old *oldMember, all ...*Instance) {
	w.T.Helper()
	for _, r := range all {
		err := r.Failed()
		if !errors.Is(err, cluster.ErrOldMember) || !strings.Contains(err.Error(), `member "old"`) ||
			!strings.Contains(err.Error(), "stop all") {
			w.T.Errorf("beside the old member: %v", err)
		}
	}
	w.Send("words", "a=1")
	w.Wait(10 * time.Second)
	if tasks := old.Assignment().Tasks; len(tasks) != 4 {
		w.T.Errorf("the old member has the tasks %v, want all four", tasks)
	}
	w.Same("beside the old member", w.Counts("totals"), map[string]int64{"a": 1})
}

// expectResumed checks that the instances become ready in time, and count the second a once.
func (w *upgradeWorld) expectResumed(within time.Duration, all ...*Instance) {
	w.T.Helper()
	for _, r := range all {
		isWell := func() bool { h := r.App.Health(); return h.Ready && len(h.Notices) == 0 }
		if !w.Until(within, isWell) {
			w.T.Fatalf("%v after the old member: %+v", within, r.App.Health())
		}
	}
	w.Settled("app", "words")
	w.Same("after the old member", w.Counts("totals"), map[string]int64{"a": 2})
}

func TestInstanceLeavesAllWorkToAnOldLeader(t *testing.T) {
	for name, id := range map[string]string{"dynamic": "", "static": "a"} {
		t.Run(name, func(t *testing.T) {
			inUpgradeWorld(t, func(w *upgradeWorld) {
				old := w.startOld()
				w.expectEnded(old, w.startNew(id))
				old.client.Close()
				w.expectResumed(10*time.Second, w.startNew(id))
			})
		})
	}
}

func TestInstancesHandAllWorkToAnOldMemberThatJoinsLater(t *testing.T) {
	inUpgradeWorld(t, func(w *upgradeWorld) {
		a, b := w.startNew("").Ready(), w.startNew("b").Ready()
		w.expectEnded(w.startOld(), a, b)
	})
}

func TestInstanceCommitsBeforeItLeavesForAnOldMember(t *testing.T) {
	inUpgradeWorld(t, func(w *upgradeWorld) {
		c := w.Config("app")
		c.Guarantee, c.CommitEvery = kolk.AtLeastOnce, time.Hour
		r := w.Start(counting(), c).Ready()
		w.Send("words", "a=1", "b=1", "c=1", "d=1", "e=1", "f=1", "g=1", "h=1")
		w.Wait(time.Second)
		w.startOld()
		if err := r.Failed(); !errors.Is(err, cluster.ErrOldMember) {
			w.T.Errorf("got %v, want ErrOldMember", err)
		}
		w.Settled("app", "words")
	})
}

func TestStaticInstancesReplaceStoppedOldMembersBeforeTheirSessionsEnd(t *testing.T) {
	inUpgradeWorld(t, func(w *upgradeWorld) {
		oldA, oldB := w.startOld(kgo.InstanceID("a")), w.startOld(kgo.InstanceID("b"))
		oldA.client.Close()
		oldB.client.Close()
		w.Send("words", "a=1")
		a := w.startNew("a")
		w.Wait(5 * time.Second)
		w.expectResumed(10*time.Second, a, w.startNew("b"))
	})
}

func TestStaticInstanceFreesTheTasksOfItsOldPredecessor(t *testing.T) {
	inUpgradeWorld(t, func(w *upgradeWorld) {
		oldA, oldB := w.startOld(kgo.InstanceID("a")), w.startOld(kgo.InstanceID("b"))
		oldB.client.Close()
		w.expectEnded(oldA, w.startNew("b"))
	})
}

func TestAssignmentOfAnOldPredecessorAloneIsNoReasonToLeave(t *testing.T) {
	inUpgradeWorld(t, func(w *upgradeWorld) {
		w.startOld(kgo.InstanceID("a")).client.Close()
		w.Fake.ControlKey(int16(kmsg.LeaveGroup), func(kmsg.Request) (kmsg.Response, error, bool) {
			w.T.Error("the instance has left the group")
			return nil, nil, false
		})
		w.Send("words", "a=1")
		w.expectResumed(10*time.Second, w.startNew("a"))
	})
}

func TestInstanceOutlastsAnOutageWhileItChecksTheGroup(t *testing.T) {
	inUpgradeWorld(t, func(w *upgradeWorld) {
		old := w.startOld()
		var isMended atomic.Bool
		w.Fake.ControlKey(int16(kmsg.DescribeGroups), func(req kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			resp := req.ResponseKind().(*kmsg.DescribeGroupsResponse)
			resp.Groups = []kmsg.DescribeGroupsResponseGroup{{Group: "app", ErrorCode: kerr.CoordinatorLoadInProgress.Code}}
			return resp, nil, !isMended.Load()
		})
		r := w.startNew("")
		w.Wait(3 * time.Minute)
		if h := r.App.Health(); h.State != kolk.Joining || len(h.Tasks) > 0 {
			w.T.Errorf("while the group cannot be described: %+v", h)
		}
		isMended.Store(true)
		w.expectEnded(old, r)
	})
}
