package topology_test

import (
	"strings"
	"testing"
	"time"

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
	b := topology.NewUnordered()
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
