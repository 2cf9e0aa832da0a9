//go:build scenarios

package apptest

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

var changeSeeds = flag.Int("changes", 4, "how many applications TestApplicationsChangeAtRandom runs")

// counts are the counts of one store, as texts, in a topic of the store's own.
func countsTopic(name string) topology.Topic[string, int64] {
	return topology.NewTopic("out-"+name, serde.String(), serde.Int64())
}

// variant is how a store of the random application is declared.
type variant struct {
	name    string
	kind    int
	span    time.Duration
	version int
}

func (v variant) id() string { return fmt.Sprint(v.name, "-", v.version) }

// random declares the stores in their order.
func randomJob(variants []variant) *topology.Builder {
	b := topology.NewUnordered()
	in := b.Stream(words)
	in.FilterValues(func(string) bool { return false }).To(texts) // the input is read by each version
	for _, v := range variants {
		opts := []topology.StateOption{store.Renamed("")}
		if v.version > 0 {
			opts = append(opts, store.Version(v.version))
		}
		switch v.kind {
		case 0:
			in.GroupByKey().Count(v.name, store.TTL(v.span), opts...).To(countsTopic(v.name))
		case 1:
			in.GroupBy(func(_, v string) string { return v }).Count(v.name, store.FiniteKeys(100), opts...).
				To(countsTopic(v.name))
		case 2:
			in.GroupByKey().Windowed(window.Tumbling(1000*time.Hour).Grace(v.span)).Count(v.name, opts...).
				Stream().ByKey(func(_ window.Key[string], n int64) int64 { return n }).To(countsTopic(v.name))
		}
	}
	return b
}

// Whole applications, with their stores on disk, change at random between records: stores come, go,
// change places and times, disks are lost, versions are rolled back. Every start goes on with the
// right counts, or is refused and goes on once a way out is taken. -changes=100 tries more.
func TestApplicationsChangeAtRandom(t *testing.T) {
	t.Parallel()
	for seed := range uint64(*changeSeeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			Run(t, map[string]int32{"words": 2, "texts": 1, "out-x": 1, "out-y": 1, "out-z": 1}, func(w *World) {
				r := rand.New(rand.NewPCG(seed, 2))
				c := w.Config("app")
				c.Guarantee = kolk.Guarantee(r.IntN(2))
				c.CommitEvery = 100 * time.Millisecond
				want := make(map[string]map[string]int64) // by store
				var now []variant
				kinds := map[string]int{"x": 0, "y": 1, "z": 2}
				for step := range 6 {
					next := slices.DeleteFunc(slices.Clone(now), func(variant) bool { return r.IntN(3) == 0 })
					for _, name := range []string{"x", "y", "z"} {
						if r.IntN(2) == 0 && !slices.ContainsFunc(next, func(v variant) bool { return v.name == name }) {
							next = append(next, variant{name: name, kind: kinds[name]})
						}
					}
					r.Shuffle(len(next), func(i, k int) { next[i], next[k] = next[k], next[i] })
					for i := range next {
						next[i].span = time.Duration(2000+r.IntN(8000)) * time.Hour
					}
					if r.IntN(3) == 0 {
						c.StateDir = t.TempDir()
					}
					app := w.Start(randomJob(next), c)
					if err := app.Started(); err != nil {
						if !errors.Is(err, kolk.ErrMovedOffsets) {
							t.Fatalf("step %d, %v: %v", step, next, err)
						}
						t.Logf("step %d: %v refused: %v", step, next, err)
						for i := range next { // all stores begin anew
							for want[next[i].id()] != nil {
								next[i].version++
							}
						}
						if app = w.Start(randomJob(next), c); app.Started() != nil {
							t.Fatalf("step %d: the way out is refused, %v: %v", step, next, app.Stop())
						}
					}
					now = next
					t.Logf("step %d: %v runs", step, now)
					before := make(map[string]int)
					for _, v := range now {
						before[v.name] = len(w.Read("out-" + v.name))
						if want[v.id()] == nil {
							want[v.id()] = make(map[string]int64)
						}
					}
					for range r.IntN(6) {
						k, value := string(rune('a'+r.IntN(5))), string(rune('a'+r.IntN(5)))
						w.Send("words", k+"="+value)
						for _, v := range now {
							if v.kind == 1 {
								want[v.id()][value]++
							} else {
								want[v.id()][k]++
							}
						}
					}
					topics := []string{"words"}
					for _, v := range now {
						if v.kind == 1 {
							topics = append(topics, "app-"+v.repartition()+"-repartition")
						}
					}
					w.Settled("app", topics...)
					if err := app.Stop(); err != nil {
						t.Fatalf("step %d: %v", step, err)
					}
					for _, v := range now {
						for k, n := range lastCounts(w, "out-"+v.name, before[v.name]) {
							if n != want[v.id()][k] {
								t.Errorf("step %d: %v: count of %s is %d, want %d", step, v, k, n, want[v.id()][k])
							}
						}
					}
					if t.Failed() {
						return
					}
				}
			})
		})
	}
}

func (v variant) repartition() string {
	if v.version > 0 {
		return fmt.Sprintf("%s-v%d", v.name, v.version)
	}
	return v.name
}

// lastCounts returns the last counts among the records of a topic from one on.
func lastCounts(w *World, topic string, from int) map[string]int64 {
	out := make(map[string]int64)
	for _, r := range w.Read(topic)[from:] {
		n, err := serde.Int64().Decode(r.Value)
		if err != nil {
			w.T.Fatal(err)
		}
		out[string(r.Key)] = n
	}
	return maps.Clone(out)
}
