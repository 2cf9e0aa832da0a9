package callers

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

func byLastByte(key string, n int) int { return int(key[len(key)-1]) % n }

func TestSendPartitionsAsTheTopologySays(t *testing.T) {
	asBytes := topology.NewTopic("in", serde.String(), serde.Bytes())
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
		"global key":     {global, long, `"x"`, "shorter key", false},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, topics{"in": 1, "other": 1}, c.declare, func(w *world) {
				if c.skips {
					w.tune = func(c *kolk.Config) { c.OnDecodeError, c.OnProcessError = topology.Skip, topology.Skip }
				}
				a := w.start()
				_, err := a.App.Send(w.T.Context(), in, c.key, c.value)
				if c.refusal == "" {
					w.OK(err)
				} else if !says(err, c.refusal) || len(w.Read("in")) > 0 {
					w.T.Fatalf("got %v, want %q before the write", err, c.refusal)
				}
				w.expect(a, w.send(a, in, "next", `"JSON"`), "next", "JSON")
			})
		})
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
