//go:build scenarios

package onelog

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/topology"
)

func pricedInLogOrder(b *topology.Builder) {
	b.Stream(in.InLogOrder()).JoinTable(b.Table("rows", rows.InLogOrder(), few), func(o, p event) string {
		return fmt.Sprint(o.Kind, " at ", p.N)
	}).To(out)
}

func TestRowsThatAreSentAgainHoldNoStreamBack(t *testing.T) {
	for name, c := range map[string]struct {
		declare job
		ages    int // how many dates the rows have
	}{
		"many dates":           {strict(pricedInLogOrder), 20},
		"one date":             {strict(pricedInLogOrder), 1},
		"sorted":               {strict(directlyPriced), 20},
		"sorted, one date":     {strict(directlyPriced), 1},
		"repartitioned orders": {strict(pricedOrders), 20},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				var all []lagged
				var want []string
				w.send(rows, event{ID: "tea", N: 1, At: w.at(-hour)})
				for i := range 100 { // five a second
					age := hour + time.Duration(i%c.ages)*day
					row := event{ID: fmt.Sprint("row", i), At: w.at(-age)}
					all = append(all, lagged{rows, row, age + 5*second + time.Duration(i)*200*ms})
				}
				for at := 6 * second; at < 16*second; at += second {
					all = append(all, lagged{in, event{ID: "tea", Ref: "tea", Kind: "tea", At: w.at(at)}, 0})
					want = append(want, "tea=tea at 1")
				}
				w.start(kolk.Config{}, c.declare)
				go w.sendLagged(all...)
				w.until(19 * second)
				w.expect(want...)
				w.until(26 * second)
			})
		})
	}
}

func TestStatusNamesTheProducerThatProlongsAWait(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		all := []lagged{{in, event{ID: "tea", Kind: "order", At: w.at(5 * second)}, 0}}
		for at := second; at < 15*second; at += 500 * ms {
			all = append(all, w.price(at-minute, minute))
		}
		w.start(kolk.Config{}, strict(pricedInLogOrder))
		go w.sendLagged(all...)
		for _, at := range []time.Duration{10 * second, 12 * second, 14 * second} {
			w.until(at)
			if got := w.last.App.Health().Tasks[0].Waiting; !strings.Contains(got, "longer than the delay for rows/0") {
				t.Errorf("after %v, the task waits for %q", at, got)
			}
		}
		w.until(20 * second)
		w.expect("tea=order at -45")
	})
}
