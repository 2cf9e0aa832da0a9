//go:build scenarios

package apptest

import (
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// Guards against a start that is refused for no reason: the totals had state from one input while
// nothing had come yet from the other, which feeds them through a repartition topic, so that it had
// no offsets. An instance that was killed at the first start of an application could not start
// again.
func TestStateBeforeTheOtherInputIsRead(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "others": 2, "totals": 1}, func(w *World) {
		both := func() *topology.Builder {
			b := topology.NewUnordered()
			others := b.Stream(topology.NewTopic("others", serde.String(), serde.String())).
				SelectKey(func(_, v string) string { return v }).Repartition("by-value")
			b.Stream(words).Merge(others).GroupByKey().Count("counts", store.FiniteKeys(100)).To(totals)
			return b
		}
		c := w.Config("app")
		w.version(both(), c, "a=x", "b=x", "c=x")
		r := w.Start(both(), c).Ready()
		w.Send("others", "x=a")
		w.Settled("app", "words", "others", "app-by-value-repartition")
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		r = w.Start(both(), c).Ready()
		if got := w.Counts("totals"); len(got) != 3 || got["a"] != 2 || got["b"] != 1 || got["c"] != 1 {
			t.Errorf("counts %v", got)
		}
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		if n := len(w.values("totals")); n != 4 {
			t.Errorf("%d results of 4 records", n)
		}
	})
}

// Every task commits an offset for each of its inputs before it writes state. So state without an
// offset means that somebody deleted the offset.
func TestDeletedOffsetsOfOnePartitionAreRefused(t *testing.T) {
	t.Parallel()
	for _, guarantee := range []kolk.Guarantee{kolk.AtLeastOnce, kolk.ExactlyOnce} {
		t.Run(fmt.Sprint(guarantee), func(t *testing.T) {
			Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *World) {
				c := w.Config("app")
				c.Guarantee = guarantee
				w.version(counting(), c, "a=x", "b=x", "c=x", "d=x")
				var one kadm.TopicsSet
				one.Add("words", 0)
				if _, err := w.Admin.DeleteOffsets(w.T.Context(), "app", one); err != nil {
					t.Fatal(err)
				}
				if err := w.Start(counting(), c).Failed(); !errors.Is(err, kolk.ErrMovedOffsets) {
					t.Errorf("got %v", err)
				}
			})
		})
	}
}
