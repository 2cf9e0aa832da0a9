package topology_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

// windowView is a table that is derived from aggregates in windows. rows computes its rows from the
// updates of those aggregates, which a driver has in topics.
type windowView struct {
	table topology.WindowTable[string, string]
	rows  func(*topologytest.Driver) textRows
}

// windowViews draws views of windows of one kind.
type windowViews struct {
	rt   *rapid.T
	kind string
	b    *topology.Builder
	// first is the aggregate from which all views come.
	first windowView
}

func (w windowViews) topic(name string) topology.Topic[window.Key[string], string] {
	keys := window.SessionKeySerde(serde.String())
	if w.kind != "sessions" {
		keys = window.KeySerde(serde.String(), w.spec())
	}
	return topology.NewTopic(name, keys, serde.String())
}

func (w windowViews) spec() window.Spec {
	return map[string]window.Spec{
		"tumbling": window.Tumbling(ms(10)), "hopping": window.Hopping(ms(10), ms(4)), "sliding": window.Sliding(ms(8)),
	}[w.kind]
}

// aggregate draws an aggregate of a topic. It may wait until its windows close.
func (w windowViews) aggregate(name string, in topology.Topic[string, string]) windowView {
	grace := millis(rapid.SampledFrom([]int64{0, 5, 60_000}).Draw(w.rt, "grace"))
	rows := w.b.Stream(in).GroupByKey()
	var t topology.WindowTable[string, string]
	switch {
	case w.kind == "sessions":
		t = rows.Sessions(window.Sessions(ms(4)).Grace(grace).Retain(1000*time.Hour)).Reduce(name, concat)
	case rapid.Bool().Draw(w.rt, "has an initial value"):
		t = rows.Windowed(w.spec().Grace(grace).Retain(1000*time.Hour)).
			Aggregate(name, serde.String(), func(_, v, sum string) string { return sum + v })
	default:
		t = rows.Windowed(w.spec().Grace(grace).Retain(1000*time.Hour)).Reduce(name, concat)
	}
	t.To(w.topic(name))
	if rapid.Bool().Draw(w.rt, "until it closes") {
		t = t.Suppress(name+"-closed", topology.UntilWindowCloses())
	}
	return windowView{t, func(d *topologytest.Driver) textRows { return last(d, name) }}
}

// view draws a view of v.
func (w windowViews) view(name string, v windowView) windowView {
	kinds := []string{"filter", "map", "wait", "throttle"}
	if len(name) < 3 { // joins are nested at most twice
		kinds = append(kinds, "inner", "left", "outer")
	}
	kind := rapid.SampledFrom(kinds).Draw(w.rt, "view")
	switch kind {
	case "filter":
		keep := func(v string) bool { return len(v)%3 != 0 }
		return windowView{v.table.Filter(func(_ window.Key[string], v string) bool { return keep(v) }), func(d *topologytest.Driver) textRows {
			rows := v.rows(d)
			maps.DeleteFunc(rows, func(_, v string) bool { return !keep(v) })
			return rows
		}}
	case "map":
		return windowView{v.table.MapValues(func(v string) string { return v + "'" }), func(d *topologytest.Driver) textRows {
			rows := v.rows(d)
			for k, v := range rows {
				rows[k] = v + "'"
			}
			return rows
		}}
	case "wait":
		return windowView{v.table.OnCommit(), v.rows}
	case "throttle":
		wait, most := rapid.SampledFrom([]int64{1, 7, 30}).Draw(w.rt, "wait"), rapid.SampledFrom([]int64{1, 2, 100}).Draw(w.rt, "most")
		return windowView{v.table.Throttle(name, millis(wait), topology.MaxRecords(most)), v.rows}
	}
	other := w.first
	if rapid.Bool().Draw(w.rt, "another table") {
		other = w.aggregate(name+"-right", more)
	}
	for i := range rapid.IntRange(0, 2).Draw(w.rt, "views of the right side") {
		other = w.view(fmt.Sprint(name, "r", i), other)
	}
	var joined topology.WindowTable[string, string]
	switch kind {
	case "inner":
		joined = v.table.Join(other.table, shownBoth)
	case "left":
		joined = v.table.LeftJoin(other.table, shownLeft)
	case "outer":
		joined = v.table.OuterJoin(other.table, shown)
	}
	if rapid.Bool().Draw(w.rt, "stored") {
		joined = joined.Stored(name + "-rows")
	}
	return windowView{joined, func(d *topologytest.Driver) textRows {
		return joinedRows(v.rows(d), other.rows(d), itself, kind != "inner", kind == "outer")
	}}
}

// Views of windows hold what a batch over the last value of each window holds, and so do counts of
// their rows. It does not matter how long updates are held back on the way.
func TestViewsOfWindowsAreNaive(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		b := topology.NewUnordered()
		w := windowViews{rt: rt, kind: rapid.SampledFrom([]string{"tumbling", "hopping", "sliding", "sessions"}).Draw(rt, "windows"), b: b}
		v := w.aggregate("windows", words)
		w.first = v
		for i := range rapid.IntRange(0, 3).Draw(rt, "views") {
			v = w.view(fmt.Sprint("v", i), v)
		}
		v.table.To(w.topic("view"))
		v.table.GroupBy(func(_ window.Key[string], v string) (string, string) { return v, v }).Count("n", few).
			MapValues(func(n int64) string { return fmt.Sprint(n) }).To(tally)
		top, err := b.Build()
		switch {
		case err == nil:
		case strings.Contains(err.Error(), "old values of its rows cannot be worked out"):
			rt.Skip(err)
		default:
			rt.Fatal(err)
		}
		idle := topologytest.CloseIdle(time.Second)
		p := pair{topologytest.New(rt, top, epoch, idle), topologytest.New(rt, top, epoch, idle, topologytest.ManualCommit())}
		now := int64(0)
		for i := range rapid.IntRange(1, 25).Draw(rt, "records") {
			now += rapid.SampledFrom([]int64{0, 0, 1, 2, 3, 5, 9, 40, 200_000}).Draw(rt, "later")
			late := rapid.SampledFrom([]int64{0, 0, 0, 1, 4, 7, 12, 30, 50_000}).Draw(rt, "late")
			topic := words
			if strings.Contains(top.Describe(), "more") && rapid.Bool().Draw(rt, "right") {
				topic = more
			}
			p.send(rt, topic, windowEvent{rapid.SampledFrom([]string{"a", "b"}).Draw(rt, "key"), fmt.Sprintf("%d.", i), max(0, now-late)})
		}
		for range 8 { // an update can wait at each of the views
			p.straight.Advance(10 * time.Hour)
			p.lossy.Advance(10 * time.Hour)
			p.lossy.Commit()
		}
		want := v.rows(p.straight)
		for name, d := range map[string]*topologytest.Driver{"straight": p.straight, "with losses": p.lossy} {
			if diff := cmp.Diff(want, last(d, "view")); diff != "" {
				rt.Fatalf("%s: want (-), got (+):\n%s", name, diff)
			}
			counts := last(d, "tally")
			maps.DeleteFunc(counts, func(_, n string) bool { return n == "0" })
			if diff := cmp.Diff(amounts(want), counts); diff != "" {
				rt.Fatalf("counted %s: want (-), got (+):\n%s", name, diff)
			}
		}
	})
}
