package topologytest_test

import (
	"errors"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

var (
	purchases  = topology.NewTopic("sales", serde.String(), serde.String())
	saleCounts = topology.NewTopic("sale-counts", serde.String(), serde.Int64())
	winterNoon = time.Date(2026, 1, 14, 12, 5, 0, 0, time.UTC)
)

func topologyOf(t *testing.T, declare func(*topology.Builder)) *topology.Topology {
	t.Helper()
	b := topology.NewUnordered()
	declare(b)
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return top
}

// expectVerdict checks that an upgrade is refused with a text, or accepted if that is empty.
func expectVerdict(t *testing.T, err error, refusal string) {
	t.Helper()
	if refusal == "" && err != nil {
		t.Fatalf("the upgrade is refused: %v", err)
	}
	if refusal != "" && (!errors.Is(err, upgrade.ErrIncompatible) || !strings.Contains(err.Error(), refusal)) {
		t.Fatalf("got %v, want ErrIncompatible with %q", err, refusal)
	}
}

// salesIn counts sales by window, through some repartition topics.
func salesIn(t *testing.T, w window.Spec, topics []string, opts ...topology.StateOption) *topology.Topology {
	return topologyOf(t, func(b *topology.Builder) {
		s := b.Stream(purchases)
		for _, name := range topics {
			s = s.Repartition(name)
		}
		s.GroupByKey().Windowed(w).Count("counts", opts...).Final().
			ByKey(func(_ window.Key[string], n int64) int64 { return n }).To(saleCounts)
	})
}

func startSales(t *testing.T, top *topology.Topology) *topologytest.Driver {
	return topologytest.New(t, top, topologytest.Partitions(4), topologytest.StartAt(winterNoon))
}

func TestOtherWindowsAreRefusedOnlyWhileSomeAreOpen(t *testing.T) {
	zone := func(name string) *time.Location {
		loc, err := time.LoadLocation(name)
		if err != nil {
			t.Fatal(err)
		}
		return loc
	}
	london, berlin := zone("Europe/London"), zone("Europe/Berlin")
	every := func(minutes time.Duration) window.Spec { return window.Hopping(time.Hour, minutes*time.Minute) }
	for name, c := range map[string]struct {
		before, after window.Spec
		refusal       string
	}{
		"shorter advance": {every(30), every(10), "were hopping(1h0m0s,30m0s) and are hopping(1h0m0s,10m0s)"},
		"longer advance":  {every(10), every(30), "were hopping(1h0m0s,10m0s)"},
		"to tumbling":     {every(30), every(60), "are tumbling(1h0m0s)"},
		"from tumbling":   {every(60), every(30), "were tumbling(1h0m0s)"},
		"to sliding":      {every(60), window.Sliding(time.Hour), "are sliding(1h0m0s)"},
		"zone":            {window.Daily(london), window.Daily(berlin), "were daily(Europe/London) and are daily(Europe/Berlin)"},
		"fixed zone":      {window.Daily(time.UTC), window.Daily(time.FixedZone("UTC", 9*3600)), "are daily(UTC+09:00)"},
		"first weekday":   {window.Weekly(berlin, time.Monday), window.Weekly(berlin, time.Sunday), "Sunday"},

		"same bounds":      {window.Daily(berlin), window.Daily(zone("Europe/Paris")), ""},
		"tumbling to days": {window.Tumbling(24 * time.Hour), window.Daily(time.UTC), ""},
		"grace":            {every(30), every(30).Grace(time.Minute), ""},
	} {
		t.Run(name, func(t *testing.T) {
			before, after := salesIn(t, c.before, nil), salesIn(t, c.after, nil)
			d := startSales(t, after)
			expectVerdict(t, d.Upgrade(before), "") // there are no rows yet
			d.Input(purchases).SendAt(winterNoon, "ann", "tea")
			d.Restart()
			expectVerdict(t, d.Upgrade(after, topologytest.AllowMovedOffsets()), c.refusal)
			d.Input(purchases).SendAt(winterNoon, "ann", "tea")
			d.End()
			results := len(d.Records("sale-counts"))
			if got := d.Output(saleCounts).Map()["ann"]; got != 2 {
				t.Errorf("the last window has %d sales, want 2", got)
			}
			expectVerdict(t, d.Upgrade(after), "")
			d.End()
			if got := len(d.Records("sale-counts")); got != results {
				t.Errorf("there are %d results after the upgrade, want %d", got, results)
			}
		})
	}
}

func TestOtherWindowsWithOtherInputsOrVersions(t *testing.T) {
	halves, sixths := window.Hopping(time.Hour, 30*time.Minute), window.Hopping(time.Hour, 10*time.Minute)
	open := func(t *testing.T, topics ...string) *topologytest.Driver {
		d := startSales(t, salesIn(t, halves, topics))
		d.Input(purchases).SendAt(winterNoon, "ann", "tea")
		return d
	}
	t.Run("a new version starts empty", func(t *testing.T) {
		expectVerdict(t, open(t).Upgrade(salesIn(t, sixths, nil, store.Version(1))), "")
	})
	t.Run("a new repartition topic hides nothing", func(t *testing.T) {
		expectVerdict(t, open(t).Upgrade(salesIn(t, sixths, []string{"a"})), "windows differ")
	})
	t.Run("the offsets of a former input are outdated", func(t *testing.T) {
		d := open(t, "a")
		expectVerdict(t, d.Upgrade(salesIn(t, halves, []string{"b"})), "")
		d.End()
		expectVerdict(t, d.Upgrade(salesIn(t, sixths, []string{"c"})), "")
	})
}

func TestOtherWindowsOfACogroupAreRefused(t *testing.T) {
	every := func(advance time.Duration) *topology.Topology {
		return topologyOf(t, func(b *topology.Builder) {
			b.Stream(purchases).GroupByKey().Cogroup(func(_, _ string, n int64) int64 { return n + 1 }).
				Windowed(window.Hopping(time.Hour, advance)).Aggregate("counts", serde.Int64())
		})
	}
	d := startSales(t, every(30*time.Minute))
	d.Input(purchases).SendAt(winterNoon, "ann", "tea")
	expectVerdict(t, d.Upgrade(every(10*time.Minute)), `store "counts": its windows differ`)
}
