package topologytest_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

type scan struct {
	Status string
	At     time.Time
}

func timedScans(name string) topology.Topic[string, scan] {
	return topology.JSONTopic[scan](name).TimedBy(func(_ string, s scan) time.Time { return s.At })
}

var (
	scans, depots = timedScans("scans"), timedScans("depots")
	routes        = topology.JSONTopic[scan]("routes")
	someKeys      = store.FiniteKeys(1000)
)

func sorting(t *testing.T, declare func(*topology.Builder), opts ...topologytest.Option) *topologytest.Driver {
	t.Helper()
	b := topology.New()
	b.DefaultJSON()
	declare(b)
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return topologytest.New(t, top, append(opts, topologytest.Partitions(4))...)
}

// routeOf appends the status of each scan to those before it.
func routeOf(b *topology.Builder) topology.Table[string, scan] {
	return b.Stream(scans).GroupByKey().Reduce("route", someKeys, func(route, s scan) scan {
		return scan{Status: route.Status + s.Status}
	})
}

func TestReadingGivesTheResultOfTimeOrder(t *testing.T) {
	type driver = *topologytest.Driver
	for name, c := range map[string]struct {
		between  func(driver)
		isManual bool
	}{
		"nothing": {func(driver) {}, false},
		"restart": {driver.Restart, false},
		"advance": {func(d driver) { d.Advance(100 * time.Millisecond) }, false},
		"crash":   {driver.Crash, true},
		"abort":   {func(d driver) { d.Abort(); d.Commit() }, true},
	} {
		t.Run(name, func(t *testing.T) {
			var opts []topologytest.Option
			if c.isManual {
				opts = append(opts, topologytest.ManualCommit())
			}
			var handle store.KeyValueHandle[string, scan]
			d := sorting(t, func(b *topology.Builder) {
				route := routeOf(b)
				route.To(routes)
				handle = route.Store()
			}, opts...)
			send := func(digits ...int) {
				for _, n := range digits {
					d.Input(scans).Send("p", scan{fmt.Sprint(n), d.At(time.Duration(n) * 500 * time.Millisecond)})
					c.between(d)
				}
			}
			send(1, 4, 2, 3, 5)
			if got := d.Output(routes).Map()["p"].Status; got != "12345" {
				t.Errorf("the output has %q", got)
			}
			send(7, 6)
			if got, _, err := d.Store(handle).Get(t.Context(), "p"); got.Status != "1234567" || err != nil {
				t.Errorf("the store has %q, %v", got.Status, err)
			}
		})
	}
}

func TestShortAdvancesAddUpToTheDelay(t *testing.T) {
	for steps, want := range map[int]string{1: "12", 2: "21", 60: "21"} {
		d := sorting(t, func(b *topology.Builder) { routeOf(b).To(routes) })
		d.Input(scans).Send("p", scan{"2", d.At(time.Second)})
		for range steps {
			d.Advance(time.Second)
		}
		d.Input(scans).Send("p", scan{"1", d.At(0)})
		if got := d.Output(routes).Map()["p"].Status; got != want {
			t.Errorf("after %d s: got %q, want %q", steps, got, want)
		}
	}
}

func TestTokenCoversRecordsThatWaitToBeSorted(t *testing.T) {
	var handle store.KeyValueHandle[string, scan]
	d := sorting(t, func(b *topology.Builder) { handle = routeOf(b).Store() }, topologytest.ManualCommit())
	d.Input(scans).Send("p", scan{"2", d.At(time.Second)})
	token, err := d.Send(t.Context(), scans, "p", scan{"1", d.At(0)})
	if err != nil {
		t.Fatal(err)
	}
	if got, _, err := d.Store(handle).Get(store.After(t.Context(), token), "p"); got.Status != "12" || err != nil {
		t.Errorf("got %q, %v", got.Status, err)
	}
}

func TestTombstoneStaysBetweenTheRecordsAroundIt(t *testing.T) {
	d := sorting(t, func(b *topology.Builder) {
		b.Stream(scans).LeftJoinTable(b.Table("depots", depots, someKeys), func(_ scan, depot *scan) scan {
			return scan{Status: fmt.Sprint(depot != nil)}
		}).To(routes)
	})
	d.Input(scans).Send("k", scan{At: d.At(time.Second)})
	d.Input(depots).Send("k", scan{At: d.At(0)})
	d.Input(scans).Send("k", scan{At: d.At(time.Minute)})
	d.Input(depots).SendNull("k")
	d.Input(scans).Send("k", scan{At: d.At(2 * time.Minute)})
	out := d.Output(routes)
	for _, want := range []string{"true", "true", "false"} {
		out.Next("k", scan{Status: want})
	}
}

// All rows are sent last, so the whole history is one backlog.
func TestNoPartitionOfSortedRecordsRunsAheadOfTheOthers(t *testing.T) {
	counts := topology.JSONTopic[int64]("counts")
	d := sorting(t, func(b *topology.Builder) {
		b.Stream(scans).JoinTable(b.Table("depots", depots, someKeys), func(_, depot scan) scan { return depot }).
			GroupBy(func(_ string, depot scan) string { return depot.Status }).
			Windowed(window.Tumbling(time.Minute).Grace(0)).Count("n").
			Final().ByKey(func(_ window.Key[string], n int64) int64 { return n }).To(counts)
	})
	r := rand.New(rand.NewPCG(1, 1))
	for i := range 180 {
		d.Input(scans).Send(fmt.Sprint(r.IntN(20)), scan{At: d.At(time.Duration(i^1) * time.Second)})
	}
	for key := range 20 {
		d.Input(depots).Send(fmt.Sprint(key), scan{"bonn", d.At(-time.Hour)})
	}
	d.End()
	var got []int64
	for _, g := range d.Output(counts).Take() {
		got = append(got, g.Value)
	}
	if !slices.Equal(got, []int64{60, 60, 60}) {
		t.Errorf("got the counts %v, and %d drops", got, len(d.Drops()))
	}
}

func TestDisorderOfALaterYearAsksForStartAt(t *testing.T) {
	later := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	run := func(opts ...topologytest.Option) (route, failure string) {
		b := topology.New()
		b.DefaultJSON()
		routeOf(b).To(routes)
		top, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		failure = fails(func(tb topologytest.TB) {
			d := topologytest.New(tb, top, opts...)
			d.Input(scans).Send("p", scan{"2", later.Add(time.Second)})
			d.Input(scans).Send("p", scan{"1", later})
			route = d.Output(routes).Map()["p"].Status
		})
		return route, failure
	}
	if _, failure := run(); !strings.Contains(failure, "pass StartAt") {
		t.Errorf("without the option, the failure is %q", failure)
	}
	if route, failure := run(topologytest.StartAt(later)); route != "12" || failure != "" {
		t.Errorf("with it, the route is %q, and the failure %q", route, failure)
	}
}
