//go:build scenarios

package callers

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

var asBytes = topology.NewTopic("in", serde.String(), serde.Bytes())

func byLastByte(key string, n int) int { return int(key[len(key)-1]) % n }

func TestSendPartitionsAsTheTopologySays(t *testing.T) {
	for _, declared := range []input{in.PartitionedAs(topology.Librdkafka), in.PartitionedByKey(byLastByte)} {
		declare := func(b *topology.Builder) table {
			return b.Stream(declared).GroupByKey().Reduce("rows", many, both).Store()
		}
		inWorld(t, topics{"in": 4}, declare, func(w *world) {
			a := w.start()
			top, err := w.builder().Build()
			w.OK(err)
			d := topologytest.New(w.T, top, topologytest.Partitions(4))
			for i := range 8 {
				key := fmt.Sprint("k", i)
				w.send(a, declared, key, "1")
				w.send(a, in.PartitionedAs(topology.Sarama), key, "2")
				token, err := a.App.Send(w.T.Context(), asBytes, key, []byte("3"))
				w.OK(err)
				w.expect(a, token, key, "1+2+3")

				token, err = d.Send(w.T.Context(), in, key, "1")
				w.OK(err)
				if got, _, err := d.Store(w.rows).Get(store.After(w.T.Context(), token), key); got != "1" {
					t.Errorf("in the driver, %s is %q, %v", key, got, err)
				}
			}
		})
	}
}

func TestSendToAGlobalTableLasts(t *testing.T) {
	for name, producer := range map[string]input{
		"known": in.PartitionedAs(topology.Librdkafka), "unknown": in.PartitionedByKey(byLastByte),
	} {
		inWorld(t, topics{"in": 4, "other": 1}, oneGlobalTable, func(w *world) {
			a := w.start()
			for i := range 20 {
				w.send(a, producer, fmt.Sprint("k", i), "old")
			}
			w.Wait(time.Second)
			for i := range 20 {
				w.send(a, in, fmt.Sprint("k", i), "new")
			}
			b := w.start()
			for i := range 20 {
				w.expect(b, "", fmt.Sprint("k", i), "new")
			}
			for _, r := range w.Read("in") {
				if name == "known" && r.Partition != graph.Librdkafka.Partition(r.Key, 4) {
					t.Errorf("%s is in two partitions, so compaction keeps its old row", r.Key)
				}
			}
		})
	}
}

func TestSendStopsSamplingOnceItKnowsThePartitioner(t *testing.T) {
	inWorld(t, topics{"in": 4}, oneGlobalTable, func(w *world) {
		a := w.start()
		for i := range 6 {
			w.send(a, in, fmt.Sprint("k", i), "v")
			w.Wait(11 * time.Second)
		}
		w.Slow(kmsg.ListOffsets, 3*time.Second)
		ctx, cancel := context.WithTimeout(w.T.Context(), time.Second)
		defer cancel()
		_, err := a.App.Send(ctx, in, "k", "v")
		w.OK(err)
	})
}

func TestSendRefusesOnlyWhatWouldStopTheApplication(t *testing.T) {
	texts, long := topology.JSONTopic[string]("in"), strings.Repeat("k", 70_000)
	plain := func(b *topology.Builder) table { return b.Stream(texts).Repartition("r").ToTable("rows", many).Store() }
	expiring := func(b *topology.Builder) table { return b.Table("rows", texts, store.TTL(time.Hour)).Store() }
	filtered := func(b *topology.Builder) table {
		return b.Stream(texts).Filter(func(k, _ string) bool { return len(k) < 9 }).ToTable("rows", many).Store()
	}
	global := func(b *topology.Builder) table {
		b.Table("other", topic("other"), many)
		return b.GlobalTable("rows", texts, many).Store()
	}
	aggregated := func(b *topology.Builder) table {
		groups := b.Stream(texts).GroupByKey()
		groups.Count("counts", many)
		groups.Windowed(window.Tumbling(time.Hour)).Count("hourly")
		return groups.Reduce("rows", many, both).Store()
	}
	deduplicated := func(b *topology.Builder) table {
		return b.Stream(texts).Deduplicate("seen", time.Hour, func(_, v string) string { return v }).
			Filter(func(k, _ string) bool { return len(k) < 9 }).ToTable("rows", many).Store()
	}
	joined := func(b *topology.Builder) table {
		b.Stream(texts).Join("pairs", b.Stream(topic("other")), window.Within(time.Hour), both).To(topic("out"))
		return filtered(b)
	}
	validated := func(b *topology.Builder) table {
		return b.Stream(texts).TryMapValues(func(v string) (string, error) {
			if v == "x" {
				return "", errors.New("invalid")
			}
			return v, nil
		}, topology.OnError(topology.Skip)).ToTable("rows", many).Store()
	}
	matching := func(b *topology.Builder) table { return b.StreamMatching(texts, "i.", 1).ToTable("rows", many).Store() }
	for name, c := range map[string]struct {
		declare             func(*topology.Builder) table
		key, value, refusal string
		skips               bool
	}{
		"value":          {plain, "k", "no JSON", "cannot read", false},
		"skipped value":  {plain, "k", "no JSON", "", true},
		"global value":   {global, "k", "no JSON", "cannot read", false},
		"matching value": {matching, "k", "no JSON", "cannot read", false},
		"key":            {plain, long, `"x"`, "shorter key", false},
		"longest key":    {plain, long[:64_000], `"x"`, "", false},
		"key with a TTL": {expiring, long[:64_000], `"x"`, "shorter key", false},
		"key under Skip": {plain, long, `"x"`, "shorter key", true},
		"aggregated key": {aggregated, long, `"x"`, "shorter key", false},
		"skipped key":    {aggregated, long, `"x"`, "", true},
		"filtered key":   {filtered, long, `"x"`, "", false},
		"key beside id":  {deduplicated, long, `"x"`, "", false},
		"joined key":     {joined, long, `"x"`, "shorter key", false},
		"skipped join":   {joined, long, `"x"`, "", true},
		"invalid record": {validated, long, `"x"`, "", false},
		"global key":     {global, long, `"x"`, "shorter key", false},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, topics{"in": 1, "other": 1, "out": 1}, c.declare, func(w *world) {
				if c.skips {
					w.tune = func(c *kolk.Config) { c.OnDecodeError, c.OnProcessError = topology.Skip, topology.Skip }
				}
				a := w.start()
				_, err := a.App.Send(w.T.Context(), asBytes, c.key, []byte(c.value))
				if c.refusal == "" {
					w.OK(err)
				} else if !says(err, c.refusal) || len(w.Read("in")) > 0 {
					w.T.Fatalf("got %v, want %q before the write", err, c.refusal)
				}
				w.expect(a, w.send(a, texts, "next", "JSON"), "next", "JSON")
				if c.refusal != "" { // from another producer, the record does stop the application
					w.Send("in", c.key+"="+c.value)
					if a.Failed() == nil {
						w.T.Error("Run has ended without an error")
					}
				}
			})
		})
	}
}

// sendWith sends a record with the serdes of a caller to a topology with its own, and returns what
// that has read.
func sendWith[K, K2 comparable, V, V2 any](
	t *testing.T, caller topology.Topic[K, V], k K, v V, own topology.Topic[K2, V2],
) string {
	b, read := topology.NewUnordered(), ""
	b.Stream(own).Peek(func(k K2, v V2) { read = fmt.Sprint(k, "=", v) })
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, top)
	if _, err := d.Send(t.Context(), caller, k, v); says(err, "writes other bytes") {
		return "refused"
	} else if err != nil {
		t.Fatal(err)
	}
	d.CatchUp()
	return read
}

func with[K comparable, V any](key serde.Serde[K], value serde.Serde[V]) topology.Topic[K, V] {
	return topology.NewTopic("in", key, value)
}

func TestSendRefusesASerdeThatWritesOtherBytes(t *testing.T) {
	type (
		ab   struct{ A, B int }
		same struct{ A, B int }
		ba   struct{ B, A int }
		id   string
	)
	text, quoted := serde.String(), serde.JSON[string]()
	wrapped := func(s serde.Serde[string]) serde.Serde[string] { return &registered{Serde: s} }
	byAB := with(serde.JSON[ab](), text)
	for name, c := range map[string]struct{ got, want string }{
		"quoted value":    {sendWith(t, with(text, quoted), "k", "v", in), "refused"},
		"quoted key":      {sendWith(t, with(quoted, text), "k", "v", in), "refused"},
		"quoted id":       {sendWith(t, with(serde.JSON[id](), text), "k", "v", in), "refused"},
		"quoted optional": {sendWith(t, with(text, serde.Optional(quoted)), "k", new("v"), in), "refused"},
		"binary key":      {sendWith(t, with(serde.Int64(), text), 7, "v", in), "refused"},
		"other number":    {sendWith(t, with(text, serde.Float64()), "k", 1, with(text, serde.Int64())), "refused"},
		"order of a key":  {sendWith(t, with(serde.JSON[ba](), text), ba{2, 1}, "v", byAB), "refused"},
		"other own serde": {sendWith(t, with(text, wrapped(quoted)), "k", "v", in), "refused"},

		"equal own serde":  {sendWith(t, with(wrapped(text), wrapped(text)), "k", "v", in), "k=v"},
		"optional":         {sendWith(t, with(text, serde.Optional(text)), "k", new("v"), in), "k=v"},
		"other key type":   {sendWith(t, with(serde.JSON[same](), text), same{1, 2}, "v", byAB), "{1 2}=v"},
		"other value type": {sendWith(t, with(text, serde.JSON[ba]()), "k", ba{2, 1}, with(text, serde.JSON[ab]())), "k={1 2}"},
		"text of a key":    {sendWith(t, in, `{"A": 1, "B": 2}`, "v", byAB), "{1 2}=v"},
		"read as text":     {sendWith(t, with(text, serde.JSON[ab]()), "k", ab{1, 2}, in), `k={"A":1,"B":2}`},
		"bytes":            {sendWith(t, asBytes, "k", []byte(`"v"`), with(text, quoted)), "k=v"},
	} {
		if c.got != c.want {
			t.Errorf("%s: %s, want %s", name, c.got, c.want)
		}
	}
}

func TestFailedSendIsNotWrittenAfterAMinute(t *testing.T) {
	inWorld(t, topics{"in": 1}, oneTable, func(w *world) {
		owner, other := w.pair()
		w.send(other, in, "k", "first")
		other.Cable.Unplug()
		for range 2 {
			_, err := other.App.Send(w.T.Context(), in, "k", "failed")
			if !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, kolk.ErrClosed) {
				t.Errorf("without a network: %v", err)
			}
		}
		w.Wait(time.Minute)
		w.send(owner, in, "k", "last")
		other.Cable.Plug()
		w.Wait(30 * time.Second)
		w.expect(owner, w.send(other, in, "other", "v"), "k", "last")
	})
}

// registered is a serde with a registry that can stop responding to readers.
type registered struct {
	serde.Serde[string]
	isDown     atomic.Bool
	unanswered atomic.Int32
}

func (s *registered) Bind(ctx context.Context, at serde.Target) (serde.Serde[string], error) {
	if at.Use != serde.Reads || !s.isDown.Load() {
		return s.Serde, nil
	}
	s.unanswered.Add(1)
	select {
	case <-ctx.Done():
	case <-time.After(time.Minute):
	}
	return nil, &serde.Outage{Err: errors.New("no response")}
}

func TestSendWorksWhileTheReadersRegistryIsDown(t *testing.T) {
	values := &registered{Serde: serde.JSON[string]()}
	declare := func(b *topology.Builder) table {
		return b.Table("rows", topology.NewTopic[string, string]("in", serde.String(), values), many).Store()
	}
	inWorld(t, topics{"in": 1}, declare, func(w *world) {
		a := w.start()
		values.isDown.Store(true)
		for range 3 {
			token, err := a.App.Send(w.T.Context(), asBytes, "k", []byte(`"v"`))
			w.OK(err)
			w.expect(a, token, "k", "v")
		}
		if n := values.unanswered.Load(); n != 1 {
			w.T.Errorf("%d calls have waited for the registry, want 1", n)
		}
		values.isDown.Store(false)
		w.Wait(time.Minute)
		_, err := a.App.Send(w.T.Context(), asBytes, "k", []byte("no JSON"))
		if !says(err, "cannot read") {
			w.T.Errorf("after the outage: %v", err)
		}
	})
}

func TestSendOfAUUIDToATopicOfStrings(t *testing.T) {
	inWorld(t, topics{"in": 4}, oneTable, func(w *world) {
		a := w.start()
		token, err := a.App.Send(w.T.Context(), topology.NewTopic("in", serde.UUID(), serde.String()), [16]byte{15: 7}, "v")
		w.OK(err)
		w.expect(a, token, "00000000-0000-0000-0000-000000000007", "v")
	})
}
