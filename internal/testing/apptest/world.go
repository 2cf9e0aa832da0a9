// Package apptest runs applications on an in-process broker in virtual time, through the public
// API. Its own tests are the tests of whole applications. They are one package because every
// package compiles its topologies again.
package apptest

import (
	"fmt"
	"maps"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// World is a broker in virtual time, with applications on it.
type World struct {
	T      *testing.T
	Net    kfake.VirtualNetwork
	Fake   *kfake.Cluster
	Client *kgo.Client // produces and looks
	Admin  *kadm.Client
	apps   []*Instance
	sends  map[string]int64
	atOnce *kgo.Client     // see SendAtOnce
	known  map[string]bool // topics whose partitions it has looked up

	compactions compactions

	// WrapConn, if it is set, wraps each connection of an instance.
	WrapConn func(net.Conn) net.Conn
}

// Run runs body in virtual time with a broker that has the given topics.
func Run(t *testing.T, topics map[string]int32, body func(w *World), more ...kfake.Opt) {
	t.Helper()
	RunAt(t, time.Time{}, topics, body, more...)
}

// RunAt is Run with a virtual time that begins no earlier than start.
func RunAt(t *testing.T, start time.Time, topics map[string]int32, body func(w *World), more ...kfake.Opt) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		<-time.After(time.Until(start))
		w := &World{T: t, sends: make(map[string]int64), known: make(map[string]bool)}
		// Requests that sleep in order can race with each other inside kfake.
		opts := []kfake.Opt{kfake.NumBrokers(1), kfake.Ports(9092), kfake.ListenFn(w.Net.Listen), kfake.SleepOutOfOrder(),
			kfake.BrokerConfigs(map[string]string{"group.initial.rebalance.delay.ms": "0", "message.max.bytes": "200000",
				"log.cleaner.backoff.ms": "1000000000000"})} // see Compact
		for name, n := range topics {
			opts = append(opts, kfake.SeedTopics(n, name))
		}
		fake, err := kfake.NewCluster(append(opts, more...)...)
		if err != nil {
			t.Fatal(err)
		}
		defer fake.Close()
		w.Fake = fake
		w.Client, err = kgo.NewClient(kgo.SeedBrokers(fake.ListenAddrs()...), kgo.Dialer(w.Net.DialContext),
			kgo.MetadataMinAge(10*time.Millisecond), kgo.ProducerLinger(0))
		if err != nil {
			t.Fatal(err)
		}
		defer w.Client.Close()
		w.atOnce, err = kgo.NewClient(kgo.SeedBrokers(fake.ListenAddrs()...), kgo.Dialer(w.Net.DialContext),
			kgo.MetadataMinAge(10*time.Millisecond), kgo.ManualFlushing(), kgo.MaxBufferedRecords(1<<20))
		w.OK(err)
		defer w.atOnce.Close()
		w.Admin = kadm.NewClient(w.Client)
		defer func() {
			for _, r := range w.apps {
				// Past the time-out, a worker keeps its client until the function that hangs returns.
				if err := r.Stop(); len(r.leftOpen) > 0 && !strings.Contains(fmt.Sprint(err), "Config.CloseTimeout") {
					t.Errorf("Run returned %v before it had closed the clients %q", err, r.leftOpen)
				}
			}
		}()
		body(w)
	})
}

// Slow makes the broker take d for each request of a kind, one after the other.
func (w *World) Slow(key kmsg.Key, d time.Duration) {
	var free atomic.Int64 // when the broker has ended the requests before
	w.Fake.ControlKey(int16(key), func(kmsg.Request) (kmsg.Response, error, bool) {
		w.Fake.KeepControl()
		now := time.Now().UnixNano()
		end := max(now, free.Load()) + int64(d)
		free.Store(end)
		w.Fake.SleepControl(func() {
			select {
			case <-time.After(time.Duration(end - now)):
			case <-w.T.Context().Done(): // an instance may have stopped during a request
			}
		})
		return nil, nil, false
	})
}

// Wait lets virtual time pass.
func (w *World) Wait(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// Until reports whether a condition comes true within d.
func (w *World) Until(d time.Duration, holds func() bool) bool {
	for end := time.Now().Add(d); !holds(); w.Wait(100 * time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

// OK ends the test if err is not nil.
func (w *World) OK(err error) {
	w.T.Helper()
	if err != nil {
		w.T.Fatal(err)
	}
}

// Same fails the test unless the counts are equal.
func (w *World) Same(what string, got, want map[string]int64) {
	w.T.Helper()
	if !maps.Equal(got, want) {
		w.T.Errorf("%s: got %v, want %v", what, got, want)
	}
}
