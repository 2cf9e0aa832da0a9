//go:build scenarios

package backlogs

import (
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

const (
	ms   = time.Millisecond
	keys = 100
)

var (
	in     = topology.NewTopic("in", serde.String(), serde.String())
	live   = topology.NewTopic("live", serde.String(), serde.String())
	out    = topology.NewTopic("out", serde.String(), serde.Int64())
	copied = topology.NewTopic("copy", serde.String(), serde.String())

	replicated    = apptest.Link{RoundTrip: 2 * ms, Write: 10 * ms}
	objectStorage = apptest.Link{RoundTrip: 2 * ms, Write: 100 * ms}
)

// job is an application whose records cost virtual time.
type job struct {
	*apptest.World
	b          *topology.Builder
	config     kolk.Config
	partitions int
	cost       time.Duration // of a record of in; it divides a millisecond

	processed, fetched atomic.Int64 // records of in

	mu      sync.Mutex
	commits []time.Time
}

func run(t *testing.T, link apptest.Link, partitions int32, cost time.Duration, body func(*job)) {
	t.Helper()
	topics := map[string]int32{"in": partitions, "live": 1, "out": 1}
	apptest.Run(t, topics, func(w *apptest.World) {
		w.WrapConn = link.Wrap
		j := &job{World: w, b: topology.NewUnordered(), config: w.Config("app"), partitions: int(partitions), cost: cost}
		j.config.Memory, j.config.Kafka = 256<<20, []kgo.Opt{kgo.WithHooks(j)}
		j.config.Hooks = &kolk.Hooks{OnCommit: func(int, time.Duration, error) {
			j.mu.Lock()
			defer j.mu.Unlock()
			j.commits = append(j.commits, time.Now())
		}}
		body(j)
	})
}

// OnFetchBatchRead implements kgo.HookFetchBatchRead.
func (j *job) OnFetchBatchRead(_ kgo.BrokerMetadata, topic string, _ int32, m kgo.FetchBatchMetrics) {
	if topic == "in" {
		j.fetched.Add(int64(m.NumRecords))
	}
}

// fill writes n records of history, a millisecond apart, to the partitions in turn.
func (j *job) fill(n, bytes int) {
	began, value := time.Now().Add(-time.Hour), make([]byte, bytes)
	j.SendN(n, func(i int) *kgo.Record {
		return &kgo.Record{Topic: "in", Partition: int32(i % j.partitions), Key: []byte(strconv.Itoa(i % keys)),
			Value: value, Timestamp: began.Add(time.Duration(i) * ms)}
	})
}

func (j *job) source() topology.Stream[string, string] {
	return j.b.Stream(in).MapValues(func(string) string {
		n := j.processed.Add(1)
		if n%int64(ms/j.cost) == 0 {
			<-time.After(ms)
		}
		return ""
	})
}

func (j *job) count() topology.Table[string, int64] {
	counts := j.source().GroupByKey().Count("counts", store.FiniteKeys(1000), store.InMemory())
	counts.To(out)
	return counts
}

// windows counts a tenth of the keys by the second, downstream of a repartition topic.
func (j *job) windows() {
	j.source().Filter(func(k, _ string) bool { return len(k) == 1 }).Repartition("all").
		GroupByKey().Windowed(window.Tumbling(time.Second).Grace(0)).Count("seconds", store.InMemory()).Final().
		ByKey(func(_ window.Key[string], n int64) int64 { return n }).To(out)
}

// start returns when the first record is processed.
func (j *job) start() *apptest.Instance {
	app := j.Start(j.b, j.config).Ready()
	j.await(1)
	return app
}

// await returns how long it takes until n records are processed.
func (j *job) await(n int64) time.Duration {
	began := time.Now()
	for j.processed.Load() < n {
		if time.Since(began) > 5*time.Minute {
			j.T.Fatalf("only %d of %d records are processed", j.processed.Load(), n)
		}
		j.Wait(5 * ms)
	}
	return time.Since(began)
}

// busyShare lets time pass, and returns the share of it that went into records.
func (j *job) busyShare(d time.Duration) float64 {
	before := j.processed.Load()
	j.Wait(d)
	share := float64(j.processed.Load()-before) * float64(j.cost) / float64(d)
	j.T.Logf("busy for %.3f of %v", share, d)
	return share
}

// during returns the number of commits while f runs, and the longest time without one.
func (j *job) during(f func()) (commits int, longest time.Duration) {
	last := time.Now()
	f()
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, at := range j.commits {
		if at.After(last) {
			commits++
			longest, last = max(longest, at.Sub(last)), at
		}
	}
	return commits, max(longest, time.Since(last))
}

func (j *job) longestGap(d time.Duration) time.Duration {
	_, longest := j.during(func() { j.Wait(d) })
	return longest
}
