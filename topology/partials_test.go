package topology_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

var (
	viewsOfPages = topology.NewTopic("views", serde.String(), serde.String()) // "a7" is a view of page a
	viewLists    = serde.JSON[viewList]()
)

func firstLetter(_, view string) string { return view[:1] }

// viewList is an aggregate that is changed in place, and shows the order of its records.
type viewList struct {
	Views  []string
	ByUser map[string]int
}

// addView fails for views that end with "!", after it has changed the aggregate.
func addView(_, view string, l viewList) viewList {
	if l.ByUser == nil {
		l.ByUser = map[string]int{}
	}
	if l.ByUser[view[1:2]]++; strings.HasSuffix(view, "!") {
		panic("bad view")
	}
	l.Views = append(l.Views, view)
	return l
}

func mergeViews(_ string, earlier, later viewList) viewList {
	for user, n := range later.ByUser {
		earlier.ByUser[user] += n
	}
	earlier.Views = append(earlier.Views, later.Views...)
	return earlier
}

func viewTopic(name string, w window.Spec) topology.Topic[window.Key[string], viewList] {
	return topology.NewTopic(name, window.KeySerde(serde.String(), w), viewLists)
}

func countTopic(name string, w window.Spec) topology.Topic[window.Key[string], int64] {
	return topology.NewTopic(name, window.KeySerde(serde.String(), w), serde.Int64())
}

// lastRows returns the last value of each key of a topic, with its time.
func lastRows(records []topologytest.Raw) map[string]string {
	rows := map[string]string{}
	for _, r := range records {
		if rows[string(r.Key)] = fmt.Sprintf("%s@%d", r.Value, r.Time.UnixMilli()); r.Value == nil {
			delete(rows, string(r.Key))
		}
	}
	return rows
}

// shake commits, aborts, crashes or restarts now and then.
func shake(d *topologytest.Driver, r *rand.Rand) {
	switch r.IntN(40) {
	case 0:
		d.Abort()
	case 1:
		d.Crash()
	case 2:
		d.Restart()
	case 3, 4, 5:
		d.Commit()
	}
}

// dropsOf counts the drops of the nodes whose names begin with a text.
func dropsOf(d *topologytest.Driver, node string, reason processor.Reason) (n int) {
	for _, x := range d.Drops(reason) {
		if strings.HasPrefix(x.Node, node) {
			n++
		}
	}
	return n
}

func TestPartialsChangeNoResult(t *testing.T) {
	inWindows := func(w window.Spec) func(topology.Grouped[string, string], string) {
		return func(g topology.Grouped[string, string], name string) {
			g.Windowed(w).AggregateWithMerge(name, viewLists, addView, mergeViews).OnCommit().To(viewTopic(name, w))
		}
	}
	byKey := func(bound store.Bound) func(topology.Grouped[string, string], string) {
		return func(g topology.Grouped[string, string], name string) {
			g.AggregateWithMerge(name, viewLists, bound, addView, mergeViews).
				To(topology.NewTopic(name, serde.String(), viewLists))
		}
	}
	for what, declare := range map[string]func(topology.Grouped[string, string], string){
		"by key":   byKey(store.FiniteKeys(10)),
		"TTL":      byKey(store.TTL(20 * time.Hour)),
		"tumbling": inWindows(window.Tumbling(10 * time.Hour)),
		"hopping":  inWindows(window.Hopping(25*time.Hour, 10*time.Hour).Grace(5 * time.Hour)),
		"daily":    inWindows(window.Daily(time.UTC).Grace(time.Hour)),
	} {
		top := build(t, func(b *topology.Builder) {
			declare(b.Stream(viewsOfPages).GroupBy(firstLetter), "plain")
			declare(b.Stream(viewsOfPages).GroupBy(firstLetter, topology.HotKeys()), "hot")
		})
		sent, partials := 0, 0
		for seed := range uint64(24) {
			d, r := topologytest.New(t, top, topologytest.ManualCommit()), rand.New(rand.NewPCG(seed, 1))
			isShaken, now := seed%4 > 0, 20
			for i := range 80 {
				now += r.IntN(4) * r.IntN(2)
				at := d.At(time.Duration(now-r.IntN(2)*r.IntN(2)*r.IntN(20)) * time.Hour)
				d.Input(viewsOfPages).SendAt(at, "", fmt.Sprintf("%c%d-%d", 'a'+r.IntN(4)*r.IntN(2), r.IntN(3), i))
				if isShaken {
					shake(d, r)
				}
			}
			d.Commit()
			if want, got := lastRows(d.Records("plain")), lastRows(d.Records("hot")); !maps.Equal(want, got) || len(want) == 0 {
				t.Fatalf("%s, seed %d: with HotKeys %q, without %q", what, seed, got, want)
			}
			if want, got := dropsOf(d, "plain", processor.Late), dropsOf(d, "hot", processor.Late); !isShaken && got != want {
				t.Fatalf("%s, seed %d: %d records are late with HotKeys, %d without", what, seed, got, want)
			}
			sent, partials = sent+80, partials+len(d.Records("app-hot-partials-repartition"))
		}
		if partials == 0 || partials > sent*9/10 {
			t.Errorf("%s: %d partial aggregates for %d records", what, partials, sent)
		}
	}
}

// hotLists aggregates the views of each page, and writes the updates to "out".
func hotLists(state serde.Serde[viewList], opts ...topology.GroupOption) func(*topology.Builder) {
	return func(b *topology.Builder) {
		b.Stream(viewsOfPages).GroupBy(firstLetter, opts...).
			AggregateWithMerge("lists", state, store.FiniteKeys(100_000), addView, mergeViews).
			To(topology.NewTopic("out", serde.String(), viewLists))
	}
}

func TestFailedAddLeavesItsPartialAsItWas(t *testing.T) {
	w := run(t, hotLists(viewLists, topology.HotKeys()), func(w *world) {
		w.env.OnProcess = graph.Policy{Kind: graph.DeadLetter, Topic: "dead"}
	})
	w.send("views", "=a1@1", "=a2@2", "=a1!@3", "=b1!@4", "=a1@5")
	w.wants("dead", "=a1!@3 =b1!@4")
	w.commit()
	w.wants("out", `a={"Views":["a1","a2"],"ByUser":{"1":1,"2":1}}@2 a={"Views":["a1","a2","a1"],"ByUser":{"1":2,"2":1}}@5`)
}

// Both aggregates take the slice of the first record, and append to it in place.
func TestPartialsShareNoMemoryWithValues(t *testing.T) {
	w := run(t, func(b *topology.Builder) {
		g := b.Stream(viewsOfPages).MapValues(func(v string) viewList { return viewList{Views: append(make([]string, 0, 8), v)} }).
			GroupBy(func(string, viewList) string { return "k" }, topology.HotKeys())
		for _, name := range []string{"x", "y"} {
			g.AggregateWithMerge(name, viewLists, store.FiniteKeys(1), func(_ string, v, l viewList) viewList {
				if l.Views == nil {
					return v
				}
				return viewList{Views: append(l.Views, name)}
			}, mergeViews).To(topology.NewTopic(name, serde.String(), viewLists))
		}
	})
	w.send("views", "=1@1", "=2@1")
	w.commit()
	w.wants("x", `k={"Views":["1","x"],"ByUser":{}}@1`)
}

// pickyLists cannot encode the view "a9".
type pickyLists struct{ serde.Serde[viewList] }

func (p pickyLists) Encode(dst []byte, l viewList) ([]byte, error) {
	if slices.Contains(l.Views, "a9") {
		return nil, fmt.Errorf("no bytes for a9")
	}
	return p.Serde.Encode(dst, l)
}

func TestValueThatSpoilsTheEncodingOfAPartialFailsAlone(t *testing.T) {
	w := run(t, hotLists(pickyLists{viewLists}, topology.HotKeys()), func(w *world) {
		w.env.OnProduce = graph.Policy{Kind: graph.DeadLetter, Topic: "dead"}
	})
	w.send("views", "=a1@1", "=a9@1", "=a2@1")
	w.commit()
	w.wants("dead", `a={"Views":["a9"],"ByUser":{"9":1}}@1`)
	w.wants("out", `a={"Views":["a1"],"ByUser":{"1":1}}@1 a={"Views":["a1","a2"],"ByUser":{"1":1,"2":1}}@1`)
}

func TestPartialsAreSentBeforeTheyGrowTooLarge(t *testing.T) {
	const topic = "app-lists-partials-repartition"
	for what, page := range map[string]func(int) byte{
		"one key":   func(int) byte { return 'a' },
		"many keys": func(i int) byte { return '#' + byte(i%90) },
	} {
		w := run(t, hotLists(viewLists, topology.HotKeys()), func(w *world) { w.held = topic })
		given, sent := 0, 0
		for i := range 9000 {
			view := append([]byte{page(i)}, strings.Repeat("x", 999)...)
			if err := w.give(emitted{topic: "views", key: []byte{}, value: view, at: 1}); err != nil {
				t.Fatal(err)
			}
			given += len(view)
		}
		for _, e := range w.sent[topic] {
			if sent += len(e.value); len(e.value) > 300<<10 {
				t.Fatalf("%s: a partial has %d bytes", what, len(e.value))
			}
		}
		if given-sent > 8<<20 || len(w.sent[topic]) > 200 {
			t.Errorf("%s: %d of %d bytes were sent before the commit, in %d records", what, sent, given, len(w.sent[topic]))
		}
	}
}

func TestPartialsOfNullValues(t *testing.T) {
	topic, hour := topology.NewTopic("views", serde.String(), serde.Optional(serde.String())), window.Tumbling(time.Hour)
	add := func(_ string, _ *string, n int64) int64 { return n + 1 }
	sum := func(_ string, a, b int64) int64 { return a + b }
	w := run(t, func(b *topology.Builder) {
		g := b.Stream(topic).GroupBy(func(k string, _ *string) string { return k }, topology.HotKeys())
		g.AggregateWithMerge("all", serde.Int64(), store.FiniteKeys(10), add, sum,
			topology.OnDrop(topology.DeadLetter("dead"))).
			To(topology.NewTopic("all", serde.String(), serde.Int64()))
		g.Windowed(hour).AggregateWithMerge("hours", serde.Int64(), add, sum).To(countTopic("hours", hour))
	})
	w.send("views", "a=x@1", "a=∅@2", "a=y@3")
	w.commit()
	w.wants("all", "a=2@3")
	w.wants("dead", "a=∅@2")
	w.dropped("all-partials null_value")
	if got := w.took("hours"); !strings.HasSuffix(got, "=3@3") {
		t.Errorf("the window has %q, want 3: windows add null values", got)
	}
}

func TestCountsWithoutValuesAreTheSame(t *testing.T) {
	topic := topology.NewTopic("views", serde.String(), serde.Optional(serde.String()))
	ten := 10 * time.Millisecond
	hop, slide, runs := window.Hopping(2*ten, ten), window.Sliding(ten), window.Sessions(ten/2)
	same := func(k string, _ *string) string { return k }
	top := build(t, func(b *topology.Builder) {
		in, hot := b.Stream(topic), topology.HotKeys()
		total := func(name string) topology.Topic[string, int64] {
			return topology.NewTopic(name, serde.String(), serde.Int64())
		}
		visits := func(name string) topology.Topic[window.Key[string], int64] {
			return topology.NewTopic(name, window.SessionKeySerde(serde.String()), serde.Int64())
		}
		plain, bare := in.GroupBy(same), in.GroupBy(same).WithoutValues()
		plain.Count("plain-all", store.TTL(2*ten)).To(total("plain-all"))
		bare.Count("bare-all", store.TTL(2*ten)).To(total("bare-all"))
		in.GroupBy(same, hot).WithoutValues().Count("hot-all", store.TTL(2*ten)).To(total("hot-all"))
		plain.Windowed(hop).Count("plain-hop").To(countTopic("plain-hop", hop))
		bare.Windowed(hop).Count("bare-hop").To(countTopic("bare-hop", hop))
		in.GroupBy(same, hot).WithoutValues().Windowed(hop).Count("hot-hop").To(countTopic("hot-hop", hop))
		plain.Windowed(slide).Count("plain-slide").To(countTopic("plain-slide", slide))
		bare.Windowed(slide).Count("bare-slide").To(countTopic("bare-slide", slide))
		plain.Sessions(runs).Count("plain-runs").To(visits("plain-runs"))
		bare.Sessions(runs).Count("bare-runs").To(visits("bare-runs"))
	})
	for seed := range uint64(10) {
		d, r := topologytest.New(t, top, topologytest.ManualCommit()), rand.New(rand.NewPCG(seed, 2))
		isShaken, now := seed%2 > 0, 20
		for range 80 {
			now += r.IntN(4) * r.IntN(2)
			d.Input(topic).SendAt(d.At(time.Duration(now-r.IntN(2)*r.IntN(20))*time.Millisecond), string(rune('a'+r.IntN(3))),
				[]*string{nil, new("x"), new("y"), new("")}[r.IntN(4)])
			if isShaken {
				shake(d, r)
			}
		}
		d.Commit()
		for _, name := range []string{"bare-all", "hot-all", "bare-hop", "hot-hop", "bare-slide", "bare-runs"} {
			plain := "plain" + name[strings.Index(name, "-"):]
			if want, got := lastRows(d.Records(plain)), lastRows(d.Records(name)); !maps.Equal(want, got) || len(want) == 0 {
				t.Fatalf("seed %d: %s has %q, want %q", seed, name, got, want)
			}
			for _, reason := range []processor.Reason{processor.NullValue, processor.Late} {
				if want, got := dropsOf(d, plain, reason), dropsOf(d, name, reason); !isShaken && got != want {
					t.Fatalf("seed %d: %s drops %d as %s, want %d", seed, name, got, reason, want)
				}
			}
			sent := d.Records("app-" + name + "-no-values-repartition")
			if len(sent) == 0 || slices.ContainsFunc(sent, func(r topologytest.Raw) bool { return len(r.Value) > 0 }) {
				t.Fatalf("seed %d: the topic of %s has %v", seed, name, sent)
			}
		}
	}
}

// The store stays when its repartition topic gets another content, and so another name.
func TestPartialsCanBeSwitchedOnAndOff(t *testing.T) {
	plain, hot := build(t, hotLists(viewLists)), build(t, hotLists(viewLists, topology.HotKeys()))
	d := topologytest.New(t, plain)
	for i, top := range []*topology.Topology{hot, plain, hot, plain} {
		d.Input(viewsOfPages).Send("", fmt.Sprint("a", i))
		if err := d.Upgrade(top); err != nil {
			t.Fatalf("change %d: %v", i, err)
		}
	}
	d.Input(viewsOfPages).Send("", "a4")
	if got := lastRows(d.Records("out"))["a"]; !strings.Contains(got, `["a0","a1","a2","a3","a4"]`) {
		t.Errorf("got %s", got)
	}
}

func TestHotKeysWithMergeAreRefusedInSlidingWindows(t *testing.T) {
	b := topology.NewUnordered()
	b.Stream(viewsOfPages).GroupBy(firstLetter, topology.HotKeys()).Windowed(window.Sliding(time.Minute)).
		AggregateWithMerge("lists", viewLists, addView, mergeViews)
	if _, err := b.Build(); err == nil || !strings.Contains(err.Error(), "not in sliding windows") {
		t.Errorf("Build returned %v", err)
	}
}
