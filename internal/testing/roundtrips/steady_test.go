//go:build scenarios

package roundtrips

import (
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// In steady traffic a worker sleeps between commits, and waits for quiet inputs again and again.
// The usual delay can then grow tenfold, while no result is later than a burst's slowest.

const (
	steadyGap     = 50 * ms
	steadyRecords = 400
)

// A steadyService declares a topology. Its function sends steady traffic to the running
// application, and returns the delays that its user cares about.
type steadyService func(*topology.Builder) func(*apptest.World, *kolk.App) []time.Duration

func joinWithQuietTable(b *topology.Builder) func(*apptest.World, *kolk.App) []time.Duration {
	table := b.Table("rows", rows, store.FiniteKeys(10), store.InMemory())
	b.Stream(events).Repartition("hop").LeftJoinTable(table, func(string, *string) int64 { return 1 }).To(totals)
	return func(w *apptest.World, _ *kolk.App) (delays []time.Duration) {
		w.Send("rows", "0", "row")
		for _, r := range exchange(w, steadyRecords, steadyGap, []byte{}) {
			delays = append(delays, r.delay)
		}
		return delays
	}
}

// countForCaller has a caller that sends a record, and reads its count with the token. It comes so
// seldom that a worker could begin to sleep between two calls.
func countForCaller(b *topology.Builder) func(*apptest.World, *kolk.App) []time.Duration {
	counts := b.Stream(events).Repartition("hop").GroupByKey().Count("counts", store.FiniteKeys(1000), store.InMemory())
	counts.Stream().Filter(func(key string, _ int64) bool { return key != "caller" }).To(totals)
	return func(w *apptest.World, app *kolk.App) (delays []time.Duration) {
		var traffic sync.WaitGroup
		defer traffic.Wait()
		traffic.Go(func() { exchange(w, steadyRecords, steadyGap, []byte{}) })
		began := time.Now()
		for i := range steadyRecords / 20 {
			<-time.After(time.Until(began.Add(dueAfter(i, 20*steadyGap))))
			sent := time.Now()
			token, err := app.Send(w.T.Context(), events, "caller", "")
			w.OK(err)
			count, _, err := app.Store(counts.Store()).Get(store.After(w.T.Context(), token), "caller")
			w.OK(err)
			if count != int64(i+1) {
				w.T.Errorf("call %d has read the count %d", i+1, count)
			}
			delays = append(delays, time.Since(sent))
		}
		return delays
	}
}

// peekBesideOutput has a Peek at the end of a branch. Its effect is all that the user wants of it,
// so it must not wait for a commit.
func peekBesideOutput(b *topology.Builder) func(*apptest.World, *kolk.App) []time.Duration {
	var mu sync.Mutex
	seen := make(map[string]time.Time)
	all := b.Stream(events)
	all.MapValues(func(string) int64 { return 1 }).To(totals)
	all.Peek(func(key, _ string) {
		mu.Lock()
		defer mu.Unlock()
		seen[key] = time.Now()
	})
	return func(w *apptest.World, _ *kolk.App) (delays []time.Duration) {
		results := exchange(w, steadyRecords, steadyGap, []byte{})
		w.Wait(time.Second) // under at-least-once, the output may come before the Peek
		mu.Lock()
		defer mu.Unlock()
		if len(seen) != len(results) {
			w.T.Fatalf("Peek has seen %d of %d records", len(seen), len(results))
		}
		for i, r := range results {
			delays = append(delays, seen[strconv.Itoa(i)].Sub(r.sent))
		}
		return delays
	}
}

func TestDelaysInSteadyTraffic(t *testing.T) {
	modes := [...]struct {
		name      string
		guarantee kolk.Guarantee
		isOrdered bool
	}{
		{"exactly-once", kolk.ExactlyOnce, false}, {"exactly-once, ordered", kolk.ExactlyOnce, true},
		{"at-least-once", kolk.AtLeastOnce, false}, {"at-least-once, ordered", kolk.AtLeastOnce, true},
	}
	for name, c := range map[string]struct {
		declare steadyService
		maxIdle time.Duration
		usual   [len(modes)]time.Duration // the median delay in each mode
	}{
		"a join with a quiet table":  {joinWithQuietTable, 0, [...]time.Duration{159 * ms, 207 * ms, 22 * ms, 770 * ms}},
		"the same join with MaxIdle": {joinWithQuietTable, 5 * time.Second, [...]time.Duration{159 * ms, 5203 * ms, 22 * ms, 5025 * ms}},
		"a caller with a token":      {countForCaller, 0, [...]time.Duration{8 * ms, 27 * ms, 6 * ms, 1408 * ms}},
		"a Peek":                     {peekBesideOutput, 0, [...]time.Duration{1 * ms, 40 * ms, 1 * ms, 1 * ms}},
	} {
		for i, mode := range modes {
			t.Run(name+", "+mode.name, func(t *testing.T) {
				var delays []time.Duration
				apptest.Run(t, map[string]int32{"events": 1, "rows": 1, "totals": 1}, func(w *apptest.World) {
					w.WrapConn = apptest.Link{RoundTrip: ms}.Wrap
					b, config := topology.NewUnordered(), w.Config("app")
					if mode.isOrdered {
						b = topology.NewStrict(0)
					}
					config.Guarantee, config.MaxIdle = mode.guarantee, c.maxIdle
					measure := c.declare(b)
					app := w.Start(b, config).Ready()
					w.Wait(3 * time.Second)
					delays = measure(w, app.App)
				})
				slices.Sort(delays)
				if median := delays[len(delays)/2]; median > c.usual[i]*3/2+5*ms {
					t.Errorf("the median delay is %v, and is usually %v", median, c.usual[i])
				}
			})
		}
	}
}
