//go:build scenarios

package failovers_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

const partitions = 4

var errRefused = &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}

// world counts words. Its instances reach each other's built-in servers.
type world struct {
	*apptest.World
	ports    sync.Map // of *port, by address
	all      []*instance
	sent     map[string]int64
	removals atomic.Int32 // requests to remove another member
}

// port is the way to the server of an instance.
type port struct {
	mu        sync.Mutex
	isRefused bool
	conns     []net.Conn
}

// reset breaks all connections, and sets whether new ones are refused.
func (p *port) reset(isRefused bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.isRefused = isRefused
	for _, conn := range p.conns {
		conn.Close()
	}
}

type instance struct {
	*apptest.Instance
	config kolk.Config
	port   *port
}

// kill makes the instance dead to the brokers and its peers. Stop then frees its directory.
func (in *instance) kill() {
	in.Cable.Unplug()
	in.port.reset(true)
}

func run(t *testing.T, body func(*world)) {
	apptest.Run(t, map[string]int32{"words": partitions, "totals": 1, "names": 1}, func(base *apptest.World) {
		w := &world{World: base, sent: make(map[string]int64)}
		w.Fake.ControlKey(int16(kmsg.LeaveGroup), func(r kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			reason := r.(*kmsg.LeaveGroupRequest).Members[0].Reason
			if reason != nil && *reason == "its process has ended" {
				w.removals.Add(1)
			}
			return nil, nil, false
		})
		defer func() {
			var stops sync.WaitGroup
			for _, in := range w.all {
				stops.Go(func() { _ = in.Stop() }) // the killed cannot commit
			}
			stops.Wait()
			w.Wait(time.Minute)
		}()
		body(w)
	})
}

func (w *world) dialPeer(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := w.Net.DialContext(ctx, network, address)
	if err != nil {
		return nil, errRefused
	}
	stored, _ := w.ports.Load(address)
	p := stored.(*port)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.isRefused {
		conn.Close()
		return nil, errRefused
	}
	p.conns = append(p.conns, conn)
	return conn, nil
}

// config returns the settings of the next instance: one standby, and the default timeouts.
func (w *world) config() kolk.Config {
	c := w.Config("app")
	address := fmt.Sprint("localhost:", 8000+len(w.all))
	c.Standbys = 1
	c.HTTP = kolk.HTTP{Listen: address, URL: "http://" + address, Token: "secret",
		Transport: &http.Transport{DialContext: w.dialPeer}}
	return c
}

func counting() *topology.Builder {
	b := topology.NewUnordered()
	b.Stream(topology.NewTopic("words", serde.String(), serde.String())).GroupByKey().
		Count("counts", store.FiniteKeys(100), store.InMemory()).
		To(topology.NewTopic("totals", serde.String(), serde.Int64()))
	return b
}

func (w *world) start(c kolk.Config) *instance { return w.launch(counting(), c, w.Net.DialContext) }

func (w *world) launch(b *topology.Builder, c kolk.Config, dial apptest.Dialer) *instance {
	top, err := b.Build()
	w.OK(err)
	in := &instance{config: c, port: new(port)}
	w.ports.Store(c.HTTP.URL[len("http://"):], in.port)
	in.Instance, err = apptest.Launch(top, c, dial, func(a *kolk.App) { host.Of(a).Listen = w.Net.Listen })
	w.OK(err)
	w.all = append(w.all, in)
	return in
}

// group starts instances, and returns the first when all have their tasks and some state.
func (w *world) group(n int, change func(i int, c *kolk.Config)) *instance {
	for i := range n {
		c := w.config()
		if change != nil {
			change(i, &c)
		}
		w.start(c)
	}
	w.Wait(5 * time.Second)
	w.pause()
	return w.all[0]
}

// send writes records to all partitions.
func (w *world) send() {
	var records []*kgo.Record
	for i := range 5 * partitions {
		key := fmt.Sprint(i)
		w.sent[key]++
		records = append(records, &kgo.Record{Topic: "words", Key: []byte(key), Value: []byte("x")})
	}
	w.SendAtOnce(records...)
}

// pause sends records, and returns how long a reader of committed records waits for all results.
func (w *world) pause() time.Duration {
	w.T.Helper()
	began := time.Now()
	w.send()
	reader, err := kgo.NewClient(kgo.SeedBrokers(w.Fake.ListenAddrs()...), kgo.Dialer(w.Net.DialContext),
		kgo.ConsumeTopics("totals"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	w.OK(err)
	defer reader.Close()
	ctx, cancel := context.WithTimeout(w.T.Context(), 2*time.Minute)
	defer cancel()
	for missing := len(w.sent) * int(w.sent["0"]); missing > 0; {
		fetches := reader.PollFetches(ctx)
		w.OK(fetches.Err())
		missing -= fetches.NumRecords()
	}
	took := time.Since(began)
	w.Wait(time.Second)
	w.Same("totals", w.Counts("totals"), w.sent)
	return took
}

func (w *world) resumesInASecond() {
	w.T.Helper()
	took := w.pause()
	w.T.Log("pause:", took)
	if took > time.Second {
		w.T.Errorf("results pause for %v", took)
	}
}

func (w *world) wantRemovals(n int32) {
	w.T.Helper()
	if got := w.removals.Load(); got != n {
		w.T.Errorf("%d requests to remove a member, want %d", got, n)
	}
}
