//go:build scenarios

package roundtrips

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// callTrip is no multiple of the time between calls, so they arrive in all phases of a commit.
const callTrip = 23 * time.Millisecond

var (
	callTopics = map[string]int32{"calls": 4}
	callInput  = topology.NewTopic("calls", serde.String(), serde.String())
)

// callee is an application that counts each key, and again after each of its hops.
type callee struct {
	*apptest.World
	app    *kolk.App
	counts store.KeyValueHandle[string, int64]
	hops   int
	keys   int // used so far
}

// newCallee returns once all clients are connected and know their topics.
func newCallee(w *apptest.World, config kolk.Config, hops int, more ...func(*topology.Builder)) *callee {
	b, many := topology.NewUnordered(), store.FiniteKeys(1000)
	counts := b.Stream(callInput).GroupByKey().Count("counts", many)
	for i := range hops {
		rekeyed := counts.Stream().GroupBy(func(k string, _ int64) string { return k + "+" })
		counts = rekeyed.Count(fmt.Sprint("hop", i), many)
	}
	for _, declare := range more {
		declare(b)
	}
	c := &callee{World: w, counts: counts.Store(), hops: hops}
	c.app = w.Start(b, config).Ready().App
	c.calls(8, 300*time.Millisecond)
	w.Wait(time.Second)
	return c
}

// calls makes n calls with new keys at a fixed rate, and returns the median of their durations.
func (c *callee) calls(n int, every time.Duration) time.Duration {
	took := make([]time.Duration, n)
	var all sync.WaitGroup
	for i := range took {
		c.keys++
		key, began := fmt.Sprint(c.keys), time.Now()
		all.Go(func() {
			c.call(key)
			took[i] = time.Since(began)
		})
		c.Wait(every)
	}
	all.Wait()
	slices.Sort(took)
	return took[n/2]
}

func (c *callee) call(key string) {
	token, err := c.app.Send(c.T.Context(), callInput, key, "")
	if err != nil {
		c.T.Error(err)
		return
	}
	n, _, err := c.app.Store(c.counts).Get(store.After(c.T.Context(), token), key+strings.Repeat("+", c.hops))
	if n != 1 || err != nil {
		c.T.Errorf("key %s has the count %d, %v; want 1", key, n, err)
	}
}

func (c *callee) wantTrips(what string, took time.Duration, limit float64) {
	c.T.Helper()
	trips := float64(took) / float64(callTrip)
	c.T.Logf("%s: %.1f round trips", what, trips)
	if trips > limit {
		c.T.Errorf("%s takes %.1f round trips, want at most %v", what, trips, limit)
	}
}

func TestRoundTripsOfACall(t *testing.T) {
	for _, want := range []struct {
		hops, workers int
		lone, busy    float64
	}{{0, 1, 4, 6.5}, {3, 1, 13, 19}, {3, 2, 13, 22}} {
		t.Run(fmt.Sprintf("%d hops, %d workers", want.hops, want.workers), func(t *testing.T) {
			apptest.Run(t, callTopics, func(w *apptest.World) {
				w.WrapConn = apptest.Link{RoundTrip: callTrip}.Wrap
				config := w.Config("app")
				config.Workers = want.workers
				c := newCallee(w, config, want.hops)
				c.wantTrips("a lone call", c.calls(7, 730*time.Millisecond), want.lone)
				c.wantTrips("one of 100 calls a second", c.calls(300, 10*time.Millisecond), want.busy)
			})
		})
	}
}

// A lone call is one round trip for Send, and a commit. Successive calls write different
// changelogs, so most commits also confirm the markers of the previous one.
func TestRoundTripsOfACommit(t *testing.T) {
	for name, want := range map[string]struct {
		broker []kfake.Opt
		trips  float64
	}{
		"transaction.version 2": {nil, 3},
		// The protocol also requires AddPartitionsToTxn and AddOffsetsToTxn.
		"Kafka 3.6": {[]kfake.Opt{kfake.MaxVersions(kversion.V3_6_0())}, 5},
	} {
		apptest.Run(t, callTopics, func(w *apptest.World) {
			w.WrapConn = apptest.Link{RoundTrip: callTrip}.Wrap
			c := newCallee(w, w.Config("app"), 0, func(b *topology.Builder) {
				// With a clock, each commit checks whether the input has grown.
				b.Stream(callInput).GroupByKey().Count("recent", store.TTL(time.Hour))
			})
			c.wantTrips("a commit on "+name, c.calls(7, 730*time.Millisecond)-callTrip, want.trips)
		}, want.broker...)
	}
}
