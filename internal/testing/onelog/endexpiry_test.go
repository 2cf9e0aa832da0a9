//go:build scenarios

package onelog

import (
	"slices"
	"testing"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/tools/batch"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

// calmRows returns a table with a TTL, and its rows after a wait that passes a look for expired ones.
func calmRows(b *topology.Builder) (table, calm topology.Table[string, event]) {
	table = b.Table("rows", rows, store.TTL(40*minute))
	return table, table.Suppress("calm", topology.UntilTimeLimit(10*minute))
}

func kindIfFound(e, _ event) string { return e.Kind }

// pairsWithOwnRows looks a table up for its own suppressed rows.
func pairsWithOwnRows(b *topology.Builder) {
	table, calm := calmRows(b)
	calm.To(other)
	b.Table("calmed", other, few).JoinForeign("pairs", table,
		func(key string, _ event) (string, bool) { return key, true },
		func(e, _ event) string { return text(e.N) }).To(out)
}

// The topic "other" has no watermark, so it ends only after the operators before it are empty. A
// clock of the task that reads it waits for that, and keeps results of an earlier round back.
func TestEndReleasesResultsThatWaitForATopicWhichEndsLater(t *testing.T) {
	for name, c := range map[string]struct {
		declare job
		want    []string
	}{
		"a TTL and its reader": {func(b *topology.Builder) {
			table, calm := calmRows(b)
			calm.MapValues(number).To(out)
			b.Stream(in).InOrder("sorted", minute).To(other)
			b.Stream(other).JoinTable(table, kindIfFound).To(out)
		}, []string{"a=order", "a=1"}},
		"a reader two rounds later, beside a window": {func(b *topology.Builder) {
			table, calm := calmRows(b)
			calm.MapValues(number).To(out)
			b.Stream(in).InOrder("sorted", minute).InOrder("again", 20*minute).To(other)
			s := b.Stream(other)
			s.JoinTable(table, kindIfFound).To(out)
			kinds(s.GroupByKey().Windowed(window.Tumbling(minute)).Count("counts").Final().ByKey(endOrderOf))
		}, []string{"a=1", "a=order", "a=order"}},
		"a TTL that its own rows read": {func(b *topology.Builder) {
			pairsWithOwnRows(b)
			b.Stream(in).Filter(func(string, event) bool { return false }).MapValues(number).To(out)
		}, []string{"a=1"}},
		"a timer in the task of the topic": {func(b *topology.Builder) {
			b.Stream(rows).InOrder("sorted", minute).To(other)
			b.Stream(other).Merge(endTimer{after: hour}.on("later", b.Stream(in))).MapValues(number).To(out)
		}, []string{"a=1", "a=0"}},
	} {
		for order, declare := range map[string]job{"": c.declare, ", ordered": ordered(c.declare)} {
			t.Run(name+order+", in a test", func(t *testing.T) {
				d := topologytest.New(t, build(t, declare))
				d.Input(rows).Send("a", event{N: 1, At: d.At(-day)})
				d.Input(in).Send("a", event{Kind: "order", At: d.At(second - day)})
				d.End()
				var got []string
				for _, r := range d.Output(out).Take() {
					got = append(got, r.Key+"="+r.Value)
				}
				if !slices.Equal(got, c.want) {
					t.Errorf("got %q, want %q", got, c.want)
				}
			})

			t.Run(name+order+", in a job", func(t *testing.T) {
				inWorld(t, 2, func(w *world) {
					w.send(rows, event{ID: "a", N: 1, At: w.at(-day)})
					w.send(in, event{ID: "a", Kind: "order", At: w.at(second - day)})
					w.finishBatch(c.want, w.startBatch(batchProcess{mode: batch.ClosePast}, declare))
				})
			})
		}
	}
}

func TestServiceSendsSuppressedRowsThatLookUpTheirOwnTable(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.start(kolk.Config{}, ordered(pairsWithOwnRows))
		w.send(rows, event{ID: "a", N: 1, At: w.at(-day)})
		w.Wait(second)
		w.send(rows, event{ID: "b", N: 2, At: w.at(20*minute - day)})
		w.Wait(20 * second)
		w.expect("a=1")
	})
}
