package topology_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

var hits = topology.NewTopic("views", serde.String(), serde.String()) // "a7" is a view of page a

func pageOf(_, view string) string { return view[:1] }

// latestRows has the last value of each key in a topic, as text.
type latestRows struct {
	take func() map[string]string
	now  map[string]string
}

// sentTo sends a result to a topic, and returns what reads the topic. to is the method To of the
// result.
func sentTo[K comparable, V any](name string, key serde.Serde[K], value serde.Serde[V],
	to func(topology.Topic[K, V], ...topology.SinkOption)) func(*topologytest.Driver) *latestRows {
	topic := topology.NewTopic(name, key, value)
	to(topic)
	return func(d *topologytest.Driver) *latestRows {
		out := d.Output(topic)
		return &latestRows{now: make(map[string]string), take: func() map[string]string {
			latest := make(map[string]string)
			for _, g := range out.Take() {
				if latest[fmt.Sprint(g.Key)] = fmt.Sprint(g.Value); g.Deleted {
					latest[fmt.Sprint(g.Key)] = ""
				}
			}
			return latest
		}}
	}
}

func (r *latestRows) update() map[string]string {
	maps.Copy(r.now, r.take())
	maps.DeleteFunc(r.now, func(_, v string) bool { return v == "" })
	return r.now
}

// hotAggregates are operators whose results HotKeys must not change.
var hotAggregates = []string{
	"count", "count with a TTL", "text in order", "slices changed in place",
	"tumbling windows", "hopping windows with grace",
}

// hotAggregate declares an operator under a name, and returns what reads its results.
func hotAggregate(
	b *topology.Builder, what, name string, opts ...topology.GroupOption,
) func(*topologytest.Driver) *latestRows {
	pages, keys := b.Stream(hits).GroupBy(pageOf, opts...), store.FiniteKeys(10)
	join := func(sum, v string) string { return sum + v }
	switch what {
	case "count":
		return sentTo(name, serde.String(), serde.Int64(), pages.Count(name, keys).To)
	case "count with a TTL":
		return sentTo(name, serde.String(), serde.Int64(), pages.Count(name, store.TTL(20*time.Millisecond)).To)
	case "text in order":
		return sentTo(name, serde.String(), serde.String(), pages.Reduce(name, keys, join).To)
	case "slices changed in place":
		texts := serde.JSON[[]string]()
		list := b.Stream(hits).MapValues(func(v string) []string { return append(make([]string, 0, 8), v) }).WithValue(texts)
		both := make(map[string]topology.Table[string, []string])
		for _, each := range []string{name, name + "-other"} { // both get the same slices
			both[each] = list.GroupBy(func(_ string, v []string) string { return v[0][:1] }, opts...).
				Reduce(each, keys, func(sum, v []string) []string { return append(sum, v...) })
		}
		return sentTo(name, serde.String(), texts, both[name].To)
	case "tumbling windows":
		spec := window.Tumbling(10 * time.Millisecond)
		return sentTo(name, window.KeySerde(serde.String(), spec), serde.Int64(), pages.Windowed(spec).Count(name).To)
	default:
		spec := window.Hopping(20*time.Millisecond, 10*time.Millisecond).Grace(5 * time.Millisecond)
		return sentTo(name, window.KeySerde(serde.String(), spec), serde.String(),
			pages.Windowed(spec).Reduce(name, join).Final().To)
	}
}

// With HotKeys all results are those of single records, whatever is aborted, crashes or is restored,
// and however late records are.
func TestHotKeysChangeNoResult(t *testing.T) {
	for _, what := range hotAggregates {
		t.Run(what, func(t *testing.T) {
			rapid.Check(t, func(t *rapid.T) {
				b := topology.NewUnordered()
				plain, hot := hotAggregate(b, what, "plain"), hotAggregate(b, what, "hot", topology.HotKeys())
				top, err := b.Build()
				if err != nil {
					t.Fatal(err)
				}
				d := topologytest.New(t, top, topologytest.ManualCommit())
				in, want, got := d.Input(hits), plain(d), hot(d)
				r := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 1))
				now := 20
				for i := range 80 {
					now += r.IntN(4) * r.IntN(3)
					at := d.At(time.Duration(now-r.IntN(2)*r.IntN(20)) * time.Millisecond)
					in.SendAt(at, "", fmt.Sprintf("%c%d", 'a'+r.IntN(4)*r.IntN(2), i%10))
					switch r.IntN(40) {
					case 0:
						d.Abort()
					case 1:
						d.Crash()
					case 2:
						d.Restart()
					case 3, 4, 5:
						d.Commit()
						if want, got := want.update(), got.update(); !maps.Equal(want, got) {
							t.Fatalf("after record %d: with HotKeys %v, without %v", i, got, want)
						}
					}
				}
				d.Commit()
				if want, got := want.update(), got.update(); !maps.Equal(want, got) || len(want) == 0 {
					t.Fatalf("with HotKeys %v, without %v", got, want)
				}
			})
		})
	}
}

// A record with a null value closes windows and lets entries expire, as any other. The records that
// wait were there before.
func TestHotKeysSendRecordsBeforeALaterNull(t *testing.T) {
	type grouped = topology.Grouped[string, *string]
	type reader = func(*topologytest.Driver) *latestRows
	for what, declare := range map[string]func(g grouped, name string) reader{
		"windows": func(g grouped, name string) reader {
			spec := window.Tumbling(10 * time.Millisecond)
			return sentTo(name, window.KeySerde(serde.String(), spec), serde.Int64(), g.Windowed(spec).Count(name).To)
		},
		"TTL": func(g grouped, name string) reader {
			return sentTo(name, serde.String(), serde.Int64(), g.Count(name, store.TTL(10*time.Millisecond)).To)
		},
	} {
		t.Run(what, func(t *testing.T) {
			topic := topology.NewTopic("views", serde.String(), serde.Optional(serde.String()))
			sameKey := func(k string, _ *string) string { return k }
			b := topology.NewUnordered()
			plain := declare(b.Stream(topic).GroupBy(sameKey), "plain")
			hot := declare(b.Stream(topic).GroupBy(sameKey, topology.HotKeys()), "hot")
			top, err := b.Build()
			if err != nil {
				t.Fatal(err)
			}
			d := topologytest.New(t, top, topologytest.ManualCommit())
			in, want, got := d.Input(topic), plain(d), hot(d)
			for range 3 {
				in.SendAt(d.At(time.Millisecond), "a", new("x"))
			}
			in.SendAt(d.At(time.Second), "b", nil)
			d.Commit()
			if want, got := want.update(), got.update(); !maps.Equal(want, got) {
				t.Errorf("with HotKeys %v, without %v", got, want)
			}
		})
	}
}

// The inputs are read at different speeds, with aborts and crashes.
func TestHotKeysGiveTheSameHistory(t *testing.T) {
	run := func(seed uint64, opts ...topology.GroupOption) (out []string) {
		b := topology.NewUnordered()
		spec := window.Tumbling(time.Second).Grace(100 * time.Millisecond)
		to := topology.NewTopic("out", window.KeySerde(serde.String(), spec), serde.Int64())
		b.Stream(hits).GroupBy(pageOf, opts...).Windowed(spec).Count("views").Final().To(to)
		top, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		d := topologytest.New(t, top, topologytest.Partitions(4), topologytest.RandomSpeeds(seed))
		in := d.Input(hits)
		r := rand.New(rand.NewPCG(5, 6))
		for i := range 2000 {
			at := d.At(time.Duration(i*5+r.IntN(50)) * time.Millisecond)
			in.SendAt(at, fmt.Sprint("user", r.IntN(40)), string("aaabc"[r.IntN(5)]))
		}
		for i := range 40 { // close the windows of all partitions
			in.SendAt(d.At(time.Hour), fmt.Sprint("user", i), "z")
		}
		d.CatchUp()
		for _, g := range d.Output(to).Take() {
			out = append(out, fmt.Sprint(g.Key, " ", g.Value))
		}
		slices.Sort(out)
		return out
	}
	want := run(1)
	if len(want) < 25 {
		t.Fatalf("only %d results", len(want))
	}
	for seed := range uint64(8) {
		if got := run(seed, topology.HotKeys()); !slices.Equal(got, want) {
			t.Fatalf("seed %d: with HotKeys %v, without %v", seed, got, want)
		}
	}
}

// Between two commits, the task behind the topic gets two records of each key.
func TestHotKeysSendTwoRecordsPerKeyAndCommit(t *testing.T) {
	b := topology.NewUnordered()
	counts := topology.NewTopic("counts", serde.String(), serde.Int64())
	b.Stream(hits).GroupBy(pageOf, topology.HotKeys()).Count("views", store.FiniteKeys(10)).To(counts)
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, top, topologytest.ManualCommit())
	in, out := d.Input(hits), d.Output(topology.NewTopic("app-views-repartition", serde.String(), serde.String()))
	for range 3 {
		for range 1000 {
			in.Send("", "a0")
		}
		in.Send("", "b0")
		d.Commit()
		if n := len(out.Take()); n != 3 {
			t.Errorf("%d records in the repartition topic, want 2 of a and 1 of b", n)
		}
	}
	d.Output(counts).Next("a", 1)
}

// A Count that no longer has HotKeys still gets combined records of the version before.
func TestCombinedRecordsAreReadWithoutHotKeys(t *testing.T) {
	combined := func(d *topologytest.Driver, key string) {
		r := processor.Record[string, string]{Key: key, Value: "a0"}
		r.Headers = r.Headers.With("kolk.combined", binary.AppendUvarint(nil, 500))
		d.Input(topology.NewTopic("app-out-repartition", serde.String(), serde.String())).SendRecord(r)
	}
	for _, what := range []string{"count", "tumbling windows"} {
		b := topology.NewUnordered()
		read := hotAggregate(b, what, "out")
		top, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		d := topologytest.New(t, top)
		d.Input(hits).Send("", "a0")
		combined(d, "a")
		if got := slices.Collect(maps.Values(read(d).update())); !slices.Equal(got, []string{"501"}) {
			t.Errorf("%s: got %v, want 501", what, got)
		}
	}

	// For other hotAggregates they would be one record, so the task fails.
	b := topology.NewUnordered()
	add := func(_, _ string, n int64) int64 { return n + 1 }
	b.Stream(hits).GroupBy(pageOf).Aggregate("out", serde.Int64(), store.FiniteKeys(10), add)
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if failed := fmt.Sprint(recover()); !strings.Contains(failed, "store.Version") {
			t.Errorf("an Aggregate reads combined records: %s", failed)
		}
	}()
	combined(topologytest.Must(top, nil), "a")
}

// Hooks of the Kafka client add headers to the records that are sent. Tracing does so.
func TestCombinedRecordWithAnotherHeaderCountsAllItsRecords(t *testing.T) {
	b := topology.NewUnordered()
	read := hotAggregate(b, "count", "out", topology.HotKeys())
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, top)
	r := processor.Record[string, string]{Key: "a", Value: "a0"}
	r.Headers = r.Headers.With("kolk.combined", binary.AppendUvarint(nil, 500)).With("traceparent", []byte("00-1-2-01"))
	d.Input(topology.NewTopic("app-out-repartition", serde.String(), serde.String())).SendRecord(r)
	if got := read(d).update()["a"]; got != "500" {
		t.Errorf("got %s, want 500", got)
	}
}

func TestHotKeysAreRefusedWhereTheyChangeResults(t *testing.T) {
	add := func(_, _ string, n int64) int64 { return n + 1 }
	for what, declare := range map[string]func(g topology.Grouped[string, string]){
		"Aggregate": func(g topology.Grouped[string, string]) {
			g.Aggregate("out", serde.Int64(), store.FiniteKeys(10), add)
		},
		"sessions": func(g topology.Grouped[string, string]) { g.Sessions(window.Sessions(time.Minute)).Count("out") },
		"sliding":  func(g topology.Grouped[string, string]) { g.Windowed(window.Sliding(time.Minute)).Count("out") },
		"Cogroup": func(g topology.Grouped[string, string]) {
			g.Cogroup(add).Aggregate("out", serde.Int64(), store.FiniteKeys(10))
		},
	} {
		b := topology.NewUnordered()
		declare(b.Stream(hits).GroupBy(pageOf, topology.HotKeys()))
		_, err := b.Build()
		if faults, ok := errors.AsType[topology.Faults](err); !ok || len(faults) != 1 ||
			!strings.Contains(faults[0].Problem, "HotKeys") {
			t.Errorf("%s: %v", what, err)
		}
		b = topology.NewUnordered() // without a repartition topic the option has no effect
		declare(b.Stream(hits).GroupByKey(topology.HotKeys()))
		if _, err := b.Build(); err != nil {
			t.Errorf("%s without a new key: %v", what, err)
		}
	}
	b := topology.NewUnordered()
	b.Stream(hits).GroupBy(pageOf, topology.HotKeys(), topology.Shared("pages")).Count("out", store.FiniteKeys(10))
	b.Table("rows", hits, store.FiniteKeys(10)).
		GroupBy(func(_, v string) (string, string) { return v, v }, topology.HotKeys()).
		Count("rows-by-page", store.FiniteKeys(10))
	_, err := b.Build()
	if faults, ok := errors.AsType[topology.Faults](err); !ok || len(faults) != 2 {
		t.Errorf("shared, and of a table: %v", err)
	}
}
