//go:build scenarios

package onelog

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

const usualIdle = 2 * second

// lagged is an event that reaches Kafka some time after it has happened.
type lagged struct {
	to topic
	event
	lag time.Duration
}

func (x lagged) arrival() time.Time { return x.At.Add(x.lag) }

func (w *world) sendLagged(all ...lagged) {
	slices.SortStableFunc(all, func(a, b lagged) int { return a.arrival().Compare(b.arrival()) })
	for _, x := range all {
		<-time.After(time.Until(x.arrival()))
		w.send(x.to, x.event)
	}
}

// slowPrices returns five orders a second, and prices that take a second to reach Kafka. want has
// the results of pricedOrders.
func (w *world) slowPrices(every, until time.Duration) (all []lagged, want []string) {
	for at := every; at < until; at += every {
		all = append(all, lagged{rows, event{ID: "tea", N: int64(at / every), At: w.at(at)}, second})
	}
	for at := 10*second + 100*ms; at < until; at += 200 * ms {
		all = append(all, lagged{in, event{ID: at.String(), Ref: "tea", At: w.at(at)}, 0})
		want = append(want, fmt.Sprint("tea=", at, " at ", int64(at/every)))
	}
	return all, want
}

func directlyPriced(b *topology.Builder) {
	b.Stream(in).JoinTable(table(b), func(o, p event) string { return fmt.Sprint(o.Kind, " at ", p.N) }).To(out)
}

func TestOrdersWaitForPricesThatAreASecondBehind(t *testing.T) {
	// Rare prices leave their partition empty for longer than MaxIdle.
	for _, every := range []time.Duration{2 * second, 7 * second} {
		for _, declare := range []job{pricedOrders, nil} {
			inWorld(t, 3, func(w *world) {
				all, want := w.slowPrices(every, 30*second)
				if declare == nil {
					declare = directlyPriced
					for i, x := range all {
						all[i].ID, all[i].Kind = "tea", x.ID
					}
				}
				w.start(kolk.Config{MaxIdle: usualIdle}, ordered(declare))
				w.sendLagged(all...)
				w.Wait(5 * second)
				w.expect(want...)
				if got := w.noticesOf(notice.OutOfOrder); len(got) > 0 {
					w.T.Errorf("got the notices %v", got)
				}
			})
		}
	}
}

func TestWrongDateWaitsAgainWhenItGetsALaterPlace(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.start(kolk.Config{MaxIdle: usualIdle}, ordered(directlyPriced))
		w.sendLagged(
			lagged{rows, event{ID: "tea", N: 1, At: w.at(second)}, 0},
			lagged{in, event{ID: "tea", Kind: "first", At: w.at(5 * second)}, 0},
			lagged{in, event{ID: "tea", Kind: "ahead", At: w.at(55 * second)}, -45 * second},
			lagged{in, event{ID: "tea", Kind: "next", At: w.at(11900 * ms)}, 0},
			lagged{rows, event{ID: "tea", N: 2, At: w.at(11 * second)}, 1500 * ms})
		w.Wait(5 * second)
		w.expect("tea=first at 1", "tea=ahead at 2", "tea=next at 2")
		if got := w.noticesOf(notice.OutOfOrder); len(got) > 0 {
			w.T.Errorf("got the notices %v", got)
		}
	})
}

// The order has waited for MaxIdle in its task. That must not count as the delay of its producer.
func TestPriceDoesNotPassTheEndOfAWaitOfASlowOrder(t *testing.T) {
	direct := func(b *topology.Builder) stream { return b.Stream(in) }
	for name, c := range map[string]struct {
		orders func(*topology.Builder) stream
		prices topic
	}{
		"direct":               {direct, rows},
		"rekeyed orders":       {rekeyed, rows},
		"repartitioned prices": {direct, rows.Repartitioned()},
		"merged orders":        {bothSources, rows.Repartitioned()},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				hasPrice := func(_ event, price *event) string { return fmt.Sprint(price != nil) }
				w.start(kolk.Config{MaxIdle: 3 * second}, ordered(func(b *topology.Builder) {
					c.orders(b).LeftJoinTableWithin("waiting", b.Table("rows", c.prices, few), 5*second, hasPrice).To(out)
				}))
				w.sendLagged(
					lagged{in, event{ID: "tea", Ref: "tea", At: w.at(5 * second)}, 2500 * ms},
					lagged{rows, event{ID: "tea", At: w.at(11 * second)}, 0})
				w.Wait(30 * second)
				w.expect("tea=false")
			})
		})
	}
}

func bothSources(b *topology.Builder) stream { return b.Stream(in).Merge(b.Stream(other)) }

func mergedTimeOuts(b *topology.Builder) { kinds(unpaidBySequence(bothSources(b), 6*second)) }

func TestPaymentsWaitForOrdersThatAreASecondBehind(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		all := []lagged{
			{in, event{ID: "never", Kind: "order", At: w.at(second)}, second},
			{in, event{ID: "last", At: w.at(minute)}, 0},
		}
		for at := 3 * second; at < 23*second; at += second {
			all = append(all, lagged{in, event{ID: at.String(), Kind: "order", At: w.at(at)}, second},
				lagged{other, event{ID: at.String(), Kind: "paid", At: w.at(at + 400*ms)}, 0})
		}
		w.start(kolk.Config{MaxIdle: usualIdle}, ordered(mergedTimeOuts))
		w.sendLagged(all...)
		w.Wait(5 * second)
		w.expect("never=unpaid")
	})
}

func TestWaitForAPriceOutlastsAnInterruption(t *testing.T) {
	config, declare := kolk.Config{MaxIdle: usualIdle, Workers: 2}, ordered(pricedOrders)
	for name, interrupt := range map[string]func(*world){
		"restart": func(w *world) { w.OK(w.last.Stop()); w.start(config, declare) },
		"kill":    func(w *world) { w.last.Cable.Unplug(); w.start(config, declare) },
		"pause": func(w *world) {
			w.OK(w.last.App.Pause(w.T.Context(), "test"))
			// The pause must not leave the records that wait in the repartition topic.
			if got := len(w.lines()); got < 23 {
				w.T.Errorf("%d orders are joined at the pause, want the 23 before it", got)
			}
			w.OK(w.last.App.Resume(w.T.Context()))
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 3, func(w *world) {
				all, want := w.slowPrices(7*second, 20*second)
				w.start(config, declare)
				go w.sendLagged(all...)
				w.until(14*second + 650*ms) // three orders wait for the price of 14 s
				interrupt(w)
				w.until(minute)
				w.expect(want...)
			})
		})
	}
}

// delays sends for how many ms each event has been under way.
func delays(s stream) {
	s.Map(func(_ string, e event) (string, string) { return e.ID, text(time.Since(e.At).Milliseconds()) }).To(out)
}

// expectDelays checks the results of delays for the events whose IDs begin with "o".
func (w *world) expectDelays(n int, least, most time.Duration) {
	w.T.Helper()
	lines := slices.DeleteFunc(w.lines(), func(line string) bool { return !strings.HasPrefix(line, "o") })
	if len(lines) != n {
		w.T.Errorf("got %d results, want %d", len(lines), n)
	}
	for _, line := range lines {
		_, value, _ := strings.Cut(line, "=")
		millis, err := strconv.Atoi(value)
		w.OK(err)
		if delay := time.Duration(millis) * ms; delay < least || delay > most {
			w.T.Fatalf("got %s, want a delay of %v to %v", line, least, most)
		}
	}
}

// hopping joins a stream with a table, and then passes some repartition topics.
func hopping(hops int) job {
	return ordered(func(b *topology.Builder) {
		s := b.Stream(in).LeftJoinTable(table(b), withRow)
		for i := range hops {
			s = s.SelectKey(func(_ string, e event) string { return fmt.Sprint(i, e.ID, i) }).Repartition(fmt.Sprint("hop", i))
		}
		delays(s)
	})
}

// The records are sparse, so each task upstream has a later one that still waits.
func TestRecordWaitsOnceOverAllHops(t *testing.T) {
	const maxIdle = 20 * second
	for name, declare := range map[string]job{
		"a join":                hopping(0),
		"a join and three hops": hopping(3),
		"three hops": ordered(func(b *topology.Builder) {
			delays(rekeyed(b).SelectKey(byID).Repartition("second").SelectKey(byRef).Repartition("third"))
		}),
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 3, func(w *world) {
				w.start(kolk.Config{MaxIdle: maxIdle}, declare)
				for i := range 6 {
					w.Wait(11 * second)
					w.send(in, event{ID: keyIn(fmt.Sprint("o", i), i%2, 3), Ref: keyIn("ref", i%3, 3)})
				}
				w.Wait(2 * maxIdle)
				w.expectDelays(6, maxIdle, maxIdle+2*second)
			})
		})
	}
}

func TestWaitEndsWhenTheOtherInputsHavePassedTheRecord(t *testing.T) {
	for _, hops := range []int{0, 2} {
		inWorld(t, 2, func(w *world) {
			w.start(kolk.Config{MaxIdle: hour}, hopping(hops))
			w.send(in, event{ID: keyIn("o", 0, 2)})
			for range 3 { // a task commits only the place of its next record
				w.Wait(second)
				for p := range 2 {
					w.send(rows, event{ID: keyIn("row", p, 2)})
					w.Wait(10 * ms)
					w.send(in, event{ID: keyIn("later", p, 2)})
				}
			}
			w.Wait(2 * second)
			w.expectDelays(1, second, 3*second)
		})
	}
}

func TestBacklogWaitsOnce(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		for i := range 300 {
			w.send(in, event{ID: fmt.Sprint("o", i), At: w.at(time.Duration(i)*second - hour)})
		}
		w.start(kolk.Config{MaxIdle: minute}, hopping(2))
		w.Wait(55 * second)
		w.expect()
		w.Wait(10 * second)
		w.expectDelays(300, 0, 2*hour)
	})
}

// The guarantee does not cover it, but 0.5.0 gets it right.
func TestOrdersWaitForAProducerThatIsSlowerThanMaxIdleButNeverPauses(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		var all []lagged
		var want []string
		for at := second; at <= 20*second; at += second {
			all = append(all, lagged{rows, event{ID: "tea", N: int64(at / second), At: w.at(at)}, 5 * second})
		}
		for at := 6*second + 100*ms; at < 19*second; at += 700 * ms {
			all = append(all, lagged{in, event{ID: "tea", Kind: at.String(), At: w.at(at)}, 0})
			want = append(want, fmt.Sprint("tea=", at, " at ", int64(at/second)))
		}
		w.start(kolk.Config{MaxIdle: usualIdle}, ordered(directlyPriced))
		w.sendLagged(all...)
		w.Wait(5 * second)
		w.expect(want...)
	})
}

func TestRoundTripsOfACycleDoNotAddUp(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.start(kolk.Config{MaxIdle: 10 * second}, ordered(func(b *topology.Builder) {
			all := history(b)
			delays(rekeyed(b).LeftJoinAsOf(all, withRow).SelectKey(byID).Repartition("again").LeftJoinAsOf(all, withRow))
		}))
		w.send(in, event{ID: "o", Ref: "tea"})
		w.Wait(30 * second)
		w.expectDelays(1, 10*second, 11*second)
	})
}

// The payment is in time, and its partition has long been quiet. It is on its way when another
// partition, or the wall clock, passes the deadline.
func TestTimeOutDoesNotPassAPaymentOnItsWay(t *testing.T) {
	const maxIdle = 8 * second
	timeOuts := func(s stream) { kinds(unpaidBySequence(s, minute)) }
	for name, c := range map[string]struct {
		closeIdle time.Duration
		declare   job
	}{
		"nudge":                {0, func(b *topology.Builder) { timeOuts(b.Stream(in)) }},
		"nudge behind a topic": {0, func(b *topology.Builder) { timeOuts(b.Stream(in).SelectKey(byID).Repartition("by-id")) }},
		"CloseIdle":            {10 * second, func(b *topology.Builder) { timeOuts(b.Stream(in)) }},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 2, func(w *world) {
				paid, never := keyIn("paid", 0, 2), keyIn("never", 0, 2)
				all := []lagged{
					{in, event{ID: paid, Kind: "order", At: w.at(10 * second)}, 0},
					{in, event{ID: never, Kind: "order", At: w.at(10 * second)}, 0},
					{in, event{ID: paid, Kind: "paid", At: w.at(69 * second)}, 7 * second},
				}
				if c.closeIdle == 0 {
					all = append(all, lagged{in, event{ID: keyIn("click", 1, 2), At: w.at(71 * second)}, 0})
				}
				w.start(kolk.Config{MaxIdle: maxIdle, CloseIdle: c.closeIdle}, ordered(c.declare))
				w.sendLagged(all...)
				w.Wait(40 * second)
				w.expect(never + "=unpaid")
			})
		})
	}
}

func TestDriverWaitsForARowAsAnApplicationDoes(t *testing.T) {
	for _, declare := range []job{directlyPriced, pricedOrders} {
		d := topologytest.New(t, build(t, ordered(declare)), topologytest.MaxIdle(usualIdle), topologytest.Partitions(2))
		order := func(id string, at time.Duration) {
			d.Input(in).Send("tea", event{ID: id, Kind: id, Ref: "tea", At: d.At(at)})
		}
		expect := func(want ...string) {
			t.Helper()
			var got []string
			for _, r := range d.Records("out") {
				got = append(got, string(r.Value))
			}
			if !slices.Equal(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
		}
		d.Input(rows).Send("tea", event{N: 1, At: d.At(-minute)})
		order("first", 0)
		d.Advance(1800 * ms)
		order("second", 1800*ms)
		d.Advance(700 * ms)
		expect("first at 1")
		d.Input(rows).Send("tea", event{N: 2, At: d.At(1700 * ms)})
		d.Advance(1299 * ms)
		expect("first at 1")
		d.Advance(ms)
		expect("first at 1", "second at 2")
	}
}

// CloseIdle counts from the end of the wait, which lies within the one call of Advance.
func TestDriverGoesOnWhenAWaitEnds(t *testing.T) {
	d := topologytest.New(t, build(t, ordered(mergedTimeOuts)), topologytest.MaxIdle(usualIdle),
		topologytest.CloseIdle(10*second))
	d.Input(in).Send("o", event{Kind: "order", At: d.At(0)})
	d.Advance(minute)
	if got := d.Records("out"); len(got) != 1 || string(got[0].Value) != "unpaid" {
		t.Errorf("got %v, want a time-out", got)
	}
}

func TestNoticeTellsOfAPaymentThatANudgeHasPassed(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		paid := keyIn("paid", 0, 2)
		w.start(kolk.Config{}, strictWithin(0, func(b *topology.Builder) { kinds(unpaidBySequence(b.Stream(in), minute)) }))
		w.sendLagged(lagged{in, event{ID: paid, Kind: "order", At: w.at(10 * second)}, 0},
			lagged{in, event{ID: keyIn("click", 1, 2), At: w.at(71 * second)}, 0},
			lagged{in, event{ID: paid, Kind: "paid", At: w.at(69 * second)}, 7500 * ms})
		w.Wait(3 * second)
		w.expect(paid + "=unpaid")
		if got := w.noticesOf(notice.OutOfOrder); len(got) != 1 || !strings.Contains(got[0].Remedy, "at least 8s") {
			w.T.Errorf("got %v, want a notice", got)
		}
	})
}

func joinedAfterAHop(b *topology.Builder) { delays(rekeyed(b).LeftJoinTable(table(b), withRow)) }

func TestPauseDoesNotWaitForRecordsThatWaitForAQuietTable(t *testing.T) {
	const maxIdle, n = 30 * second, 70
	inWorld(t, 1, func(w *world) {
		w.start(kolk.Config{MaxIdle: maxIdle}, ordered(joinedAfterAHop))
		for i := range n {
			w.send(in, event{ID: fmt.Sprint("o", i), Ref: "tea"})
			w.Wait(500 * ms)
		}
		asked := time.Now()
		w.OK(w.last.App.Pause(w.T.Context(), "test"))
		if took := time.Since(asked); took > 8*second {
			w.T.Errorf("the pause has taken %v", took)
		}
		w.OK(w.last.App.Resume(w.T.Context()))
		w.Wait(maxIdle)
		w.expectDelays(n, maxIdle, maxIdle+8*second)
	})
}

func TestFullQueueDoesNotLengthenTheWait(t *testing.T) {
	const maxIdle, n = 10 * second, 30
	for name, declare := range map[string]job{"source": hopping(0), "sorted": ordered(joinedAfterAHop)} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				w.start(kolk.Config{MaxIdle: maxIdle, Memory: 4 << 20}, declare) // a queue takes three records
				for i := range n {
					w.send(in, event{ID: fmt.Sprint("o", i), Ref: "tea", Kind: strings.Repeat("x", 64<<10)})
					w.Wait(500 * ms)
				}
				w.Wait(2 * maxIdle)
				w.expectDelays(n, maxIdle, maxIdle+2*second)
			})
		})
	}
}

func TestNoticeNamesNoMaxIdleForARecordOfTheFuture(t *testing.T) {
	for name, declare := range map[string]job{"source": directlyPriced, "sorted": pricedOrders} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				w.send(in, event{ID: "tea", Ref: "tea", At: w.at(-hour)})
				w.send(rows, event{ID: "tea", At: w.at(-2 * hour)}, event{ID: "tea", N: 1})
				w.start(kolk.Config{MaxIdle: usualIdle, MaxAhead: 2 * day}, ordered(declare))
				w.Wait(5 * second)
				w.send(in, event{ID: "tea", Ref: "tea", At: w.at(day)})
				w.Wait(5 * second)
				if got := w.noticesOf(notice.OutOfOrder); len(got) > 0 || len(w.lines()) != 2 {
					w.T.Errorf("got the notices %v, and the results %q", got, w.lines())
				}
			})
		})
	}
}

func TestLiveRecordsThatWaitShowNoLagInSeconds(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		r := w.start(kolk.Config{MaxIdle: usualIdle}, hopping(1))
		for i := range 100 {
			w.send(in, event{ID: fmt.Sprint("o", i)})
			w.Wait(100 * ms)
		}
		var lag int64
		for _, task := range host.Of(r.App).Snapshot().Tasks {
			for _, in := range task.Inputs {
				lag += in.Lag
				if age := in.Age(time.Now()); age >= usualIdle && in.Topic == "in" {
					w.T.Errorf("the input lags by %v", age)
				}
			}
		}
		if lag < 10 {
			w.T.Errorf("only %d records wait", lag)
		}
	})
}
