//go:build scenarios

package simulator

import (
	"context"
	"io"
	"maps"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
)

// behindNetwork runs body with a client whose topic has a record in each of two partitions.
func behindNetwork(t *testing.T, body func(*apptest.World, *network, *kgo.Client)) {
	apptest.Run(t, map[string]int32{"in": 2}, func(w *apptest.World) {
		w.SendN(2, func(i int) *kgo.Record { return &kgo.Record{Topic: "in", Partition: int32(i)} })
		n := newNetwork(w.Net.DialContext)
		cl, err := kgo.NewClient(kgo.SeedBrokers(w.Fake.ListenAddrs()...), kgo.Dialer(n.dialer("host")),
			kgo.RequestRetries(0), kgo.MetadataMinAge(10*ms), kgo.FetchMaxWait(500*ms))
		w.OK(err)
		defer cl.Close()
		body(w, n, cl)
	})
}

func TestPartitionWithoutLeaderComesAfterTheOther(t *testing.T) {
	behindNetwork(t, func(w *apptest.World, n *network, cl *kgo.Client) {
		p, began := partition{"in", w.Fake.TopicInfo("in").TopicID, 1}, time.Now()
		n.add(10*time.Second, fault{keys: []kmsg.Key{kmsg.Fetch}, rewrite: p.noLeader})
		cl.AddConsumeTopics("in")
		came := make(map[int32]time.Duration)
		for len(came) < 2 {
			cl.PollFetches(w.T.Context()).EachRecord(func(r *kgo.Record) { came[r.Partition] = time.Since(began) })
		}
		if came[0] > time.Second || came[1] < 10*time.Second || came[1] > 13*time.Second {
			w.T.Errorf("the partitions came after %v", came)
		}
	})
}

func TestBrokerDoesWhatWasAskedIfTheResponseIsLost(t *testing.T) {
	behindNetwork(t, func(w *apptest.World, n *network, cl *kgo.Client) {
		n.add(lurks, fault{keys: []kmsg.Key{kmsg.CreateTopics}, times: 1, isLost: true})
		_, err := kadm.NewClient(cl).CreateTopic(w.T.Context(), 1, 1, nil, "lost")
		if err == nil || w.Fake.TopicInfo("lost") == nil {
			w.T.Errorf("error %v, topic %v; want both", err, w.Fake.TopicInfo("lost"))
		}
		_, err = kadm.NewClient(cl).CreateTopic(w.T.Context(), 1, 1, nil, "answered")
		w.OK(err)
	})
}

func TestCutHitsOnlyItsHostAndEnds(t *testing.T) {
	behindNetwork(t, func(w *apptest.World, n *network, cl *kgo.Client) {
		n.add(time.Second, fault{name: "other", host: "other", isDown: true})
		w.OK(cl.Ping(w.T.Context()))
		if n.add(time.Second, fault{name: "own", host: "host", isDown: true}); cl.Ping(w.T.Context()) == nil {
			w.T.Error("the broker answers a host that is cut off")
		}
		w.Wait(time.Second)
		w.OK(cl.Ping(w.T.Context()))
		if hits := n.heal(); !maps.Equal(hits, map[string]bool{"other": false, "own": true}) {
			w.T.Errorf("hits: %v", hits)
		}
	})
}

func TestClientCanGiveUpOnADelayedResponse(t *testing.T) {
	behindNetwork(t, func(w *apptest.World, n *network, cl *kgo.Client) {
		n.add(time.Minute, fault{keys: []kmsg.Key{kmsg.Metadata}, times: 1, delay: time.Minute})
		ctx, cancel := context.WithTimeout(w.T.Context(), time.Second)
		defer cancel()
		began := time.Now()
		if err := cl.Ping(ctx); err == nil || time.Since(began) != time.Second {
			w.T.Errorf("%v after %v", err, time.Since(began))
		}
	})
}

func TestMemberIsKeptAliveOnlyUntilItsLastRequestIsAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var beats atomic.Int32
		n := &network{keepAlive: func(string, string) { beats.Add(1) }}
		frame := new(kmsg.RequestFormatter).AppendRequest(nil, &kmsg.JoinGroupRequest{Group: "g", MemberID: "m"}, 1)
		first, second := request{answered: make(chan struct{})}, request{answered: make(chan struct{})}
		defer close(first.answered)
		go n.attend(first, frame)
		<-time.After(3 * time.Second)
		go n.attend(second, frame)
		<-time.After(3 * time.Second)
		close(second.answered)
		if <-time.After(time.Minute); beats.Load() != 4 {
			t.Errorf("%d heartbeats, want two for each request", beats.Load())
		}
	})
}

func TestRemovalReleasesAJoinThatWaitsForAnEarlierAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{keepAlive: func(string, string) {}}
		frame := new(kmsg.RequestFormatter).AppendRequest(nil, &kmsg.JoinGroupRequest{Group: "g", MemberID: "m"}, 1)
		join := func() {
			client, broker := net.Pipe()
			defer client.Close()
			go io.Copy(io.Discard, broker)
			c := &conn{Conn: client, net: n}
			_, err := c.Write(frame)
			if err != nil {
				t.Error(err)
			}
			t.Cleanup(func() { c.answered() })
		}
		join()
		synctest.Wait()
		began := time.Now()
		time.AfterFunc(time.Second, func() { n.endWait("m") })
		join()
		if waited := time.Since(began); waited != time.Second {
			t.Errorf("the second request has waited for %v, want until the removal after 1s", waited)
		}
	})
}

func TestHostStillWaitsForItsGroupAfterItsClientHasTimedOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(nil)
		n.keepAlive = func(string, string) {}
		frame := new(kmsg.RequestFormatter).AppendRequest(nil, &kmsg.JoinGroupRequest{Group: "g", MemberID: "m"}, 1)
		connect := func() *conn {
			client, broker := net.Pipe()
			t.Cleanup(func() { client.Close() })
			go io.Copy(io.Discard, broker)
			c := &conn{Conn: client, in: broker, net: n, host: "host", closed: make(chan struct{})}
			n.conns = map[*conn]bool{c: true} // the client has left the one before
			return c
		}
		first := connect()
		first.Write(frame)
		<-time.After(70 * time.Second)
		second := connect()
		go second.Write(frame)
		<-time.After(5 * time.Second)
		if got := n.joiningFor("host"); got != 75*time.Second {
			t.Errorf("the host has waited for %v, want 75s", got)
		}
		first.answered()
		synctest.Wait()
		second.answered()
		if got := n.joiningFor("host"); got != 0 {
			t.Errorf("after the answers, the host still waits, for %v", got)
		}
	})
}

func TestClientsWithAPrefixSeeOnlyTheirTopics(t *testing.T) {
	apptest.Run(t, map[string]int32{"in": 1, "b-in": 2}, func(w *apptest.World) {
		cl, err := kgo.NewClient(kgo.SeedBrokers(w.Fake.ListenAddrs()...), kgo.Dialer(prefixed(w.Net.DialContext, "a-")))
		w.OK(err)
		defer cl.Close()
		admin := kadm.NewClient(cl)
		_, err = admin.CreateTopic(w.T.Context(), 3, 1, nil, "in")
		w.OK(err)
		w.OK(cl.ProduceSync(w.T.Context(), &kgo.Record{Topic: "in"}).FirstErr())
		topics, err := admin.ListTopics(w.T.Context())
		w.OK(err)
		configs, err := admin.DescribeTopicConfigs(w.T.Context(), "in")
		w.OK(err)
		if len(topics) != 1 || len(topics["in"].Partitions) != 3 || configs[0].Name != "in" || len(w.Read("a-in")) != 1 {
			w.T.Errorf("topics %v, configs of %s, records %v", topics, configs[0].Name, w.Read("a-in"))
		}
	})
}
