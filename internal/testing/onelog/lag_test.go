//go:build scenarios

package onelog

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// A sale comes every 5 s, and a refund every 20 s. Refunds are in order, but two minutes behind.
func TestNudgeStaysBehindRareRecordsWithLag(t *testing.T) {
	linked := topology.JSONTopic[event]("other")
	refunds := func(s stream) stream { return s.FilterValues(is("refund")) }
	minutes := func(s stream) { finals(s.GroupByKey().Windowed(window.Tumbling(minute)).Count("counts")) }
	for name, c := range map[string]struct {
		to      topic
		declare job
		after   time.Duration // from the first sale to the first refund
	}{
		"filter before the topic": {in, func(b *topology.Builder) { minutesByRef(refunds(b.Stream(in))) }, 0},
		"filter behind the topic": {in, func(b *topology.Builder) {
			minutes(refunds(b.Stream(in).Repartition("all")))
		}, 6 * second}, // here the lag shows only once a survey has given a watermark
		"another producer": {linked, func(b *topology.Builder) {
			refunds(b.Stream(in)).To(linked)
			minutes(b.Stream(linked))
		}, 0},
	} {
		for _, partitions := range []int32{1, 3} {
			t.Run(fmt.Sprint(name, ", ", partitions), func(t *testing.T) {
				inWorld(t, partitions, func(w *world) {
					w.start(kolk.Config{}, c.declare)
					w.send(in, event{ID: "shop", Kind: "sale"})
					w.Wait(c.after)
					var all []event
					for i := range 20 {
						w.send(in, event{ID: "shop", Kind: "sale"})
						if i%4 == 0 {
							e := event{ID: "shop", Ref: "shop", Kind: "refund", At: time.Now().Add(-2 * minute)}
							r := record(c.to, e)
							r.Timestamp, all = e.At, append(all, e)
							w.produce(r)
						}
						w.Wait(5 * second)
						if i == 4 {
							w.OK(w.last.Stop())
							w.start(kolk.Config{}, c.declare)
						}
					}
					w.Wait(minute) // the last window closes without a further record
					w.expect(batchFinals(all, minute)...)
				})
			})
		}
	}
}

// The refund is two minutes behind. Its window closes after 130 s, and no instance runs that long.
func TestRestartDoesNotRenewTheWaitForAnotherProducer(t *testing.T) {
	linked := topology.JSONTopic[event]("other")
	declare := func(b *topology.Builder) {
		b.Stream(in).FilterValues(is("refund")).To(linked)
		finals(b.Stream(linked).GroupByKey().Windowed(window.Tumbling(2 * minute)).Count("counts"))
	}
	inWorld(t, 1, func(w *world) {
		sellFor := func(d time.Duration) {
			for range d / (5 * second) {
				w.send(in, event{ID: "shop", Kind: "sale"})
				w.Wait(5 * second)
			}
		}
		w.start(kolk.Config{}, declare)
		e := event{ID: "shop", Ref: "shop", At: w.at(-2 * minute)}
		r := record(linked, e)
		r.Timestamp = e.At
		w.produce(r)
		sellFor(90 * second)
		w.expect()
		w.expectDelayNotice("overdue", "behind the input")
		w.OK(w.last.Stop())
		w.start(kolk.Config{}, declare)
		sellFor(minute)
		w.expect(batchFinals([]event{e}, 2*minute)...)
	})
}

func TestFirstRecordThatANudgeMakesLateHasANotice(t *testing.T) {
	for closedBy, want := range map[string]bool{"sale": true, "refund": false} {
		inWorld(t, 1, func(w *world) {
			r := w.start(kolk.Config{}, func(b *topology.Builder) { minutesByRef(b.Stream(in).FilterValues(is("refund"))) })
			refund := event{ID: "shop", Ref: "shop", Kind: "refund", At: w.at(-hour)}
			w.send(in, refund, event{ID: "shop", Ref: "shop", Kind: closedBy})
			w.Wait(15 * second)
			w.send(in, refund)
			w.Wait(5 * second)
			notices := r.App.Health().Notices
			if strings.Contains(fmt.Sprint(notices), "nudged past it") != want || (len(notices) > 0) != want {
				w.T.Errorf("closed by a %s: %s; %s", closedBy, notices, signs(r))
			}
		})
	}
}
