//go:build scenarios

package onelog

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// sendPast sends a log so that it begins an hour ago.
func (w *world) sendPast(log []logged) {
	for _, x := range log {
		x.At = w.at(x.At.Sub(log[0].At) - hour)
		w.send(x.to, x.event)
	}
}

func TestReconcileFindsOrderedApplicationsEqual(t *testing.T) {
	for name, declare := range shapes {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(tier.Pick(1, 3)) {
				inWorld(t, 3, func(w *world) {
					w.sendPast(oneLog(seed, []string{"ties", "lag", "sorted"}[seed]))
					w.start(kolk.Config{Workers: 2}, ordered(declare))
					w.Wait(time.Duration(2+10*seed) * second)
					w.verb(0, ordered(declare), "reconcile")
				})
			}
		})
	}
}

func TestReconcileFindsFlawsThatOnlyOrderShows(t *testing.T) {
	for name, declare := range map[string]func(b *topology.Builder, d time.Duration){
		"join": func(b *topology.Builder, d time.Duration) {
			numbers(rekeyed(b).JoinTable(table(b), func(e, row event) event { return event{N: e.N + row.N%int64(d/second)} }))
		},
		"ttl": func(b *topology.Builder, d time.Duration) {
			b.Stream(in).GroupBy(byRef).Reduce("r", store.TTL(20*second), func(a, b event) event {
				return mix(mix(a, b), event{N: int64(d)})
			})
		},
		"timers": func(b *topology.Builder, d time.Duration) {
			moments(unpaidByTimer(rekeyed(b), d, processor.StreamTime))
		},
	} {
		with := func(d time.Duration) job { return ordered(func(b *topology.Builder) { declare(b, d) }) }
		t.Run(name, func(t *testing.T) {
			inWorld(t, 3, func(w *world) {
				w.sendPast(oneLog(1, "sorted"))
				w.start(kolk.Config{}, with(9*second))
				w.Wait(2 * second)
				w.verb(verbs.Negative, with(10*second), "reconcile")
			})
		})
	}
}

func mixedPrices(b *topology.Builder) {
	pricedOrders(b)
	b.Stream(in).GroupBy(byRef).Reduce("mixed", few, func(a, b event) event { return mix(a, event{N: b.At.UnixMilli()}) })
}

func TestReconcileAndExplainStartWhereRecordsWait(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		declare := ordered(mixedPrices)
		w.trade(nil, 80, 50*ms)
		w.stopInBacklog(mixedPrices)
		dir := w.saveTo(declare)
		w.verb(0, declare, "reconcile")
		w.start(kolk.Config{}, declare)
		w.Wait(3 * second)
		w.verb(0, declare, "reconcile --start", dir)
		w.verb(0, declare, "explain mixed tea --start", dir)
		w.verb(0, declare, "explain mixed tea")
	})
}

// The committed offsets are no prefix of the log.
func TestReconcileInABacklog(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		w.trade(nil, 80, 50*ms)
		w.start(kolk.Config{Workers: 4}, unevenly(pricedOrders))
		w.Until(minute, func() bool { return len(w.lines()) > 3 })
		w.verb(0, ordered(pricedOrders), "reconcile --topic out")
	})
}

// The source has committed all orders, while the committed clock of the timers is far behind.
func TestReconcileFiresTimersBetweenRecordsInFlight(t *testing.T) {
	taking := func(d time.Duration) job {
		return ordered(func(b *topology.Builder) {
			orders := rekeyed(b).Peek(func(string, event) { <-time.After(d) })
			moments(unpaidByTimer(orders, 10*second, processor.StreamTime))
		})
	}
	inWorld(t, 2, func(w *world) {
		for i := range time.Duration(10) {
			w.send(in, event{ID: "order", Kind: "order", Ref: "tea", At: w.at(i*minute - hour)})
		}
		w.start(kolk.Config{Workers: 4, CommitEvery: 100 * ms}, taking(second))
		w.Wait(3 * second)
		got := w.verb(0, taking(0), "reconcile --topic out")
		if !regexp.MustCompile(`equal +9 `).MatchString(got) {
			w.T.Errorf("want 9 equal timeouts:\n%s", got)
		}
	})
}

func TestRecordThatReachesKafkaLateIsCountedAndExcused(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		declare := ordered(pricedOrders)
		r := w.start(kolk.Config{}, declare)
		w.trade(nil, 2, second)
		w.send(rows, event{ID: "tea", N: 7})
		w.Wait(second)
		w.OK(r.Stop())
		w.send(in, event{ID: "late", Ref: "tea", At: time.Now().Add(-1500 * ms)})
		r = w.start(kolk.Config{}, declare)
		w.Wait(3 * second)
		w.expect("tea=o0 at 0", "tea=o1 at 1", "tea=late at 7")
		w.verb(verbs.CannotTell, declare, "reconcile")
		var counted []string
		for _, f := range r.App.Metrics().Families {
			for _, s := range f.Series {
				if f.Name == "kolk_input_out_of_order_records_total" && s.Value > 0 {
					counted = append(counted, fmt.Sprint(s.Values, s.Value))
				}
			}
		}
		if got := strings.Join(counted, ", "); got != "[app-by-ref-repartition 0] 1" {
			w.T.Errorf("counted: %s", got)
		}
	})
}

func TestReconcileExcusesTheTimeBeforeOrdered(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		w.trade(nil, 5, second)
		r := w.start(kolk.Config{}, pricedOrders)
		w.Wait(2 * second)
		w.OK(r.Stop())
		w.start(kolk.Config{}, ordered(pricedOrders))
		w.trade(nil, 2, second)
		w.verb(verbs.CannotTell, ordered(pricedOrders), "reconcile")
	})
}

func TestReconcileExcusesTheTimeInWhichAnInputWasSorted(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		last := func(b *topology.Builder) {
			b.Stream(in).GroupByKey().Reduce("last", few, func(_, e event) event { return e }).
				MapValues(func(e event) string { return e.Kind }).To(out)
		}
		r := w.start(kolk.Config{}, strict(last))
		w.send(in, event{ID: "a", Kind: "later"}, event{ID: "a", Kind: "earlier", At: time.Now().Add(-second)})
		w.Wait(30 * second)
		w.expect("a=earlier", "a=later")
		w.OK(r.Stop())
		w.start(kolk.Config{}, last)
		w.send(in, event{ID: "b", Kind: "only"})
		w.Wait(3 * second)
		w.verb(verbs.CannotTell, last, "reconcile")
	})
}

// The application and the recomputation each drop one record as late, and not the same.
func TestReconcileDoesNotTrustEqualTotalsAfterASwitchOfOrder(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		count := func(b *topology.Builder) {
			windows := window.Tumbling(minute).Grace(0).Retain(hour)
			finals(b.Stream(in).GroupBy(byRef, topology.Partitions(1)).Windowed(windows).Count("n"))
		}
		send := func(partition int, ref string, at time.Duration) {
			w.send(in, event{ID: keyIn("k", partition, 2), Ref: ref, At: w.at(at - hour)})
		}
		send(0, "new", 10*minute)
		send(0, "taken", second) // the other partition keeps the clock back
		send(1, "first", 0)
		r := w.start(kolk.Config{}, count)
		w.Wait(30 * second)
		send(1, "dropped", 2*second)
		w.Wait(3 * second)
		w.expect("first=31T23:00:00 1", "taken=31T23:00:00 1")
		w.OK(r.Stop())
		w.start(kolk.Config{}, ordered(count))
		send(0, "new", 20*minute)
		send(1, "new", 20*minute)
		w.Wait(30 * second)
		w.verb(verbs.CannotTell, ordered(count), "reconcile")
	})
}

// Only the first row is loaded first, and the second has the time of an order.
func TestReconcileLoadsWhatTheApplicationHasLoaded(t *testing.T) {
	for _, shops := range []topic{rows.LoadFirst(), rows.LoadFirst().Repartitioned()} {
		plain := func(b *topology.Builder) { numbers(b.Stream(in).LeftJoinTable(b.Table("shops", shops, few), withRow)) }
		for _, declare := range []job{plain, ordered(plain)} {
			inWorld(t, 2, func(w *world) {
				w.send(in, event{ID: "dock", At: w.at(-day)})
				w.Wait(second)
				w.send(rows, event{ID: "dock", N: 1})
				w.start(kolk.Config{}, declare)
				w.Wait(2 * second)
				w.send(rows, event{ID: "dock", N: 2})
				w.send(in, event{ID: "dock"})
				w.Wait(2 * second)
				w.expect("dock=31", "dock=62")
				w.verb(0, declare, "reconcile")
			})
		}
	}
}

// Nudges move the clocks of idle partitions, at moments that the log does not have.
func TestReconcileFindsLiveTrafficEqual(t *testing.T) {
	for _, name := range []string{"both sides", "two hops", "timers"} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 3, func(w *world) {
				declare, log := ordered(shapes[name]), oneLog(2, "sorted")[:50]
				w.start(kolk.Config{}, declare)
				for _, x := range log {
					w.until(second + x.At.Sub(log[0].At))
					x.At = time.Now()
					w.send(x.to, x.event)
				}
				w.Wait(15 * second)
				w.verb(0, declare, "reconcile")
			})
		})
	}
}

func TestReconcileExcusesUncommittedResultsOfAtLeastOnce(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		declare := func(b *topology.Builder) { b.Stream(in).To(other) }
		e := w.env(declare)
		e.Config.Guarantee = kolk.AtLeastOnce
		w.send(in, event{ID: "committed", At: w.at(0)})
		r := w.start(kolk.Config{Guarantee: kolk.AtLeastOnce}, declare)
		w.Wait(2 * second)
		w.OK(r.Stop())

		last := event{ID: "uncommitted", At: w.at(second)}
		w.send(in, last)
		commandtest.Run(w.T, e, 0, "reconcile") // unread input alone changes no verdict

		w.send(other, last) // as an instance does that crashes before its commit
		said := commandtest.Run(w.T, e, verbs.CannotTell, "reconcile")
		commandtest.Words(w.T, said).Says("crashed before it committed")
	})
}

// The processor could start periodic timers, whose results would come after their places.
func TestReconcileExpiresRowsDownstreamOfAProcessor(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		declare := ordered(func(b *topology.Builder) {
			repartitionedByRef(b.Stream(in)).ProcessValues("relay", func() relay { return relay{} }).
				GroupBy(byRef).Count("n", store.TTL(minute)).MapValues(text).To(out)
		})
		w.send(in, event{ID: "a", Ref: "a", At: w.at(-hour)}, event{ID: "a", Ref: "a", At: w.at(2*minute - hour)})
		w.start(kolk.Config{}, declare)
		w.Wait(5 * second)
		w.expect("a=1", "a=1")
		w.verb(0, declare, "reconcile")
	})
}
