//go:build scenarios

package roundtrips

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const startTrip = 40 * time.Millisecond

type startCost struct {
	ready, committed float64 // round trips since the call of Run; committed is for a transaction
	fetches          int     // from changelogs, and for the sample of the input's keys
}

// startTrace lists the requests of a start by the round trip in which they were sent.
type startTrace struct {
	began time.Time

	mu          sync.Mutex
	trips       []map[string]int
	firstCommit time.Duration
}

func (s *startTrace) sent(clientID string, key kmsg.Key) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.firstCommit > 0 {
		return
	}
	at := time.Since(s.began)
	for len(s.trips) <= int(at/startTrip) {
		s.trips = append(s.trips, make(map[string]int))
	}
	client := strings.TrimRight(clientID, "-0123456789")
	s.trips[at/startTrip][client[strings.LastIndex(client, "-")+1:]+" "+key.Name()]++
	if key == kmsg.TxnOffsetCommit {
		s.firstCommit = at + 2*startTrip // with EndTxn
	}
}

// startOnce runs a count until it has processed a record for each of 256 keys.
func startOnce(w *apptest.World, c kolk.Config) startCost {
	for key := range 256 {
		w.Send("words", fmt.Sprint(key, "=x"))
	}
	b := topology.NewUnordered()
	b.Stream(topology.NewTopic("words", serde.String(), serde.String())).
		GroupByKey().Count("counts", store.FiniteKeys(256)).
		To(topology.NewTopic("totals", serde.String(), serde.Int64()))
	trace := &startTrace{began: time.Now()}
	// With Serve, requests that queue on a shared connection take time, as on a real broker.
	w.WrapConn = apptest.Link{RoundTrip: startTrip, Serve: time.Millisecond, Sent: trace.sent}.Wrap
	app := w.Start(b, c).Ready()
	ready := time.Since(trace.began)
	w.Settled(c.Application, "words")
	w.OK(app.Stop())
	trace.mu.Lock()
	defer trace.mu.Unlock()
	if trace.firstCommit == 0 {
		w.T.Fatal("no transaction was committed")
	}
	inTrips := func(d time.Duration) float64 { return float64(d) / float64(startTrip) }
	cost := startCost{ready: inTrips(ready), committed: inTrips(trace.firstCommit)}
	for i, requests := range trace.trips {
		w.T.Log(i, requests)
		cost.fetches += requests["restore Fetch"]
	}
	return cost
}

// startTwice measures a first start, and a restart with the same state directory.
func startTwice(t *testing.T, workers int, tasks int32) (first, restart startCost) {
	apptest.Run(t, map[string]int32{"words": tasks, "totals": 1}, func(w *apptest.World) {
		c := w.Config("app")
		c.Workers, c.Memory = workers, 512<<20
		first = startOnce(w, c)
		restart = startOnce(w, c)
	})
	t.Logf("%d workers, %d tasks: first start %+v, restart %+v", workers, tasks, first, restart)
	return first, restart
}

func (c startCost) expectWithin(t *testing.T, what string, factor float64, base startCost) {
	t.Helper()
	if c.ready > factor*base.ready || c.committed > factor*base.committed {
		t.Errorf("%s: ready after %.1f round trips and committed after %.1f, want at most %.1f and %.1f",
			what, c.ready, c.committed, factor*base.ready, factor*base.committed)
	}
}

func TestRoundTripsOfAStart(t *testing.T) {
	const tasks = 4
	first, restart := startTwice(t, 2, tasks)
	// The order in which goroutines run decides which of them share a request.
	const tolerance = 1.1
	first.expectWithin(t, "first start", tolerance, startCost{ready: 71, committed: 81})
	restart.expectWithin(t, "restart", tolerance, startCost{ready: 62, committed: 74})
	// The sample has the first unread records of each partition, and the last ones.
	if restart.fetches != tasks+2*tasks {
		t.Errorf("a restart sent %d fetches for %d partitions of the changelog and of the input", restart.fetches, tasks)
	}
}

func TestWorkersStartTogether(t *testing.T) {
	baseFirst, baseRestart := startTwice(t, 2, 16)
	first, restart := startTwice(t, 16, 16)
	first.expectWithin(t, "first start with 16 workers", 1.2, baseFirst)
	restart.expectWithin(t, "restart with 16 workers", 1.2, baseRestart)
}

func TestTasksStartTogether(t *testing.T) {
	baseFirst, baseRestart := startTwice(t, 2, 4)
	first, restart := startTwice(t, 2, 64)
	first.expectWithin(t, "first start with 64 tasks", 1.25, baseFirst)
	restart.expectWithin(t, "restart with 64 tasks", 1.25, baseRestart)
}
