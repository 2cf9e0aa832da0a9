//go:build brokers

package versions

import (
	"context"
	"encoding/json/v2"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

const rollingKeys = 24

// pod is an instance that counts the records of each key.
type pod struct {
	url  string
	stop func() error
}

func (b *bed) startPod(stateDir, instanceID string) pod {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	b.ok(err)
	b.ok(l.Close())
	app, stop := b.start(kolk.Config{Brokers: b.cluster.Seeds(), StateDir: stateDir, InstanceID: instanceID, Standbys: 1,
		HTTP: kolk.HTTP{Listen: l.Addr().String()}}, func(builder *topology.Builder) {
		builder.Stream(texts("in")).GroupByKey().Count("counts", store.FiniteKeys(rollingKeys))
	})
	b.until("a ready instance", func() bool { return app.Health().Ready })
	return pod{"http://" + l.Addr().String(), stop}
}

// balancer sends queries to some instances in turn, without retries, and judges the responses.
type balancer struct {
	*bed
	client http.Client

	mu     sync.Mutex
	urls   []string
	counts [rollingKeys]int64 // the highest that a query has returned
	waits  []time.Duration
}

func (l *balancer) route(pods ...pod) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.urls = nil
	for _, p := range pods {
		l.urls = append(l.urls, p.url)
	}
}

func (l *balancer) query(n int) {
	key := n % rollingKeys
	l.mu.Lock()
	url, least := l.urls[n/rollingKeys%len(l.urls)], l.counts[key]
	l.mu.Unlock()
	began := time.Now()
	response, err := l.client.Get(fmt.Sprint(url, "/stores/counts?key=", key))
	if err != nil {
		l.Errorf("key %d: %v", key, err)
		return
	}
	defer response.Body.Close()
	var got struct {
		Value int64  `json:"value"`
		Error string `json:"error"`
	}
	err = json.UnmarshalRead(response.Body, &got)
	if err != nil || response.StatusCode != http.StatusOK || got.Value < least {
		l.Errorf("key %d was %d before; after %v: %s, %+v, %v", key, least, time.Since(began), response.Status, got, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.counts[key], l.waits = max(l.counts[key], got.Value), append(l.waits, time.Since(began))
}

// awaitGrowth waits until queries have seen further records of each key.
func (l *balancer) awaitGrowth(by int64) {
	counts := func() [rollingKeys]int64 {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.counts
	}
	for key, before := range counts() {
		l.until("new counts", func() bool { return counts()[key] >= before+by })
	}
}

// load sends 50 records and 50 queries a second. A query that waits does not delay the next.
func (l *balancer) load() (stop func()) {
	ctx, cancel := context.WithCancel(l.Context())
	var running sync.WaitGroup
	running.Go(func() {
		tick := time.Tick(time.Second / 50)
		for n := 0; ctx.Err() == nil; n++ {
			<-tick
			l.cl.Produce(ctx, &kgo.Record{Topic: "in", Key: []byte(strconv.Itoa(n % rollingKeys)), Value: []byte("1")}, nil)
			running.Go(func() { l.query(n) })
		}
	})
	return func() { cancel(); running.Wait() }
}

// Three instances with a standby are replaced one by one, in the order of each of the two
// controllers of Kubernetes.
func TestRollingUpdateFailsNoQuery(t *testing.T) {
	for _, kind := range []string{"Deployment", "StatefulSet"} {
		t.Run(kind, func(t *testing.T) {
			b := newBed(t, kafka.Start(t, 1))
			b.ok(b.cluster.CreateTopics(t.Context(), 6, "in"))
			b.send("in", 0, rollingKeys, time.Now())
			var pods []pod
			var dirs, ids [3]string
			for i := range dirs {
				dirs[i] = t.TempDir()
				if kind == "StatefulSet" {
					ids[i] = fmt.Sprint("pod-", i)
				}
				pods = append(pods, b.startPod(dirs[i], ids[i]))
			}
			b.until("the first counts", func() bool { return b.committed() == rollingKeys })

			l := &balancer{bed: b, client: http.Client{Transport: new(http.Transport)}}
			l.route(pods...)
			stopLoad := l.load()
			defer stopLoad()
			l.awaitGrowth(10)
			for i := range dirs {
				old := pods[0]
				pods = pods[1:]
				if kind == "Deployment" {
					pods = append(pods, b.startPod(t.TempDir(), ""))
				}
				l.route(pods...)
				b.ok(old.stop())
				if kind == "StatefulSet" {
					pods = append(pods, b.startPod(dirs[i], ids[i]))
					l.route(pods...)
				}
			}
			l.awaitGrowth(10)
			stopLoad()

			slices.Sort(l.waits)
			quick, _ := slices.BinarySearch(l.waits, 100*time.Millisecond)
			t.Logf("%d queries, of which %d took 100 ms or more; the longest took %v", len(l.waits), len(l.waits)-quick,
				slices.Max(l.waits))
			for _, p := range pods {
				b.ok(p.stop())
			}
		})
	}
}
