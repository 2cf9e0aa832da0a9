//go:build scenarios

package apptest

import (
	"testing"

	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Empty is not null, also in the first record that a worker sends.
func TestEmptyStaysEmpty(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1, "totals": 1}, func(w *World) {
		w.SendN(1, func(int) *kgo.Record {
			return &kgo.Record{Topic: "words", Key: []byte{}, Value: []byte{},
				Headers: []kgo.RecordHeader{{Key: "h", Value: []byte{}}}}
		})
		b := topology.NewUnordered()
		b.Stream(words).To(texts)
		w.version(b, w.Config("copy"))
		if r := w.Read("texts")[0]; r.Key == nil || r.Value == nil || r.Headers[0].Value == nil {
			t.Errorf("key %#v, value %#v, headers %#v", r.Key, r.Value, r.Headers)
		}

		b = topology.NewUnordered()
		b.Stream(words).GroupByKey().Count("counts", store.FiniteKeys(1000))
		w.version(b, w.Config("log"))
		if w.Read("log-counts-changelog")[0].Key == nil {
			t.Error("the changelog has a null key")
		}

		w.Start(countingValues(), w.Config("sum")).Ready()
		w.Settled("sum", "words", "sum-counts-repartition")
		w.Same("downstream of a repartition topic", w.Counts("totals"), map[string]int64{"": 1})
	})
}
