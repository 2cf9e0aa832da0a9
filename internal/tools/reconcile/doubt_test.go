//go:build scenarios

package reconcile

import (
	"errors"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/store/memstore"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

var (
	words = topology.NewTopic("words", serde.String(), serde.String())
	few   = store.FiniteKeys(10)
)

// witnessOf returns a witness that has seen nothing yet.
func witnessOf(t *testing.T, b *topology.Builder) *witness {
	t.Helper()
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	o := Options{Env: engine.Env{App: "app"}, Memory: 1 << 20, Show: -1}
	f := newFacts(t.Context(), graph.GraphOf(top), o, allKeys)
	f.isUnmatchedCopy = func(_ local.Partition, r *engine.Record) bool { return len(r.Headers) > 0 }
	return f.newView().newWitness()
}

// excuses reports whether a doubt about the key "a" of the input concerns a row of a store.
func (w *witness) excuses(store, key string) bool {
	w.doubtKey(w.raise(replayedInput, w.inputs["words"].Node, "words"), "words", []byte("a"), -1)
	all := w.doubtsOf(&target{upstream: w.upstream(w.Writers[store]...)})
	return slices.ContainsFunc(all, func(d doubt) bool { return d.concerns(diff.Row{Key: []byte(key)}) })
}

func TestDoubtAboutAKeyConcernsItsSlots(t *testing.T) {
	b := topology.NewUnordered()
	b.Default(serde.JSON[[]string]())
	topology.Last(b.Stream(words).GroupByKey(), "last", few, 3).Lists().Store()
	w := witnessOf(t, b)
	if !w.excuses("last", `{"Key":"a","Index":0}`) {
		t.Error("the slot of the key counts as different")
	}
	if !w.excuses("last-lists", `"a"`) || w.excuses("last-lists", `"b"`) {
		t.Error("the doubt does not concern the list of its key alone")
	}
}

// Such a join stays in one sub-topology.
func TestDoubtAboutARowConcernsThoseThatReferToItInTheSameTable(t *testing.T) {
	b := topology.NewUnordered()
	staff := b.Table("staff", words, few)
	staff.JoinForeign("bosses", staff, func(_, boss string) (string, bool) { return boss, true },
		func(_, boss string) string { return boss }).Stored("joined")
	if !witnessOf(t, b).excuses("joined", `"b"`) {
		t.Error("a row that refers to the key counts as different")
	}
}

// The join brings both aggregations into one sub-topology.
func TestDoubtAboutAKeyConcernsAllThatIsRegrouped(t *testing.T) {
	b := topology.NewUnordered()
	counts := b.Stream(words).GroupByKey().Windowed(window.Tumbling(time.Hour)).Count("counts")
	totals := counts.Final().Regroup(func(_ window.Key[string], n int64) (string, int64) {
		return "all",
			n
	}).Count("totals")
	counts.Join(totals, func(n, _ int64) int64 { return n })
	if !witnessOf(t, b).excuses("totals", `"all"`) {
		t.Error("the total counts as different")
	}
}

// The duplicates of a record may have other keys.
func TestDoubtAboutAKeyPassesARepartitionTopicAndNoDeduplication(t *testing.T) {
	b := topology.NewUnordered()
	again := b.Stream(words).Repartition("again")
	again.GroupByKey().Count("all", few)
	again.Deduplicate("seen", time.Hour, func(_, id string) string { return id }).GroupByKey().Count("firsts", few)
	w := witnessOf(t, b)
	if !w.excuses("all", `"a"`) || w.excuses("all", `"b"`) {
		t.Error("behind the topic, the doubt does not concern its key alone")
	}
	if !w.excuses("firsts", `"b"`) {
		t.Error("another key behind the deduplication counts as different")
	}
}

type idle struct{}

func (idle) Process(*processor.FixedKeyContext[string, string], processor.FixedKeyRecord[string, string]) error {
	return nil
}

func TestNamedOutputsOfAProcessorHaveOtherKeys(t *testing.T) {
	b := topology.NewUnordered()
	p := b.Stream(words).ProcessValues("p", func() idle { return idle{} })
	p.Output(processor.NewOutput[string, string]("side"))
	if w := witnessOf(t, b); hasOwnKeys(w.named("p-side")) {
		t.Error("the output has the keys of the processor")
	}
}

// A processor may use the row of any key, for results and rows of any key.
func TestCorrectionOfAProcessorsStoreConcernsAllKeys(t *testing.T) {
	b, rates := topology.NewUnordered(), store.NewKeyValue("rates", serde.String(), serde.String(), few)
	in := b.Stream(words)
	in.ProcessValues("p", func() idle { return idle{} }, rates).GroupByKey().Count("priced", few)
	in.GroupByKey().Count("counts", few)
	w := witnessOf(t, b)
	for _, name := range []string{"rates", "counts"} {
		d := w.raise(corrected, w.Writers[name][0], "set", name, "noon")
		d.concerns = func(r diff.Row) bool { return string(r.Key) == `"a"` }
	}
	for name, want := range map[string]bool{"rates": true, "priced": true, "counts": false} {
		d := w.doubtsOf(&target{upstream: w.upstream(w.Writers[name]...)})[0]
		if got := d.concerns(diff.Row{Key: []byte(`"b"`)}); got != want {
			t.Errorf("the correction concerns another key of %s: %v, want %v", name, got, want)
		}
	}
}

// With HotKeys, the function of the user runs at the sink of the repartition topic.
func TestFailureAtACombiningSinkIsDoubtedIfEitherPolicyStops(t *testing.T) {
	skip := graph.Policy{Kind: graph.Skip}
	for _, kinds := range [][2]graph.Policy{{{}, skip}, {skip, {}}, {skip, skip}} {
		b := topology.NewUnordered()
		b.Stream(words).GroupBy(func(_, v string) string { return v }, topology.HotKeys()).
			Reduce("sums", few, func(sum, v string) string { return sum + v })
		w := witnessOf(t, b)
		w.Env.OnProcess, w.Env.OnProduce = kinds[0], kinds[1]
		w.dropped(drops.Drop{Reason: "skipped", Node: w.graph.Outputs()[0].Node.Name, Topic: "words"}, local.Origin{})
		if isDoubted := len(w.doubts) > 0; isDoubted != slices.ContainsFunc(kinds[:], recompute.Stops) {
			t.Errorf("policies for processing and producing %v: the record is doubted: %v", kinds, isDoubted)
		}
	}
}

func TestFailureAtARepartitionTopicGoesByThePolicyForProducing(t *testing.T) {
	for _, skipsProduce := range []bool{true, false} {
		b := topology.NewUnordered()
		b.Stream(words).Repartition("again").GroupByKey().Count("counts", few)
		w := witnessOf(t, b)
		if w.Env.OnProcess.Kind = graph.Skip; skipsProduce {
			w.Env.OnProcess, w.Env.OnProduce = w.Env.OnProduce, w.Env.OnProcess
		}
		w.dropped(drops.Drop{Reason: "skipped", Node: "again-repartition-sink", Topic: "words"}, local.Origin{})
		if isDoubted := len(w.doubts) > 0; isDoubted == skipsProduce {
			t.Errorf("the policy for producing skips: %v; the record is doubted: %v", skipsProduce, isDoubted)
		}
	}
}

// ticking starts a timer of the wall clock.
type ticking struct{ idle }

func (ticking) Init(ctx *processor.FixedKeyContext[string, string]) error {
	ctx.Every(time.Hour, processor.WallTime, func(time.Time) error { return nil })
	return nil
}

func TestWallTimerConcernsAllWhoShareItsStoreAndNoOthers(t *testing.T) {
	b, shared := topology.NewUnordered(), store.NewKeyValue("shared", serde.String(), serde.String(), few)
	in := b.Stream(words)
	in.ProcessValues("ticking", func() ticking { return ticking{} }, shared)
	in.ProcessValues("sharing", func() idle { return idle{} }, shared)
	in.ProcessValues("apart", func() idle { return idle{} })
	w := witnessOf(t, b)
	r, err := local.Open(local.Config{Graph: w.graph, Memory: 1 << 20,
		Env: engine.Env{App: "app", Context: t.Context(), Log: slog.New(slog.DiscardHandler),
			Partitions: func(string) int32 { return 1 }, Wall: func() int64 { return 1 << 40 }},
		Disk: func() (state.Backend, error) { return memstore.New(), nil }})
	if err == nil {
		w.tasks, err = tasksOf(r, nil)
		err = errors.Join(err, r.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	w.doubtTasks()
	for name, want := range map[string]int{"ticking": 1, "sharing": 1, "apart": 0} {
		if got := w.doubtsOf(&target{upstream: w.upstream(w.named(name))}); len(got) != want {
			t.Errorf("%s has %d doubts, want %d", name, len(got), want)
		}
	}
}

func TestVersionsMayHaveSeenOtherRowsOfACompactedTable(t *testing.T) {
	b := topology.NewUnordered()
	rows := b.Table("rows", topology.NewTopic("rows", serde.String(), serde.String()), few)
	b.Stream(words).JoinTable(rows, func(_, row string) string { return row }).GroupByKey().Count("counts", few)
	w, p := witnessOf(t, b), local.Partition{Topic: "rows"}
	w.mode, w.tables = withVersion, w.tableInputs()
	w.Ranges = map[local.Partition]local.Range{p: {End: 2}}
	for _, read := range []int64{2, 1} {
		w.lack("rows", recompute.Missing{MayBeThinned: read < 2})
		w.doubtInputs()
		if got := w.doubtsOf(&target{upstream: w.upstream(w.Writers["counts"]...)}); len(got) != int(2-read) {
			t.Errorf("%d of 2 records are left, and there are %d doubts", read, len(got))
		}
	}
}

// A hold elsewhere keeps the time of the task behind the clock by which the store forgets.
func TestWindowsExpireByTheClockOfTheirStore(t *testing.T) {
	b := topology.NewUnordered()
	b.Stream(words).GroupByKey().Windowed(window.Tumbling(time.Second)).Count("counts").
		Filter(func(window.Key[string], int64) bool { return true }).Stored("kept")
	w := witnessOf(t, b)
	s, err := w.catalog.Store("kept")
	if err != nil {
		t.Fatal(err)
	}
	part := meta.Part{Name: meta.NameHash(s.Decl.Full())}
	part.Clocks[meta.TimeClock] = -1
	m := meta.Meta{PartitionTime: 9000, Times: meta.Times{Stream: meta.Some(0)}, Parts: []meta.Part{part},
		Marks: new(meta.Marks)}
	m.Marks.Set(meta.ClockTime.Of("kept"), 5000)
	v := &view{after: recompute.Position{{Topic: "words"}: {Meta: m}}}
	for start, want := range map[int64]bool{4000: true, 5000: false} {
		row := diff.Row{Start: text.Time(start), End: text.Time(start + 1000)}
		if got := v.hasExpired(&target{store: s}, row); got != want {
			t.Errorf("the window at %d has expired: %v, want %v", start, got, want)
		}
	}
}
