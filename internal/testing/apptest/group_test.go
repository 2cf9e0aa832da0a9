//go:build scenarios

package apptest

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/rebalance"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// consumer joins the group app with the protocol of another program. Closed, it stays a member
// until its session ends, as Kafka Streams does.
func (w *World) consumer() *kgo.Client {
	cl, err := kgo.NewClient(kgo.SeedBrokers(w.Fake.ListenAddrs()...), kgo.Dialer(w.Net.DialContext),
		kgo.ConsumerGroup("app"), kgo.ConsumeTopics("words"),
		kgo.ClientID("other"), kgo.InstanceID("other"), kgo.SessionTimeout(45*time.Second), kgo.DisableAutoCommit())
	if err != nil {
		w.T.Fatal(err)
	}
	w.Wait(time.Second)
	if member, _ := cl.GroupMetadata(); member == "" {
		w.T.Fatal("the other program has not joined")
	}
	return cl
}

func TestJoinsWhenSessionsOfOtherProgramEnd(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		w.consumer().Close()
		r := w.Start(counting(), w.Config("app"))
		w.Wait(10 * time.Second)
		h := r.App.Health()
		if h.State != kolk.Joining || len(h.Notices) != 1 || !strings.Contains(h.Notices[0].Problem, "other on ") {
			t.Errorf("health while another program's member is in the group: %+v", h)
		}
		r.Ready()
		if h := r.App.Health(); h.Degraded() {
			t.Errorf("health after joining: %+v", h)
		}
		w.Send("words", "a=")
		w.Settled("app", "words")
		w.Same("counts", w.Counts("totals"), map[string]int64{"a": 1})
	})
}

func TestGivesUpGroupOfOtherProgram(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		defer w.consumer().Close()
		began := time.Now()
		err := w.Start(counting(), w.Config("app")).Failed()
		if !errors.Is(err, kerr.InconsistentGroupProtocol) || !strings.Contains(err.Error(), "other on ") {
			t.Errorf("Run ended with %v", err)
		}
		if d := time.Since(began); d < rebalance.ForeignTimeout || d > rebalance.ForeignTimeout+time.Minute {
			t.Errorf("Run ended after %v", d)
		}
	})
}

// An instance whose heartbeats are not answered has been evicted, as far as it can know. Under
// at-least-once nobody would refuse its changelog records, which would bury those of the new owner.
func TestNothingIsWrittenWhileTheGroupIsSilent(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		c := w.Config("app")
		c.Guarantee, c.CommitEvery, c.SessionTimeout = kolk.AtLeastOnce, time.Second, 6*time.Second
		w.Start(counting(), c).Ready()
		w.Send("words", "a=", "a=")
		w.Settled("app", "words")

		heard := make(chan struct{})
		w.Fake.ControlKey(int16(kmsg.Heartbeat), func(kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			w.Fake.SleepControl(func() { <-heard })
			return nil, nil, false
		})
		w.Wait(9 * time.Second)
		before := len(w.Read("app-counts-changelog"))
		w.Send("words", "a=")
		w.Wait(1500 * time.Millisecond) // soon after, the client gives up waiting and joins anew
		if n := len(w.Read("app-counts-changelog")); n != before {
			t.Errorf("%d records were written to the changelog by an instance that the group has given up", n-before)
		}
		close(heard)
		w.Settled("app", "words")
		w.Same("counts", w.Counts("app-counts-changelog"), map[string]int64{"a": 3})
	})
}

// On the first start, the application creates its internal topics. Some brokers learn of them later.
func TestGroupWaitsForTopicsThatABrokerDoesNotKnowYet(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		var hasWorkers atomic.Bool // the group's client starts next
		w.Fake.ControlKey(int16(kmsg.InitProducerID), func(kmsg.Request) (kmsg.Response, error, bool) {
			hasWorkers.Store(true)
			return nil, nil, false
		})
		unknown := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Metadata}, Topic: "app-counts-repartition",
			Err: kerr.UnknownTopicOrPartition, Count: -1, When: func(kmsg.Request) bool { return hasWorkers.Load() }})
		r := w.Start(countingValues(), w.Config("app"))
		w.Wait(3 * time.Second)
		if h := r.App.Health(); !strings.Contains(fmt.Sprint(h.Notices), "app-counts-repartition") {
			t.Errorf("Health without the topic: %+v", h)
		}
		unknown.Remove()
		w.Send("words", "1=a", "2=a")
		w.Settled("app", "words", "app-counts-repartition")
		w.Same("counts", w.Counts("totals"), map[string]int64{"a": 2})
		if h := r.App.Health(); h.Degraded() {
			t.Errorf("Health with the topic: %+v", h)
		}
	})
}

// The answer to JoinGroup is lost, or the group has a new coordinator that lacks the last join. The
// group then knows the instance under a member id that the instance has never received.
func TestInstanceThatTheGroupKnowsUnderAnotherMemberJoinsAgain(t *testing.T) {
	t.Parallel()
	for _, request := range []kmsg.Key{kmsg.SyncGroup, kmsg.Heartbeat} {
		t.Run(request.Name(), func(t *testing.T) {
			Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
				w.Fake.ControlKey(int16(request), func(q kmsg.Request) (kmsg.Response, error, bool) {
					switch r := q.ResponseKind().(type) {
					case *kmsg.SyncGroupResponse:
						r.ErrorCode = kerr.FencedInstanceID.Code
						return r, nil, true
					case *kmsg.HeartbeatResponse:
						r.ErrorCode = kerr.FencedInstanceID.Code
						return r, nil, true
					}
					return nil, nil, false
				})
				c := w.Config("app")
				c.InstanceID = "first"
				r := w.Start(counting(), c)
				r.Ready()
				w.Send("words", "a=", "a=")
				w.Wait(10 * time.Second)
				w.Settled("app", "words")
				r.Ready()
				w.Same("counts", w.Counts("totals"), map[string]int64{"a": 2})
			})
		})
	}
}

func TestOneOfTwoInstancesWithTheSameIDStops(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		c := w.Config("app")
		c.InstanceID = "first"
		one := w.Start(counting(), c)
		one.Ready()
		c = w.Config("app")
		c.InstanceID = "first"
		two := w.Start(counting(), c)
		w.Wait(30 * time.Second)
		failed, runs := one, two
		if two.App.Health().State == kolk.Failed {
			failed, runs = two, one
		}
		if err := failed.Failed(); !errors.Is(err, kolk.ErrDuplicateInstance) || !strings.Contains(err.Error(), `"first"`) {
			t.Errorf("Run ended with %v", err)
		}
		runs.Ready()
		w.Send("words", "a=")
		w.Settled("app", "words")
		w.Same("counts", w.Counts("totals"), map[string]int64{"a": 1})
	})
}
