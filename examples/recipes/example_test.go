package recipes

import (
	"context"
	"crypto/sha256"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

type scan struct {
	Depot  string
	Status string
	At     time.Time
}

// The key is the parcel.
var scans = topology.JSONTopic[scan]("scans").TimedBy(func(_ string, s scan) time.Time { return s.At })

func builder() *topology.Builder {
	b := topology.New()
	b.DefaultJSON()
	return b
}

func at(hour, minute int) time.Time { return time.Date(2020, 3, 1, hour, minute, 0, 0, time.UTC) }

// run sends the input that all recipes share.
func run(d *topologytest.Driver) *topologytest.Driver {
	in := d.Input(scans)
	in.Send("p1", scan{"north", "received", at(9, 0)})
	in.Send("p2", scan{"north", "received", at(9, 5)})
	in.Send("p2", scan{"south", "loaded", at(9, 30)})
	in.Send("p2", scan{"north", "sorted", at(9, 30).Add(-time.Second)}) // out of order
	in.Send("p1", scan{"south", "loaded", at(9, 40)})
	in.Send("p1", scan{"west", "delivered", at(9, 55)})
	d.End() // closes the last windows and timeouts
	return d
}

func show[V any](b *topology.Builder, topic topology.Topic[string, V]) {
	for _, r := range run(topologytest.Must(b.Build())).Output(topic).Take() {
		fmt.Println(r.Key, r.Value)
	}
}

func Example_timeOut() {
	b := builder()
	stuck := topology.JSONTopic[string]("stuck")
	silence := topology.First("last", func(s scan) bool { return s.Status != "delivered" }).
		ThenNot("next", func(scan) bool { return true }).
		Within(2 * time.Hour)
	b.Stream(scans).
		Sequence("silent", silence, func(_ string, m topology.Match[scan]) string {
			return "last seen in " + m.At("last").Depot
		}).
		To(stuck)
	show(b, stuck)
	// Output: p2 last seen in south
}

func Example_topOfAWindow() {
	b := builder()
	type load struct {
		Hour  time.Time
		Place int
		Depot string
		Scans int64
	}
	busiest := topology.JSONTopic[load]("busiest")
	loads := b.Stream(scans).
		GroupBy(func(_ string, s scan) string { return s.Depot }).
		Windowed(window.Tumbling(time.Hour).Grace(5 * time.Minute)).
		Count("loads")
	groups := loads.OnCommit().Regroup(func(k window.Key[string], n int64) (string, load) {
		return "all", load{Hour: k.Start(), Depot: k.Key, Scans: n}
	})
	topology.WindowTableTop(groups, "top", 2, func(l load) int64 { return l.Scans }).
		Final().
		ByKey(func(_ window.Key[string], top []load) []load { return top }).
		FlatMapValues(func(top []load) iter.Seq[load] {
			rows := slices.Clone(top)
			for i := range rows {
				rows[i].Place = i + 1
			}
			return slices.Values(rows)
		}).
		To(busiest)
	show(b, busiest)
	// Output:
	// all {2020-03-01 09:00:00 +0000 UTC 1 north 3}
	// all {2020-03-01 09:00:00 +0000 UTC 2 south 2}
}

func Example_lastState() {
	b, ctx := builder(), context.Background()
	latest := b.Stream(scans).
		GroupBy(func(_ string, s scan) string { return s.Depot }, topology.AnyOrder()).
		Reduce("latest", store.FiniteKeys(1000), func(last, s scan) scan {
			if s.At.Before(last.At) {
				return last
			}
			return s
		}).
		Store()
	d := topologytest.Must(b.Build())
	d.Input(scans).Send("p1", scan{"north", "loaded", at(9, 30)})
	d.Input(scans).Send("p2", scan{"north", "sorted", at(9, 28)})
	s, found, err := d.Store(latest).Get(ctx, "north") // in a service: app.Store(latest)
	fmt.Println(s.Status, found, err)
	// Output: loaded true <nil>
}

func Example_enrichment() {
	b := builder()
	type depot struct{ City string }
	depots, places := topology.JSONTopic[depot]("depots"), topology.JSONTopic[string]("places")
	b.Stream(scans).
		LeftJoinGlobal(b.GlobalTable("depots", depots, store.FiniteKeys(1000)),
			func(_ string, s scan) (string, bool) { return s.Depot, true },
			func(s scan, row *depot) string {
				if row == nil {
					return s.Status
				}
				return s.Status + " in " + row.City
			}).
		To(places)
	d := topologytest.Must(b.Build())
	d.Input(depots).Send("north", depot{"Assen"})
	last := run(d).Output(places).Map()
	fmt.Println(last["p1"], "/", last["p2"])
	// Output: delivered / sorted in Assen
}

func Example_countWindows() {
	b := builder()
	const size = 2
	pairs := topology.JSONTopic[[]string]("pairs")
	b.Stream(scans).
		MapValues(func(s scan) []string { return []string{s.Status} }).
		GroupByKey().
		Reduce("batches", store.TTL(24*time.Hour), func(batch, next []string) []string {
			if len(batch) >= size {
				return next
			}
			return slices.Concat(batch, next)
		}).
		Stream().
		FilterValues(func(batch []string) bool { return len(batch) == size }).
		To(pairs)
	show(b, pairs)
	// Output:
	// p2 [received sorted]
	// p1 [received loaded]
}

func renderLabel(s scan) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(s.Depot))) }

func Example_moreCPUs() {
	b := builder()
	b.Stream(scans).
		Repartition("spread", topology.Partitions(16)).
		MapValues(renderLabel). // the expensive function
		To(topology.JSONTopic[string]("labels"))
	d := topologytest.Must(b.Build()) // scans has one partition
	for i := range 200 {
		d.Input(scans).Send(fmt.Sprint("p", i), scan{At: at(9, 0)})
	}
	used := make(map[int32]bool)
	for _, r := range d.Records("app-spread-repartition") {
		used[r.Partition] = true
	}
	fmt.Println(len(used), "tasks")
	// Output: 16 tasks
}

func Example_statusChanges() {
	b := builder()
	changes := topology.JSONTopic[string]("status-changes")
	b.Table("parcels", scans, store.FiniteKeys(100_000)).
		Changes(func(_ string, c topology.Change[scan]) string {
			if c.Old == nil || c.New == nil || c.Old.Status == c.New.Status {
				return "" // a new row, a delete, or a change of another field
			}
			return c.Old.Status + " -> " + c.New.Status
		}).
		FilterValues(func(change string) bool { return change != "" }).
		To(changes)
	d := topologytest.Must(b.Build())
	d.Input(scans).Send("p1", scan{"north", "received", at(9, 0)})
	d.Input(scans).Send("p1", scan{"north", "loaded", at(9, 10)})
	d.Input(scans).Send("p1", scan{"south", "loaded", at(9, 40)}) // the same status
	d.Input(scans).Send("p1", scan{"south", "delivered", at(9, 55)})
	for _, r := range d.Output(changes).Take() {
		fmt.Println(r.Key, r.Value)
	}
	// Output:
	// p1 received -> loaded
	// p1 loaded -> delivered
}
