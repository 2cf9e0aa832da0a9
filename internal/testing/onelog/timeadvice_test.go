//go:build scenarios

package onelog

import (
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

func TestSecondsOfOneProducerGetNoAdviceToWaitLonger(t *testing.T) {
	for name, declare := range map[string]job{"window": countsIn(window.Tumbling(minute)), "join": directlyPriced} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				w.start(kolk.Config{}, strict(declare))
				w.send(rows, event{ID: "tea"})
				w.send(in, event{ID: "tea", Ref: "tea"})
				w.Wait(5 * second)
				w.send(in, event{ID: "tea", Ref: "tea", At: time.UnixMilli(time.Now().Unix())})
				w.Wait(5 * second)
				w.expectAlert("seconds were taken for milliseconds")
				if alerts, _ := w.notices(); strings.Contains(alerts, "NewStrict") {
					w.T.Errorf("the alert advises a longer delay: %s", alerts)
				}
			})
		})
	}
}

func TestFastClockOfAStreamIsNotBlamedOnTheTable(t *testing.T) {
	for name, prices := range map[string]topic{"sorted": rows, "in log order": rows.InLogOrder()} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				w.start(kolk.Config{}, strict(func(b *topology.Builder) {
					numbers(b.Stream(in).LeftJoinAsOf(b.VersionedTable("history", prices, few, hour), withRow))
				}))
				w.send(rows, event{ID: "tea", N: 1})
				w.send(in, event{ID: "tea", At: w.at(55 * second)})
				w.Wait(10 * second)
				w.send(rows, event{ID: "tea", N: 2})
				w.Wait(5 * second)
				if name == "sorted" { // the record waits for its time, and finds the right row
					w.until(minute)
					w.expect("tea=" + number(withRow(event{}, &event{N: 2})))
					w.expectNoNotice()
				} else {
					w.expectAlert("ahead of the clock", "correct the clock")
				}
			})
		})
	}
}

func TestRecordThatIsTooLateForInOrderFiresTheAlert(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.start(kolk.Config{}, strict(func(b *topology.Builder) { numbers(b.Stream(in).InOrder("sorted", 20*second)) }))
		w.Wait(minute)
		w.send(in, event{ID: "a"}, event{ID: "a", At: time.Now().Add(-15 * second)})
		w.expectNoNotice()
		w.send(in, event{ID: "a", At: time.Now().Add(-40 * second)})
		w.expectAlert("has sent them out of order", "raise the wait")
	})
}
