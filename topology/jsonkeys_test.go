package topology_test

import (
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

func TestSpellingsOfAJSONWindowMeet(t *testing.T) {
	hour := func(key string) window.Key[string] { return window.Of(key, time.Unix(0, 0), time.Unix(3600, 0)) }
	in := topology.NewTopic("in", window.JSONKeySerde[string](), serde.String())
	out := topology.NewTopic("out", window.JSONKeySerde[string](), serde.Int64())
	b := topology.New()
	b.Stream(in).Repartition("again").GroupByKey().Count("counts", store.FiniteKeys(100)).To(out)
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, top, topologytest.Partitions(7))
	for key := range strings.FieldsSeq("a b c d e f") {
		d.Input(in).Send(hour(key), "x")
		d.Input(in).SendBytes(
			[]byte(`{"start": "1970-01-01T00:00:00Z", "end": "1970-01-01T01:00:00Z", "key": "`+key+`"}`), []byte("x"))
		if got := d.Output(out).Map()[hour(key)]; got != 2 {
			t.Errorf("key %s has the count %d, want 2", key, got)
		}
	}
}

type remakesWindows struct{}

func (remakesWindows) Process(
	ctx *processor.FixedKeyContext[window.Key[string], int64], r processor.FixedKeyRecord[window.Key[string], int64],
) error {
	ctx.Forward(ctx.Record(r.Key(), r.Value, ctx.StreamTime()))
	return nil
}

func TestAProcessorOwnsTheJSONWindowsThatItGets(t *testing.T) {
	in, keys := topology.JSONTopic[string]("in"), window.JSONKeySerde[string]()
	b := topology.New()
	hours := b.Stream(in).Repartition("again").GroupByKey().Windowed(window.Tumbling(time.Hour)).Count("hours")
	topology.WindowKeyed(hours.Stream()).WithKey(keys).
		ProcessValues("remake", func() remakesWindows { return remakesWindows{} }).
		To(topology.NewTopic("out", keys, serde.Int64()))
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, top, topologytest.Partitions(7))
	for key := range strings.FieldsSeq("a b c d e f") {
		d.Input(in).Send(key, "x")
	}
	if got := len(d.Records("out")); got != 6 {
		t.Errorf("%d records, want 6", got)
	}
}

type remakesWords struct{}

func (remakesWords) Process(
	ctx *processor.FixedKeyContext[string, string], r processor.FixedKeyRecord[string, string],
) error {
	ctx.Forward(ctx.Record(r.Key(), r.Value, ctx.StreamTime()))
	return nil
}

func TestAProcessorOwnsItsKeysUnderAnotherSerde(t *testing.T) {
	b := topology.New()
	b.Stream(words).Repartition("again").WithKey(serde.JSON[string]()).
		ProcessValues("remake", func() remakesWords { return remakesWords{} }).To(more)
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, top, topologytest.Partitions(7))
	for key := range strings.FieldsSeq("a b c d e f") {
		d.Input(words).Send(key, "x")
	}
	if got := len(d.Records("more")); got != 6 {
		t.Errorf("%d records, want 6", got)
	}
}
