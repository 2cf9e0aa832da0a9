package topology_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

func hops(size, advance, grace int) window.Spec {
	return window.Hopping(time.Duration(size)*time.Millisecond, time.Duration(advance)*time.Millisecond).
		Grace(time.Duration(grace) * time.Millisecond)
}

func sortedViews(l viewList) viewList { slices.Sort(l.Views); return l }

// slicedTopics are the results that plainAndSliced has twice.
var slicedTopics = []string{"counts", "lists", "longest"}

// plainAndSliced declares three aggregations with and without slices. Lists are sorted, unless
// records come in order.
func plainAndSliced(w window.Spec, isInOrder bool, group func(*topology.Builder, bool) topology.Grouped[string, string],
) func(*topology.Builder) {
	return func(b *topology.Builder) {
		plain, sliced := group(b, false).Windowed(w), group(b, true).Sliced(w)
		plain.Count("plain-counts").Final().To(countTopic("plain-counts", w))
		sliced.Count("sliced-counts").Final().To(countTopic("sliced-counts", w))
		order := sortedViews
		if isInOrder {
			order = func(l viewList) viewList { return l }
		}
		plain.Aggregate("plain-lists", viewLists, addView).Final().MapValues(order).To(viewTopic("plain-lists", w))
		sliced.Aggregate("sliced-lists", viewLists, addView, mergeViews).Final().MapValues(order).
			To(viewTopic("sliced-lists", w))
		larger, keys := func(a, b string) string { return max(a, b) }, window.KeySerde(serde.String(), w)
		plain.Reduce("plain-longest", larger).Final().To(topology.NewTopic("plain-longest", keys, serde.String()))
		sliced.Reduce("sliced-longest", larger).Final().To(topology.NewTopic("sliced-longest", keys, serde.String()))
	}
}

func sameKeyGroups(b *topology.Builder, _ bool) topology.Grouped[string, string] {
	return b.Stream(viewsOfPages).GroupByKey()
}

func hotIfSliced(b *topology.Builder, isSliced bool) topology.Grouped[string, string] {
	if isSliced {
		return b.Stream(viewsOfPages).GroupBy(firstLetter, topology.HotKeys())
	}
	return b.Stream(viewsOfPages).GroupBy(firstLetter)
}

func shownRecords(records []topologytest.Raw) (out []string) {
	for _, r := range records {
		out = append(out, fmt.Sprintf("%q=%q@%d", r.Key, r.Value, r.Time.UnixMilli()))
	}
	return out
}

// Keys, values, times, order and late records are the same, whatever is aborted, crashes or is
// restored, and when the wall clock closes windows.
func TestSlicesChangeNoFinalResult(t *testing.T) {
	late := 0
	for seed := range uint64(80) {
		r := rand.New(rand.NewPCG(seed, 3))
		advance := 1 + r.IntN(5)
		w, isInOrder, isShaken := hops(advance+r.IntN(25), advance, r.IntN(2)*r.IntN(15)), r.IntN(4) == 0, r.IntN(3) > 0
		group, isIdle := sameKeyGroups, seed%2 == 0
		if !isIdle {
			group = hotIfSliced
		}
		d := topologytest.New(t, build(t, plainAndSliced(w, isInOrder, group)), topologytest.ManualCommit(),
			topologytest.StartAt(time.UnixMilli(0)), topologytest.CloseIdle(time.Millisecond))
		now := r.IntN(2) * 100
		for i := range 80 {
			now += []int{0, 0, 0, 0, 1, 1, 1, 2, 3, 7, 45}[r.IntN(11)]
			at, key := now, string(rune('a'+r.IntN(5)*r.IntN(2)))
			if !isInOrder {
				at = max(0, now-r.IntN(2)*r.IntN(40))
			}
			d.Input(viewsOfPages).SendAt(time.UnixMilli(int64(at)), key, fmt.Sprintf("%s%d-%d", key, r.IntN(3), i))
			if isShaken {
				shake(d, r)
			}
			if isIdle && r.IntN(20) == 0 {
				d.Commit()
				d.Advance(time.Duration(r.IntN(10)) * time.Millisecond)
			}
		}
		d.Input(viewsOfPages).SendAt(time.UnixMilli(int64(now+1000)), "z", "z0")
		d.Commit()
		for _, name := range slicedTopics {
			want, got := shownRecords(d.Records("plain-"+name)), shownRecords(d.Records("sliced-"+name))
			if !slices.Equal(got, want) || len(want) == 0 {
				t.Fatalf("seed %d, %v, %s:\n got %v\nwant %v", seed, w, name, got, want)
			}
			n := dropsOf(d, "plain-"+name, processor.Late)
			if late += n; !isShaken && dropsOf(d, "sliced-"+name, processor.Late) != n {
				t.Fatalf("seed %d, %v, %s: not %d late records: %v", seed, w, name, n, d.Drops())
			}
		}
	}
	if late == 0 {
		t.Error("no record was late")
	}
}

// Partitions are read at different speeds, so watermarks close the windows, in steps with crashes
// between them.
func TestSlicesGiveTheSameHistory(t *testing.T) {
	top := build(t, plainAndSliced(hops(1000, 150, 100), false, hotIfSliced))
	for seed := range uint64(4) {
		d, r := topologytest.New(t, top, topologytest.Partitions(3), topologytest.RandomSpeeds(seed)),
			rand.New(rand.NewPCG(seed, 4))
		for i := range 300 {
			d.Input(viewsOfPages).SendAt(d.At(time.Duration(i*20+r.IntN(90))*time.Millisecond), fmt.Sprint(r.IntN(40)),
				fmt.Sprintf("%c%d", 'a'+r.IntN(20), r.IntN(10)))
		}
		for i := range 40 { // close the windows of all partitions
			d.Input(viewsOfPages).SendAt(d.At(time.Hour), fmt.Sprint(i), fmt.Sprintf("%c0", 'a'+i%20))
		}
		d.CatchUp()
		for _, name := range slicedTopics {
			want, got := shownRecords(d.Records("plain-"+name)), shownRecords(d.Records("sliced-"+name))
			if slices.Sort(want); !slices.Equal(slices.Sorted(slices.Values(got)), want) || len(want) < 500 {
				t.Fatalf("seed %d, %s: %d results with slices, %d without, or other ones", seed, name, len(got), len(want))
			}
		}
	}
}

// The windows wait for all records that OnCommit has held back, also between steps.
func TestRecordThatWaitsForTheCommitIsInItsSlices(t *testing.T) {
	w := hops(10, 2, 0)
	x := run(t, func(b *topology.Builder) {
		b.Stream(viewsOfPages).GroupByKey().Reduce("last", store.FiniteKeys(10), func(_, v string) string { return v }).
			OnCommit().Stream().GroupByKey().Sliced(w).Count("counts").Final().
			ByKey(func(k window.Key[string], n int64) string { return fmt.Sprint(k.End().UnixMilli(), ":", n) }).
			To(topology.NewTopic("out", serde.String(), serde.String()))
	}, func(x *world) { x.env.Yield = func(int, bool) bool { return true } })
	x.send("views", "a=v@20", "b=v@25", "c=v@21")
	x.commit()
	x.send("views", "d=v@25")
	x.wants("out", "a=22:1@20 c=22:1@21 a=24:1@20 c=24:1@21")
	x.dropped()
}

func TestWindowsThatDoNotFitIntoMemoryCloseInPages(t *testing.T) {
	var log bytes.Buffer
	budget := state.NewBudget(512 << 10)
	x := run(t, plainAndSliced(hops(30, 10, 0), false, sameKeyGroups), func(x *world) {
		x.env.Budget, x.env.Log = budget, slog.New(slog.NewTextHandler(&log, nil))
	})
	r := rand.New(rand.NewPCG(1, 5))
	for i := range 9000 {
		keys := []int{100, 5000, 100}[i/3000] // the cache fits, overflows, and fits again
		x.send("views", fmt.Sprintf("%d=a%d@%d", r.IntN(keys), i%10, 20+i/80-r.IntN(15)))
	}
	x.send("views", "z=z0@1000")
	for _, name := range slicedTopics {
		if want, got := x.took("plain-"+name), x.took("sliced-"+name); got != want || want == "" {
			t.Errorf("%s: the results differ", name)
		}
	}
	if n := strings.Count(log.String(), "do not fit into memory"); n != len(slicedTopics) {
		t.Errorf("%d warnings, want one for each store: %s", n, &log)
	}
	x.commit()
	if err := x.tasks[0].Rollback(); err != nil || !budget.Borrow(budget.Limit()/2) {
		t.Errorf("the operators have not given their memory back: %v", err)
	}
}

// The work for a record and for a result does not depend on the number of windows.
func TestSlicesNeedFewMergesAndDecodings(t *testing.T) {
	adds, merges, decodings := 0, 0, 0
	x := run(t, func(b *topology.Builder) {
		b.Stream(viewsOfPages).GroupByKey().Sliced(hops(100, 1, 0)).Aggregate("sums", watchedInts{serde.Int64(), &decodings},
			func(_, _ string, n int64) int64 { adds++; return n + 1 },
			func(_ string, a, b int64) int64 { merges++; return a + b }, store.KeepDecoded()).
			Final().To(countTopic("out", hops(100, 1, 0)))
	})
	for at := range 1000 {
		x.send("views", fmt.Sprint("a=v@", at))
		x.commit()
	}
	if results := len(x.sent["out"]); results != 900 || adds != 1000 || merges > 3000 || decodings > 1000 {
		t.Errorf("%d results of 1000 records took %d adds, %d merges and %d decodings", results, adds, merges, decodings)
	}
}

type watchedInts struct {
	serde.Serde[int64]
	decodings *int
}

func (w watchedInts) Decode(b []byte) (int64, error) { *w.decodings++; return w.Serde.Decode(b) }

// The aggregate has a private field, so only its serde can copy it. It is changed in place.
func TestSlicesOfAnAggregateThatIsNotPlainData(t *testing.T) {
	x := run(t, func(b *topology.Builder) {
		b.Stream(viewsOfPages).GroupByKey().Sliced(hops(6, 2, 0)).Aggregate("texts", opaqueTexts{},
			func(_, v string, a opaqueText) opaqueText { return opaqueText{append(a.b, v...)} },
			func(_ string, a, b opaqueText) opaqueText { return opaqueText{append(a.b, b.b...)} }).
			Final().ByKey(func(_ window.Key[string], a opaqueText) string { defer clear(a.b); return string(a.b) }).
			To(topology.NewTopic("out", serde.String(), serde.String()))
	})
	x.send("views", "a=1@20", "a=2@22", "a=3@24", "a=4@26", "b=5@32")
	x.wants("out", "a=1@20 a=12@22 a=123@24 a=234@26 a=34@26 a=4@26")
}

type opaqueText struct{ b []byte }

type opaqueTexts struct{}

func (opaqueTexts) Encode(dst []byte, a opaqueText) ([]byte, error) { return append(dst, a.b...), nil }
func (opaqueTexts) Decode(b []byte) (opaqueText, error)             { return opaqueText{bytes.Clone(b)}, nil }

// slicedSums adds the lengths of values. merge fails for a sum of 13.
func slicedSums(w window.Spec, handle *store.WindowHandle[string, int64]) func(*topology.Builder) {
	return func(b *topology.Builder) {
		sums := b.Stream(viewsOfPages).GroupByKey().Sliced(w).Aggregate("sums", serde.Int64(),
			func(_, v string, n int64) int64 { return n + int64(len(v)) },
			func(_ string, a, b int64) int64 {
				if a+b == 13 {
					panic("unlucky")
				}
				return a + b
			})
		sums.Final().ByKey(func(k window.Key[string], n int64) string { return fmt.Sprint(k.End().UnixMilli(), ":", n) }).
			To(topology.NewTopic("out", serde.String(), serde.String()))
		if handle != nil {
			*handle = sums.Store()
		}
	}
}

func TestFailedMergeCostsOneResultAndBlamesNoRecord(t *testing.T) {
	records := []string{"a=123456@20", "a=1234567@22", "b=1@22", "c=1@26"}
	x := run(t, slicedSums(hops(4, 2, 0), nil), func(x *world) {
		x.env.OnProcess = graph.Policy{Kind: graph.DeadLetter, Topic: "dead"}
	})
	x.send("views", records...)
	x.wants("out", "a=22:6@20 b=24:1@22 a=26:7@22 b=26:1@22")
	x.wants("dead", "")
	x.dropped("sums skipped")
	if err := run(t, slicedSums(hops(4, 2, 0), nil)).try("views", records...); err == nil ||
		!strings.Contains(err.Error(), "unlucky") {
		t.Errorf("without a policy: %v", err)
	}
}

func TestCorrectedSliceCountsInTheOpenWindows(t *testing.T) {
	x := run(t, slicedSums(hops(6, 2, 0), nil))
	x.send("views", "a=1@20", "a=1@22")
	x.commit()
	seven, _ := serde.Int64().Encode(nil, 7)
	if err := x.tasks[0].Correct(0, []state.Found{{Key: []byte("a"), Lo: 20, At: 20}}, seven); err != nil {
		t.Fatal(err)
	}
	x.send("views", "b=1@24")
	x.wants("out", "a=22:1@20 a=24:8@22")
}

func TestStoreOfSlices(t *testing.T) {
	var handle store.WindowHandle[string, int64]
	d := topologytest.New(t, build(t, slicedSums(hops(25, 10, 0), &handle)), topologytest.ManualCommit())
	for _, at := range []int64{100, 104, 105, 111} {
		d.Input(viewsOfPages).SendAt(time.UnixMilli(at), "a", "v")
	}
	d.Commit()
	d.Crash()
	var got []string
	for e, err := range d.Store(handle).Fetch(t.Context(), "a", time.UnixMilli(100), time.UnixMilli(124)) {
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, fmt.Sprint(e.Key.Start().UnixMilli(), e.Key.End().UnixMilli(), e.Value))
	}
	if want := []string{"100 105 2", "105 110 1", "110 115 1"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSlicesAreNeverTakenForWindowsOrOtherSlices(t *testing.T) {
	windowed := func(w window.Spec) *topology.Topology {
		return build(t, func(b *topology.Builder) { b.Stream(viewsOfPages).GroupByKey().Windowed(w).Count("sums") })
	}
	sliced := func(w window.Spec) *topology.Topology { return build(t, slicedSums(w, nil)) }
	w := hops(20, 10, 0)
	for i, change := range [][2]*topology.Topology{
		{windowed(w), sliced(w)}, {sliced(w), windowed(w)}, {sliced(w), sliced(hops(20, 5, 0))},
		{sliced(w), sliced(hops(30, 10, 0))}, {sliced(w), windowed(hops(10, 10, 0))},
	} {
		d := topologytest.New(t, change[0])
		d.Input(viewsOfPages).Send("a", "v")
		if err := d.Upgrade(change[1]); err == nil || !strings.Contains(err.Error(), "store.Version") {
			t.Errorf("change %d: %v", i, err)
		}
	}
}

// A longer grace may open an empty window again, so there the results need not be the same.
func TestSlicesFollowAnotherGrace(t *testing.T) {
	for seed := range uint64(30) {
		r, grace, shrinks := rand.New(rand.NewPCG(seed, 6)), 40, seed%2 == 0
		version := func() *topology.Topology {
			if grace -= r.IntN(9); !shrinks {
				grace = r.IntN(3) * 10
			}
			return build(t, plainAndSliced(hops(12, 3, grace), false, sameKeyGroups))
		}
		d, now := topologytest.New(t, version(), topologytest.StartAt(time.UnixMilli(0)), topologytest.ManualCommit()), 50
		for i := range 60 {
			now += r.IntN(3) * r.IntN(4)
			d.Input(viewsOfPages).SendAt(time.UnixMilli(int64(now-r.IntN(2)*r.IntN(45))), fmt.Sprint(r.IntN(2)),
				fmt.Sprint("a", i))
			if i%15 == 14 {
				d.Commit()
				if err := d.Upgrade(version()); err != nil {
					t.Fatal(err)
				}
			}
		}
		d.Commit()
		want, got := shownRecords(d.Records("plain-lists")), shownRecords(d.Records("sliced-lists"))
		if len(lastRows(d.Records("sliced-lists"))) != len(got) || shrinks && !slices.Equal(got, want) || len(got) == 0 {
			t.Fatalf("seed %d:\n got %v\nwant %v", seed, got, want)
		}
	}
}

func TestSlicedNeedsHoppingWindows(t *testing.T) {
	for _, w := range []window.Spec{window.Sliding(time.Minute), window.Daily(time.UTC), hops(10, 0, 0), {}} {
		b := topology.NewUnordered()
		slicedSums(w, nil)(b)
		if _, err := b.Build(); err == nil {
			t.Errorf("%v was accepted", w)
		}
	}
}
