//go:build scenarios

package onelog

import (
	"encoding/json"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

func (w *world) orderNotices() []notice.Notice { return w.noticesOf(notice.Order) }

// noticesOf reads notices from the health page, which has their kinds and nodes.
func (w *world) noticesOf(kind notice.Kind) []notice.Notice {
	var health struct{ Notices, Infos []notice.Notice }
	page := httptest.NewRecorder()
	apptest.Local(w.last.App.Handler()).ServeHTTP(page, httptest.NewRequest("GET", "/health", nil))
	w.OK(json.Unmarshal(page.Body.Bytes(), &health))
	all := slices.Concat(health.Notices, health.Infos)
	return slices.DeleteFunc(all, func(n notice.Notice) bool { return n.Kind != kind })
}

func (w *world) expectWithoutOrderNotice(want ...string) {
	w.T.Helper()
	w.Wait(30 * second)
	w.expect(want...)
	if got := w.orderNotices(); len(got) > 0 {
		w.T.Errorf("got the notices %+v", got)
	}
}

func TestRacesHaveANotice(t *testing.T) {
	for _, c := range races {
		if c.problem == "" {
			continue
		}
		t.Run(c.name, func(t *testing.T) {
			// A backlog is right by luck if the tasks upstream happen to open first.
			for range 10 {
				if c.goesWrong(t) {
					return
				}
			}
			t.Error("the results were always right")
		})
	}
}

// goesWrong runs the race without Ordered. It must have its notice if, and only if, it goes wrong.
func (c race) goesWrong(t *testing.T) (isWrong bool) {
	inWorld(t, c.partitions, func(w *world) {
		want := c.play(w, c.declare)
		w.Wait(15 * second)
		isWrong = differences(w.lines(), want) != ""
		if !isWrong {
			w.expectWithoutOrderNotice(want...)
		} else if got := w.orderNotices(); len(got) != 1 || !strings.Contains(got[0].Problem, c.problem) {
			w.T.Errorf("got %+v, want a notice with %q", got, c.problem)
		}
	})
	return isWrong
}

func TestRacesAreRightWithOrdered(t *testing.T) {
	for _, c := range races {
		t.Run(c.name, func(t *testing.T) {
			inWorld(t, c.partitions, func(w *world) { w.expectWithoutOrderNotice(c.play(w, ordered(c.declare))...) })
		})
	}
}

// teaAt is a row of tea, or with another ID an order of it, at some seconds of the day before.
func (w *world) teaAt(id string, seconds time.Duration, n int64) event {
	return event{ID: id, Ref: "tea", N: n, At: w.at(seconds*second - day)}
}

// The second order has some lag, but too little to explain the price of the first.
func TestOrderNoticeNamesNodeKeyTimesAndRemedy(t *testing.T) {
	for _, guarantee := range []kolk.Guarantee{kolk.ExactlyOnce, kolk.AtLeastOnce} {
		inWorld(t, 2, func(w *world) {
			w.send(rows, w.teaAt("tea", 10, 1), w.teaAt("tea", 30, 2))
			w.start(kolk.Config{Guarantee: guarantee}, pricing(repartitionedByRef))
			w.Wait(second)
			w.send(in, w.teaAt("o", 20, 0), w.teaAt("o", 18, 0))
			w.Wait(15 * second)
			want := "a record of " + w.at(20*second-day).Format(time.RFC3339) + ` has read the row of key "tea" ` +
				"only after its change of " + w.at(30*second-day).Format(time.RFC3339)
			got := w.orderNotices()
			if len(got) != 1 || got[0].Node != "price" || got[0].Problem != want ||
				!strings.Contains(got[0].Remedy, "b.Ordered()") {
				w.T.Errorf("got %+v, want %s", got, want)
			}
		})
	}
}

// In each case, an order of 20 s reads the table after its change of 30 s.
func TestJoinWithTheRowsOfTheLogHasNoOrderNotice(t *testing.T) {
	type prices = map[time.Duration]int64
	plain := pricing(repartitionedByRef)
	for name, c := range map[string]struct {
		declare job
		prices  prices
		orders  []time.Duration
	}{
		"first load":           {plain, prices{30: 2}, []time.Duration{20}},
		"lag in the partition": {plain, prices{10: 1, 30: 2}, []time.Duration{40, 20}},
		"LoadFirst": {func(b *topology.Builder) {
			repartitionedByRef(b.Stream(in)).JoinTable(b.Table("rows", rows.LoadFirst(), few), pricedAt).To(out)
		}, prices{10: 1, 30: 2}, []time.Duration{20}},
		"equal mapped row": {func(b *topology.Builder) {
			lastDigits := b.Table("rows", rows, few).MapValues(func(e event) event { return event{N: e.N % 10} })
			repartitionedByRef(b.Stream(in)).JoinTable(lastDigits, pricedAt).To(out)
		}, prices{10: 12, 30: 22}, []time.Duration{20}},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 2, func(w *world) {
				for _, at := range []time.Duration{10, 30} {
					if n, ok := c.prices[at]; ok {
						w.send(rows, w.teaAt("tea", at, n))
					}
				}
				w.start(kolk.Config{}, c.declare)
				w.Wait(second)
				for _, at := range c.orders {
					w.send(in, w.teaAt("o", at, 0))
				}
				w.expectWithoutOrderNotice(slices.Repeat([]string{"tea=0 at 2"}, len(c.orders))...)
			})
		})
	}
}

// The new owner of the source has no record with lag of its own.
func TestLagOutlivesARestart(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		for i, seconds := range []time.Duration{40, 20, 50} {
			w.send(in, w.teaAt("o", seconds, 0))
			r := w.start(kolk.Config{}, pricing(repartitionedByRef))
			w.Wait(second)
			w.OK(r.Stop())
			offsets, err := w.Admin.FetchOffsets(w.T.Context(), "app")
			w.OK(err)
			m, err := meta.DecodeMeta(exactlyonce.SplitMetadata(offsets["in"][0].Metadata))
			w.OK(err)
			if got, want := progress.LagOf(&m).Most, []int64{0, 20_000, 20_000}[i]; got != want {
				w.T.Errorf("after the order of %d s, the lag is %d, want %d", seconds, got, want)
			}
		}
	})
}

// Each source partition has gaps of 12 s, which the other one fills.
func TestDisorderWithoutAGapHasNoOrderNotice(t *testing.T) {
	for name, c := range map[string]struct {
		declare job
		want    []string
	}{"TTL": {failedLogins, []string{"tea=1", "tea=2", "tea=3", "tea=4"}}, "timer": {timingOut, nil}} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 2, func(w *world) {
				for i := range 4 {
					e := w.teaAt(keyIn("o", i%2, 2), time.Duration(6*i), 0)
					e.Kind = "order"
					w.send(in, e)
				}
				w.start(kolk.Config{}, c.declare)
				w.expectWithoutOrderNotice(c.want...)
			})
		})
	}
}

// The order waits for a row that never comes, and so keeps the clock of the prices back. With
// Ordered too, the second price replaces the first without a delete, although its TTL is over.
func TestTTLThatAWaitingRecordHoldsBackHasNoOrderNotice(t *testing.T) {
	declare := func(b *topology.Builder) {
		prices := b.Table("rows", rows.Repartitioned(), store.TTL(10*second))
		keep := func(order event, _ *event) event { return order }
		waited := b.Stream(in).LeftJoinTableWithin("waiting", b.Table("other", other, few), minute, keep)
		repartitionedByRef(waited).LeftJoinTable(prices, keep)
		prices.MapValues(number).To(out)
	}
	for name, declare := range map[string]job{"without Ordered": declare, "with Ordered": ordered(declare)} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 2, func(w *world) {
				w.send(in, w.teaAt("o", 0, 0))
				w.send(rows, w.teaAt("tea", 10, 1), w.teaAt("tea", 30, 2))
				w.start(kolk.Config{}, declare)
				w.expectWithoutOrderNotice("tea=1", "tea=2")
				if got := len(w.Read("out")); got != 2 {
					w.T.Errorf("got %d records, want the two prices and no delete", got)
				}
			})
		})
	}
}

func TestImportIntoARunningApplicationHasANotice(t *testing.T) {
	for behind, want := range map[time.Duration]string{10 * second: "after their turn", time.Hour: "up to 1h0m0s behind"} {
		inWorld(t, 1, func(w *world) {
			w.start(kolk.Config{}, ordered(pricedOrders))
			now := time.Now()
			w.send(rows, event{ID: "tea", N: 7, At: now})
			w.Wait(3 * second)
			w.send(in, event{ID: "old", Ref: "tea", At: now.Add(-behind)})
			w.Wait(3 * second)
			w.expect("tea=old at 7")
			got := w.noticesOf(notice.OutOfOrder)
			if len(got) != 1 || !strings.Contains(got[0].Problem, want) || got[0].MeansWrongResults() != (behind > minute) {
				w.T.Errorf("%v behind: got %v, want a notice with %q", behind, got, want)
			}
		})
	}
}
