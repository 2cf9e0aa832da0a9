//go:build scenarios

package onelog

import (
	"fmt"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
	"github.com/twmb/franz-go/pkg/kadm"
)

func countByMinute(b *topology.Builder) {
	finals(rekeyed(b).GroupByKey().Windowed(window.Tumbling(minute)).Count("n"))
}

func TestCatchUpReadsALastPartitionThatHasNoOffset(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		declare := ordered(countByMinute)
		events := []event{
			{ID: keyIn("k", 1, 2), Ref: "tea", At: w.at(-2 * hour)},
			{ID: keyIn("k", 0, 2), Ref: "tea", At: w.at(-hour)},
		}
		w.send(in, events[1])
		r := w.start(kolk.Config{MaxIdle: minute}, declare) // the record stays in the repartition topic
		w.Wait(2 * second)
		w.OK(r.Stop())
		// As if the task of this partition had not reached its first commit.
		_, err := w.Admin.DeleteOffsets(w.T.Context(), "app", kadm.TopicsSet{"in": {1: {}}})
		w.OK(err)
		w.send(in, events[0])
		w.verb(0, declare, "savepoint catch-up --execute")
		w.start(kolk.Config{}, declare)
		w.Wait(2 * second)
		w.expect(batchFinals(events[:1], minute)...)
	})
}

func TestMaxIdleDoesNotWaitForTheTopicsOfACycle(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		var want []string
		for i := range 20 {
			w.send(rows, event{ID: fmt.Sprint(i), Ref: "0", At: w.at(time.Duration(i)*second - hour)})
			want = append(want, fmt.Sprint(i, "=0"))
		}
		w.start(kolk.Config{MaxIdle: minute}, ordered(func(b *topology.Builder) {
			all := table(b)
			all.JoinForeign("fk", all, func(_ string, e event) (string, bool) { return e.Ref, true }, rowOf).Stored("j")
			numbers(all.Stream())
		}))
		w.Wait(5 * second)
		w.expect(want...)
	})
}
