package topology_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

var (
	jsonIn      = topology.JSONTopic[string]("in")
	jsonWindows = topology.NewTopic("windows", window.JSONKeySerde[string](), serde.String())
)

func TestDefaultJSONKeepsTheStateOfJSON(t *testing.T) {
	lists := func(register func(*topology.Builder)) *topology.Topology {
		return build(t, func(b *topology.Builder) {
			register(b)
			b.Stream(jsonIn).MapValues(strings.Fields).GroupBy(func(string, []string) string { return "all" }).
				Reduce("lists", store.FiniteKeys(1), func(sum, v []string) []string { return append(sum, v...) })
		})
	}
	explicit := lists(func(b *topology.Builder) { b.Default(serde.JSON[[]string]()) })
	d := topologytest.New(t, explicit)
	d.Input(jsonIn).Send("k", "a")
	for _, next := range []*topology.Topology{lists((*topology.Builder).DefaultJSON), explicit} {
		if err := d.Upgrade(next); err != nil || next.Fingerprint() != explicit.Fingerprint() {
			t.Fatalf("another fingerprint, or %v", err)
		}
		d.Input(jsonIn).Send("k", "b")
	}
	if last := d.Changelog("lists")[2]; string(last.Key) != "all" || string(last.Value) != `["a","b","b"]` {
		t.Errorf("stored %q=%q", last.Key, last.Value)
	}
	err := d.Upgrade(lists(func(b *topology.Builder) { b.DefaultJSON(); b.Default(serde.List(serde.String())) }))
	if err == nil || !strings.Contains(err.Error(), "was json and is list") {
		t.Errorf("Default must win over DefaultJSON: %v", err)
	}
}

func TestDefaultJSONLeavesBuiltInSerdes(t *testing.T) {
	d := topologytest.New(t, build(t, func(b *topology.Builder) {
		b.DefaultJSON()
		b.Stream(jsonIn).MapValues(func(string) int64 { return 7 }).GroupByKey().
			Reduce("last", store.FiniteKeys(1), func(_, v int64) int64 { return v })
	}))
	d.Input(jsonIn).Send("k", "a")
	if got := fmt.Sprintf("%x", d.Changelog("last")[0].Value); got != "0000000000000007" {
		t.Errorf("stored %s", got)
	}
}

func TestDefaultJSONRefusesIDsThatWouldBecomeEqual(t *testing.T) {
	type id struct{ Shop, number string }
	b := topology.NewUnordered()
	b.DefaultJSON()
	b.Stream(jsonIn).Deduplicate("seen", time.Hour, func(k, v string) id { return id{k, v} })
	if _, err := b.Build(); err == nil || !strings.Contains(err.Error(), "field number of topology_test.id is not exported") {
		t.Errorf("Build: %v", err)
	}
}

func TestJSONKeysOfSessions(t *testing.T) {
	d := topologytest.New(t, build(t, func(b *topology.Builder) {
		b.Stream(jsonIn).GroupByKey().Sessions(window.Sessions(time.Minute)).
			Reduce("visits", func(a, b string) string { return a + b }).To(jsonWindows)
	}))
	d.Input(jsonIn).SendAt(d.At(0), "k", "a")
	d.Input(jsonIn).SendAt(d.At(time.Second), "k", "b")
	if got := d.Output(jsonWindows).Map(); len(got) != 1 || got[window.Of("k", d.At(0), d.At(time.Second))] != "ab" {
		t.Errorf("sessions: %v", got)
	}
}

func TestJSONKeysOfPythonAreJoined(t *testing.T) {
	out := topology.NewTopic("out", window.JSONKeySerde[string](), serde.String())
	declare := func(b *topology.Builder, followsRemedy bool) {
		both := func(a, b string) string { return a + b }
		hours := topology.WindowKeyed(b.Stream(jsonIn).GroupByKey().Windowed(window.Tumbling(time.Hour)).
			Reduce("hours", both).Stream())
		if followsRemedy {
			hours = hours.WithKey(window.JSONKeySerde[string]()).Repartition("as-json")
		}
		hours.JoinTable(b.Table("rows", jsonWindows.Repartitioned(), store.FiniteKeys(100)), both).To(out)
		b.Stream(jsonWindows.Repartitioned()).To(out)
	}
	b := topology.NewUnordered()
	declare(b, false)
	if _, err := b.Build(); err == nil || !strings.Contains(err.Error(), "in other partitions than those of in,") {
		t.Errorf("Build: %v", err)
	}
	d := topologytest.New(t, build(t, func(b *topology.Builder) { declare(b, true) }), topologytest.Partitions(7))
	for i, key := range strings.Fields("a b c d e f") {
		d.Input(jsonWindows).SendBytes(
			[]byte(`{"start": "1970-01-01 00:00:00+00:00", "end": "1970-01-01T01:00:00Z", "key": "`+key+`"}`), []byte("row"))
		d.Input(jsonIn).SendAt(time.UnixMilli(1), key, "sum+")
		want := `{"key":"` + key + `","start":"1970-01-01T00:00:00.000Z","end":"1970-01-01T01:00:00.000Z"}`
		got := d.Records("out")[2*i:]
		if len(got) != 2 || string(got[0].Key) != want || string(got[1].Key) != want || string(got[1].Value) != "sum+row" {
			t.Fatalf("key %s: %v", key, got)
		}
	}
}

func TestJSONWindowsOfAKeyShareAPartition(t *testing.T) {
	d := topologytest.New(t, build(t, func(b *topology.Builder) {
		b.Stream(jsonIn).GroupByKey().Windowed(window.Tumbling(time.Millisecond)).
			Reduce("last", func(_, v string) string { return v }).To(jsonWindows)
	}), topologytest.Partitions(97))
	for i := range 20 {
		d.Input(jsonIn).SendAt(d.At(time.Duration(i)*125*time.Millisecond), "k", "a")
		if got, want := d.Records("windows")[i].Partition, graph.Partition([]byte(`{"key":"k"`), 97); got != want {
			t.Errorf("window %d is in partition %d, want %d", i, got, want)
		}
	}
}
