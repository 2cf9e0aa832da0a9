package rebalance

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// keeper is a Membership whose replicas are warm when the test says so.
type keeper struct {
	*Membership
	t *testing.T

	mu           sync.Mutex
	grades       map[TaskID]Grade
	tasks        int
	gaveUp, took time.Time
}

func (c *cluster) keeper(name string, cfg MembershipConfig) *keeper {
	k := &keeper{t: c.t}
	cfg.Process, cfg.SubTopologies, cfg.Group, cfg.Listener = name, []SubTopology{orders}, "app", k
	cfg.SessionTimeout, cfg.Partitions = 45*time.Second, func(string) int32 { return 4 }
	cfg.Client = []kgo.Opt{kgo.SeedBrokers(c.fake.ListenAddrs()...), kgo.Dialer(c.net.DialContext), kgo.ClientID(name)}
	cfg.Grades = func() map[TaskID]Grade {
		k.mu.Lock()
		defer k.mu.Unlock()
		return maps.Clone(k.grades)
	}
	var err error
	if k.Membership, err = NewMembership(cfg); err == nil {
		err = k.Join()
	}
	if err != nil {
		c.t.Fatal(err)
	}
	<-time.After(10 * time.Second)
	return k
}

func (k *keeper) Assigned(tasks []TaskID, _ Cause) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(tasks) > k.tasks {
		k.took = time.Now()
	}
	grades := make(map[TaskID]Grade)
	for _, t := range k.Assignment().Replicas {
		grades[t] = min(k.grades[t], Warm)
	}
	for _, t := range tasks {
		grades[t] = Running
	}
	k.grades, k.tasks = grades, len(tasks)
}

func (k *keeper) Revoked(keep []TaskID) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(keep) < k.tasks {
		k.gaveUp = time.Now()
	}
}

func (k *keeper) Lost(bool)          {}
func (k *keeper) Resumed()           {}
func (k *keeper) Notice(_, _ string) {}
func (k *keeper) Fail(err error)     { k.t.Error(err) }

func (k *keeper) warmUp() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, t := range k.Assignment().Replicas {
		k.grades[t] = Warm
	}
	k.Report()
}

func (k *keeper) tookOver(from *keeper, tasks int, within time.Duration) {
	k.t.Helper()
	k.mu.Lock()
	defer k.mu.Unlock()
	from.mu.Lock()
	defer from.mu.Unlock()
	if pause := k.took.Sub(from.gaveUp); k.tasks != tasks || pause < 0 || pause > within {
		k.t.Errorf("%d tasks after a pause of %v, want %d within %v", k.tasks, pause, tasks, within)
	}
}

func TestMoveWaitsForNoHeartbeat(t *testing.T) {
	inBubble(t, map[string]int32{"orders": 4}, func(c *cluster) {
		leader, b := c.keeper("a", MembershipConfig{}), c.keeper("b", MembershipConfig{})
		defer leader.Close()
		defer b.Close()
		c.quiet(time.Minute)
		b.warmUp()
		<-time.After(time.Second)
		b.tookOver(leader, 2, 50*time.Millisecond)
		c.quiet(time.Minute)

		time.AfterFunc(time.Minute, b.warmUp)
		leader.Drain(c.t.Context())
		b.tookOver(leader, 4, 50*time.Millisecond)
	})
}

func TestOwnerThatIsSlowToFetchItsAssignmentStillHandsOver(t *testing.T) {
	inBubble(t, map[string]int32{"orders": 4}, func(c *cluster) {
		leader, slow := c.keeper("a", MembershipConfig{}), c.keeper("slow", MembershipConfig{})
		defer leader.Close()
		defer slow.Close()
		slow.warmUp()
		<-time.After(time.Second)
		c.fake.ControlKey(int16(kmsg.SyncGroup), func(q kmsg.Request) (kmsg.Response, error, bool) {
			if c.fake.KeepControl(); strings.HasPrefix(q.(*kmsg.SyncGroupRequest).MemberID, "slow") {
				c.fake.SleepControl(func() { <-time.After(300 * time.Millisecond) })
			}
			return nil, nil, false
		})
		go slow.Drain(c.t.Context())
		<-time.After(5 * time.Second)
		leader.warmUp()
		<-time.After(5 * time.Second)
		leader.tookOver(slow, 4, 500*time.Millisecond)
	})
}

func TestStaticMemberStopsWhileAnotherIsAway(t *testing.T) {
	inBubble(t, map[string]int32{"orders": 4}, func(c *cluster) {
		a := c.keeper("a", MembershipConfig{InstanceID: "a", Config: Config{Standbys: 1}})
		c.keeper("b", MembershipConfig{InstanceID: "b"}).Close()
		began := time.Now()
		a.Drain(c.t.Context())
		if a.Close(); time.Since(began) > 7*time.Second {
			c.t.Errorf("the stop took %v", time.Since(began))
		}
	})
}

func TestDrainedMemberLeavesARebalanceThatWaits(t *testing.T) {
	inBubble(t, map[string]int32{"orders": 4}, func(c *cluster) {
		a := c.keeper("a", MembershipConfig{})
		c.keeper("b", MembershipConfig{InstanceID: "b"}).Close()
		ctx, cancel := context.WithTimeout(c.t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		a.Drain(ctx)
		a.Close()
		if took, left := time.Since(began), len(c.fake.GroupInfo("app").Members); took > 3*time.Second || left != 1 {
			c.t.Errorf("the stop took %v, and the group has %d members", took, left)
		}
	})
}

func TestLargeGroupFitsIntoOneRecord(t *testing.T) {
	inBubble(t, map[string]int32{"orders": 4}, func(c *cluster) {
		var size atomic.Int64
		c.fake.ControlKey(int16(kmsg.SyncGroup), func(q kmsg.Request) (kmsg.Response, error, bool) {
			c.fake.KeepControl()
			size.Store(max(size.Load(), int64(len(q.AppendTo(nil)))))
			return nil, nil, false
		})
		var all []*keeper
		for i := range 4 { // long hosts stand in for many members
			k := c.keeper(fmt.Sprint(i), MembershipConfig{Config: Config{Host: strings.Repeat("h", 100_000)}})
			defer k.Close()
			k.warmUp()
			<-time.After(time.Second)
			all = append(all, k)
		}
		if size.Load() > 500_000 {
			c.t.Errorf("the assignments have %d bytes", size.Load())
		}
		for _, k := range all {
			a := k.Assignment()
			if p, _ := a.Owner("orders", all[3].Assignment().Tasks[0].Partition); len(a.Peers) != 4 || p.Process != "3" {
				c.t.Errorf("%s knows %d members, and the owner %q", k.cfg.Process, len(a.Peers), p.Process)
			}
		}
	})
}
