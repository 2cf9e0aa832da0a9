package onelog

import (
	"fmt"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

func countByMinute(b *topology.Builder) {
	finals(rekeyed(b).GroupByKey().Windowed(window.Tumbling(minute)).Count("n"))
}

// Only a record of another task closes the window of the late one.
func TestPauseAtOffsetsKeepsTheGraceStrictBeforeThem(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		declare := ordered(countByMinute)
		id, tea, late := keyIn("k", 0, 2), keyIn("tea", 0, 2), keyIn("late", 1, 2)
		events := []event{
			{ID: id, Ref: tea, At: w.at(-hour)},
			{ID: id, Ref: late, At: w.at(-2 * hour)},
			{ID: id, Ref: tea, At: w.at(-minute)},
		}
		w.start(kolk.Config{}, declare)
		time.AfterFunc(15*second, func() { w.send(in, events...) })
		w.verb(0, declare, "pause --at in/0@2,in/1@0 --wait 1m --execute")
		w.verb(0, declare, "resume --execute")
		w.Wait(20 * second)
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
