//go:build scenarios

package apptest

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Python escapes all that is not ASCII, and Java does not.
func TestGlobalTableHasTheLatestRecordWhateverItsKeyEscapes(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"cities": 2, "words": 1, "texts": 1}, func(w *World) {
		records := []*kgo.Record{
			{Partition: 1, Key: []byte(`"K\u00f6ln"`), Value: []byte("old")},
			{Partition: 1, Key: []byte(`"Zürich"`), Value: []byte("old")},
			{Partition: 1, Key: []byte(`"Bern"`), Value: []byte("old")},
			{Partition: 0, Key: []byte(`"Köln"`), Value: []byte("new")},
			{Partition: 0, Key: []byte(`"Z\u00fcrich"`)},
			{Partition: 1, Key: []byte(`"Bern"`), Value: []byte("new")},
		}
		w.SendN(len(records), func(i int) *kgo.Record {
			records[i].Topic, records[i].Timestamp = "cities", time.Now().Add(time.Duration(i)*time.Millisecond)
			return records[i]
		})
		b := topology.NewUnordered()
		b.Stream(words).To(texts)
		rows := b.GlobalTable("cities", topology.NewTopic("cities", serde.JSON[string](), serde.String()), store.FiniteKeys(9)).Store()
		r := w.Start(b, w.Config("app")).Ready()
		for key, want := range map[string]string{"Köln": "new", "Zürich": "", "Bern": "new"} {
			if got, _, err := r.App.Store(rows).Get(w.T.Context(), key); got != want || err != nil {
				w.T.Errorf("%s is %q, %v; want %q", key, got, err, want)
			}
		}
	})
}
