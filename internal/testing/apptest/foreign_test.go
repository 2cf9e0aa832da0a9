//go:build scenarios

package apptest

import (
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// A foreign-key join through a broker, with inputs and internal topics of different sizes: the
// count of its rows equals the batch, also after a restart without disk.
func TestForeignJoin(t *testing.T) {
	t.Parallel()
	build := func() *topology.Builder {
		b := topology.NewUnordered()
		customers := b.Table("customers", topology.NewTopic("customers", serde.String(), serde.String()), few)
		b.Table("orders", words, few).JoinForeign("fk", customers, func(_, v string) (string, bool) { return v, v != "" },
			func(_, country string) string { return country }).
			GroupBy(func(k, country string) (string, string) { return country, k }).Count("by-country", few).To(totals)
		return b
	}
	Run(t, map[string]int32{"words": 3, "customers": 2, "totals": 2}, func(w *World) {
		c := w.Config("app")
		c.CommitEvery = 50 * time.Millisecond
		topics := strings.Fields("words customers app-fk-subscription-registration-topic " +
			"app-fk-subscription-response-topic app-by-country-repartition")
		r := w.Start(build(), c).Ready()
		w.Send("customers", "anna=AT", "bert=BE")
		w.Send("words", "1=anna", "2=bert", "3=anna", "4=", "5=nobody")
		w.Settled("app", topics...)
		w.Send("customers", "anna=IT")
		w.Settled("app", topics...)
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		w.Same("counts", w.Counts("totals"), map[string]int64{"AT": 0, "BE": 1, "IT": 2})
		c.StateDir = t.TempDir()
		r = w.Start(build(), c).Ready()
		w.Send("customers", "bert=IT", "nobody=BE")
		w.Settled("app", topics...)
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		w.Same("counts after restart", w.Counts("totals"), map[string]int64{"AT": 0, "BE": 1, "IT": 3})
		found, err := w.Admin.ListTopics(t.Context(), topics[2], topics[3])
		if err != nil || len(found[topics[2]].Partitions) != 2 || len(found[topics[3]].Partitions) != 3 {
			t.Errorf("internal topics %v, %v", found, err)
		}
	})
}

var few = store.FiniteKeys(100)
