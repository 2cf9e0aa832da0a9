//go:build scenarios

package copying

import (
	"crypto/sha256"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/instance/peercopy"
	"github.com/kolkstreams/kolk/internal/state/diskimage"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

const keys = 600 // of each partition: more than the buffers of HTTP take

var (
	in  = topology.NewTopic("in", serde.String(), serde.String())
	out = topology.NewTopic("out", serde.String(), serde.Int64())
)

func count(b *topology.Builder) {
	b.Stream(in).GroupByKey().Count("counts", store.FiniteKeys(10*keys)).Stream().To(out)
}

// world has instances that reach each other over HTTP. The first has a checkpoint with all keys.
type world struct {
	*apptest.World
	declare    func(*topology.Builder)
	partitions int
	first      *instance
	latest     atomic.Pointer[instance]
	transport  *http.Transport
	servers    []*http.Server
	rounds     int64
	// tamper may change the response to a request for a copy.
	tamper atomic.Pointer[func(*http.Request, *http.Response)]
}

type instance struct {
	*apptest.Instance
	server *http.Server
	url    string
	oldest atomic.Int64 // the lowest offset that it has read of the topic "in" or a changelog
}

type option = func(*kolk.Config)

func inWorld(t *testing.T, partitions int, declare func(*topology.Builder), body func(*world), first ...option) {
	t.Helper()
	defer diskimage.SetMinSize(1)()
	apptest.Run(t, map[string]int32{"out": 1}, func(base *apptest.World) {
		w := &world{World: base, declare: declare, partitions: partitions,
			transport: &http.Transport{DialContext: base.Net.DialContext}}
		defer func() {
			for _, s := range w.servers {
				s.Close()
			}
		}()
		w.Create("in", int32(partitions), "cleanup.policy", "compact")
		w.first = w.start(first...)
		w.first.Ready()
		w.update()
		w.Wait(2 * time.Second)
		w.watchFetches()
		body(w)
	})
}

func (w *world) config() kolk.Config {
	c := w.Config("app")
	c.Standbys, c.CheckpointEvery = 1, time.Second
	c.HTTP = kolk.HTTP{Token: "secret", Transport: w, CopyStores: true}
	return c
}

func (w *world) builder() *topology.Builder {
	b := topology.NewUnordered()
	w.declare(b)
	return b
}

func (w *world) start(options ...option) *instance {
	address := fmt.Sprint("127.0.0.1:", 8000+len(w.servers))
	r, c := &instance{url: "http://" + address}, w.config()
	r.oldest.Store(math.MaxInt64)
	w.latest.Store(r)
	c.HTTP.URL = r.url
	for _, set := range options {
		set(&c)
	}
	listener, err := w.Net.Listen("tcp", address)
	w.OK(err)
	r.Instance = w.Start(w.builder(), c)
	r.server = &http.Server{Handler: r.App.Handler()}
	w.servers = append(w.servers, r.server)
	go r.server.Serve(listener)
	return r
}

func (w *world) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := w.transport.RoundTrip(r)
	if tamper := w.tamper.Load(); err == nil && tamper != nil && r.URL.Path == peercopy.Path {
		(*tamper)(r, resp)
	}
	return resp, err
}

// interrupt lets a fault happen in the next copy, after a quarter of it.
func (w *world) interrupt(fault func(r *http.Request, next *byte) error) {
	w.tamper.Store(new(func(r *http.Request, resp *http.Response) {
		if resp.StatusCode == http.StatusOK && w.tamper.Swap(nil) != nil {
			Interrupt(resp, 0.255, func(next *byte) error { return fault(r, next) })
		}
	}))
}

// startHeld starts an instance, and returns while its first copy is held up.
func (w *world) startHeld(options ...option) (r *instance, resume func()) {
	held, resumed := make(chan struct{}), make(chan struct{})
	w.interrupt(func(r *http.Request, _ *byte) error {
		close(held)
		select {
		case <-resumed:
		case <-r.Context().Done():
		}
		return r.Context().Err()
	})
	r = w.start(options...)
	select {
	case <-held:
	case <-time.After(time.Minute):
		w.T.Fatalf("no copy has begun: %+v", r.App.Health())
	}
	return r, func() { close(resumed) }
}

// update sends a record for each key, and waits for the commit.
func (w *world) update() {
	w.rounds++
	var all []*kgo.Record
	for i := range keys * w.partitions {
		all = append(all, &kgo.Record{Topic: "in", Key: fmt.Appendf(nil, "%x", sha256.Sum256(fmt.Append(nil, i))),
			Value: []byte("v")})
	}
	w.SendAtOnce(all...)
	w.Settled("app", "in")
}

// checkCounts stops the first instance, and checks every row of those that are left.
func (w *world) checkCounts() {
	w.T.Helper()
	w.first.Stop()
	w.update()
	got := w.Counts("out")
	for key, n := range got {
		if n != w.rounds {
			w.T.Fatalf("key %s has the count %d, want %d", key, n, w.rounds)
		}
	}
	if len(got) != keys*w.partitions {
		w.T.Errorf("%d keys have counts", len(got))
	}
}

// wantCopied checks that an instance has all tasks from a peer, and has read only tails.
func (w *world) wantCopied(r *instance, from string) {
	w.T.Helper()
	all := r.Ready().App.Health().Copies
	isWrong := func(c kolk.CopyProgress) bool {
		return !c.Done || c.From != from || c.Bytes != c.Total || c.Total == 0
	}
	if len(all) != w.partitions || slices.ContainsFunc(all, isWrong) || r.oldest.Load() < keys/2 {
		w.T.Fatalf("read from offset %d on; want copies from %s, got %+v", r.oldest.Load(), from, all)
	}
}

// wantReplayed checks that an instance has read its changelog, and says why.
func (w *world) wantReplayed(r *instance, reason string) {
	w.T.Helper()
	all := r.Ready().App.Health().Copies
	if len(all) != 1 || all[0].Done || !strings.Contains(all[0].Failure, reason) || r.oldest.Load() >= keys/2 {
		w.T.Fatalf("read from offset %d on; want the failure %q, got %+v", r.oldest.Load(), reason, all)
	}
}

// watchFetches counts all fetches as those of the latest instance. The others are at the ends.
func (w *world) watchFetches() {
	watched := []string{"app-counts-changelog"}
	if w.partitions == 1 { // of more partitions, an instance reads the first keys to learn the partitioner
		watched = append(watched, "in")
	}
	logs, err := w.Admin.ListTopics(w.T.Context(), watched...)
	w.OK(err)
	w.Fake.ControlKey(int16(kmsg.Fetch), func(req kmsg.Request) (kmsg.Response, error, bool) {
		oldest := &w.latest.Load().oldest
		for _, t := range req.(*kmsg.FetchRequest).Topics {
			isThis := func(d kadm.TopicDetail) bool { return d.Topic == t.Topic || d.Err == nil && d.ID == t.TopicID }
			for _, p := range t.Partitions {
				if slices.ContainsFunc(logs.Sorted(), isThis) {
					oldest.Store(min(oldest.Load(), p.FetchOffset))
				}
			}
		}
		return nil, nil, false
	})
}

func (r *instance) id() string { return host.Of(r.App).Instance().Process() }

func (r *instance) kill() {
	r.Cable.Unplug()
	r.server.Close()
	r.Stop()
}

// get requests a copy from the first instance.
func (w *world) get(token, query string) *http.Response {
	r, err := http.NewRequest(http.MethodGet, w.first.url+peercopy.Path+"?"+query, nil)
	w.OK(err)
	r.Header.Set("Authorization", "Bearer "+token)
	resp, err := w.transport.RoundTrip(r)
	w.OK(err)
	return resp
}
