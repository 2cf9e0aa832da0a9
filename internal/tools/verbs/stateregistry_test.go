//go:build scenarios

package verbs_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/serde/jsonschema"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

func TestStateWithRegistrySerdesIsCorrected(t *testing.T) {
	t.Parallel()
	for _, format := range []func(*registry.Registry, ...registry.Option) serde.Serde[string]{
		avro.For[string], jsonschema.For[string],
	} {
		apptest.Run(t, map[string]int32{"in": 3, "out": 1}, func(w *apptest.World) {
			reg, _ := registrytest.New()
			s := format(reg, registry.AutoRegister())
			in := topology.NewTopic("in", s, s)
			r := newStateRig(w, func() *topology.Builder {
				b := topology.NewUnordered()
				b.Stream(in).GroupByKey().Reduce("letters", store.FiniteKeys(10), func(a, b string) string { return a + b }).
					To(tallyTopic("out"))
				return b
			})
			partitions := make(map[string]int32)
			send := func(keys string) {
				for key := range strings.FieldsSeq(keys) {
					record, err := in.Record(key, "+")
					w.OK(err)
					partitions[key] = produce(w, []*kgo.Record{record})[0].Partition
				}
				w.Settled("shop", "in")
			}
			first := r.run("a")
			send("kept set erased new 7 null")
			r.correct(0, "set", "letters", "set", "x", "-o", "json").says(`"written": true`, `"entries": 1`)
			r.correct(0, "erase", "letters", "erased").says("Committed")
			for _, key := range []string{"new", "7", "null"} {
				r.correct(0, "erase", "letters", key).says("Committed")
				r.correct(3, "set", "letters", key, key).says("--partition") // producers hash their own schema id
				r.correct(0, "set", "letters", key, key, "--partition", fmt.Sprint(partitions[key])).says("Committed")
			}
			r.ok("state", "top", "--changelog", "-o", "json").says(`"large": [ { "store": "letters"`, `"key": "kept"`)
			w.OK(first.Stop())
			r.run("b") // restores from the changelog
			send("kept set erased new 7 null")
			got := make(map[string]string)
			for _, record := range w.Read("out") {
				got[string(record.Key)] = string(record.Value)
			}
			want := map[string]string{"kept": "++", "set": "x+", "erased": "+", "new": "new+", "7": "7+", "null": "null+"}
			if !maps.Equal(got, want) {
				t.Errorf("%s: %v, want %v", serde.Name(s), got, want)
			}
		})
	}
}
