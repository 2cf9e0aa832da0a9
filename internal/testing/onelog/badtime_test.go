//go:build scenarios

package onelog

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var untimed = topology.JSONTopic[event]("in")

func totalsOf(from topic) job {
	return strict(func(b *topology.Builder) { b.Stream(from).GroupBy(byRef).Count("n", few).MapValues(text).To(out) })
}

func expiringCounts(b *topology.Builder) {
	b.Stream(in).GroupByKey().Count("n", store.TTL(10*minute)).MapValues(text).To(out)
}

// inBothRuns runs an application while the input is written, and in another world an hour later.
func inBothRuns(t *testing.T, declare job, write, check func(w *world)) {
	for name, isLive := range map[string]bool{"live": true, "backlog": false} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				if isLive {
					w.start(kolk.Config{}, declare)
				}
				write(w)
				if !isLive {
					w.Wait(hour)
					w.start(kolk.Config{}, declare)
				}
				w.Wait(10 * second)
				check(w)
			})
		})
	}
}

func (w *world) expectLast(want string) {
	w.T.Helper()
	if got := w.lines(); len(got) == 0 || got[len(got)-1] != want {
		w.T.Errorf("the results end with %q, want %s\n%s", got[max(len(got)-1, 0):], want, signs(w.last))
	}
}

func TestCopyKeepsTheRecordsOfAFastClock(t *testing.T) {
	declare := strict(func(b *topology.Builder) { numbers(b.Stream(untimed)) })
	inWorld(t, 1, func(w *world) {
		w.start(kolk.Config{}, declare)
		for i, ahead := range []time.Duration{0, 2 * minute, 0, 400 * day, 0} {
			w.produce(written(in, event{ID: "k", N: int64(i)}, time.Now().Add(ahead)))
			w.Wait(second)
		}
		w.expect("k=0", "k=1", "k=2", "k=3", "k=4")
		w.expectNoNotice()
		for _, r := range w.Read("out") {
			if r.Timestamp.After(time.Now()) {
				w.T.Errorf("result %s is dated %v, which brokers may refuse", r.Value, r.Timestamp)
			}
		}
		w.Wait(5 * minute) // a recomputation keeps the date of the second record
		w.verb(0, declare, "reconcile")
	})
}

func TestCountNeedsNoRightTimes(t *testing.T) {
	inBothRuns(t, totalsOf(in), func(w *world) {
		for _, at := range []time.Time{{}, w.at(second), w.at(10 * minute), {}, w.at(4 * second), w.at(day)} {
			w.produce(record(in, event{ID: "o", Ref: "tea", At: at}))
			w.Wait(second)
		}
	}, func(w *world) {
		w.expectLast("tea=6")
		w.expectNoNotice()
	})
}

func TestRowWithoutATimeReplacesTheOldRow(t *testing.T) {
	for name, age := range map[string]time.Duration{"after a new row": 0, "after an export": 30 * day} {
		t.Run(name, func(t *testing.T) {
			inBothRuns(t, strict(pricedOrders), func(w *world) {
				w.send(rows, event{ID: "tea", N: 1, At: time.Now().Add(-age)})
				w.Wait(2 * minute)
				w.send(in, event{ID: "before", Ref: "tea"})
				w.Wait(5 * second)
				w.produce(record(rows, event{ID: "tea", N: 2}))
				w.Wait(5 * second)
				w.send(in, event{ID: "after", Ref: "tea"})
			}, func(w *world) {
				w.expect("tea=before at 1", "tea=after at 2")
				w.expectAlert("estimated times", "1 of the last 2 records, from rows, had no event time")
			})
		})
	}
}

func TestMissingTimeClosesNoWindowOfAnImport(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		sales := []*kgo.Record{record(in, event{ID: "ann"})}
		for _, at := range []time.Duration{10 * second, 20 * second, -1, 30 * second, 10 * minute} {
			e := event{ID: "ann"}
			if at >= 0 {
				e.At = w.at(at - day)
			}
			sales = append(sales, record(in, e))
		}
		w.produce(sales...)
		w.start(kolk.Config{}, byMinute)
		w.Wait(10 * second)
		w.expect("ann=" + w.at(-day).Format(clock) + " 5")
	})
}

// The producer is down for an hour, and then sends what it has collected.
func TestMissingTimeClosesNoWindowOfABacklog(t *testing.T) {
	inBothRuns(t, byMinute, func(w *world) {
		w.until(5 * second)
		w.produce(record(in, event{ID: "ann", At: time.Now()}))
		w.Wait(hour)
		backlog := []*kgo.Record{record(in, event{ID: "ann"})}
		for _, at := range []time.Duration{10*minute + second, 10*minute + 20*second, 20 * minute} {
			backlog = append(backlog, record(in, event{ID: "ann", At: w.at(at)}))
		}
		w.produce(backlog...)
	}, func(w *world) {
		if want := "ann=" + w.at(10*minute).Format(clock) + " 3"; !slices.Contains(w.lines(), want) {
			w.T.Errorf("the results are %q, want %s among them", w.lines(), want)
		}
	})
}

func TestTableThatIsItsOwnChangelogRestoresRowsWithBadTimes(t *testing.T) {
	var prices store.KeyValueHandle[string, event]
	log := timed("prices")
	declare := strict(func(b *topology.Builder) { prices = b.Table("rows", log, few, topology.SourceIsChangelog()).Store() })
	inWorld(t, 1, func(w *world) {
		w.Create("prices", 1, "cleanup.policy", "compact")
		w.produce(record(log, event{ID: "tea", N: 1}), record(log, event{ID: "jam", N: 2, At: w.at(day)}))
		for range 2 {
			app := w.start(kolk.Config{}, declare)
			w.Wait(5 * second)
			for key, want := range map[string]int64{"tea": 1, "jam": 2} {
				if got, _, err := app.App.Store(prices).Get(w.T.Context(), key); err != nil || got.N != want {
					w.T.Errorf("%s costs %d (%v), want %d", key, got.N, err, want)
				}
			}
			w.OK(app.Stop())
		}
	})
}

func TestWhatBecomesOfBadTimes(t *testing.T) {
	skips := topology.OnDrop(topology.Skip, processor.Ahead, processor.NoTime)
	ttl := store.TTL(hour)
	type whole = processor.Record[string, event]
	same, all := func(r whole) whole { return r }, func(whole) bool { return true }
	for name, c := range map[string]struct {
		declare       job
		noTime, ahead int // dropped records
	}{
		"copy":         {strict(func(b *topology.Builder) { numbers(b.Stream(in)) }), 0, 0},
		"table":        {strict(func(b *topology.Builder) { b.Table("t", in, few).MapValues(number).To(out) }), 0, 0},
		"OnDrop":       {strict(func(b *topology.Builder) { numbers(b.Stream(in, skips)) }), 1, 1},
		"NewUnordered": {func(b *topology.Builder) { numbers(b.Stream(in)) }, 1, 1},
		"window":       {strict(countsIn(window.Tumbling(minute))), 0, 1},
		"join":         {strict(pricedOrders), 0, 1},
		"TTL":          {strict(func(b *topology.Builder) { b.Stream(in).GroupBy(byRef).Count("n", ttl) }), 0, 1},
		"MapRecord":    {strict(func(b *topology.Builder) { numbers(b.Stream(in).MapRecord(same)) }), 0, 1},
		"FilterRecord": {strict(func(b *topology.Builder) { numbers(b.Stream(in).FilterRecord(all)) }), 0, 1},
		"sorted":       {strict(func(b *topology.Builder) { b.Stream(in).ToTable("last", few) }), 0, 1},
	} {
		d := topologytest.New(t, build(t, c.declare), topologytest.MaxAhead(minute), topologytest.Partitions(1))
		for _, at := range []time.Time{d.At(0), {}, d.At(day)} {
			d.Input(in).Send("k", event{Ref: "tea", At: at})
		}
		d.CatchUp()
		if noTime, ahead := len(d.Drops(processor.NoTime)), len(d.Drops(processor.Ahead)); noTime != c.noTime || ahead != c.ahead {
			t.Errorf("%s drops %d records as no_time and %d as ahead, want %d and %d", name, noTime, ahead, c.noTime, c.ahead)
		}
	}
}

// The input is written by a stream processor, which gives each payment the timestamp of its order.
// It is down for the second and third minute. Each payment reaches Kafka at its event time.
func TestCopiedTimestampsLoseNoRecord(t *testing.T) {
	inBothRuns(t, strict(expiringCounts), func(w *world) {
		for ordered := 10 * second; ordered <= 4*minute; ordered += 10 * second {
			paid := ordered
			if ordered > minute {
				paid = max(ordered, 3*minute+ordered/1000)
			}
			w.until(paid)
			w.produce(written(in, event{ID: "card", At: w.at(paid)}, w.at(ordered)))
		}
	}, func(w *world) {
		w.expectLast("card=24")
		w.expectNoNotice()
	})
}

// Live, the payment with an early timestamp is right. In a replay, the straggler behind it seems to
// show that its date is wrong.
func TestBackfillKeepsARecordThatWasNotAheadLive(t *testing.T) {
	declare := strict(func(b *topology.Builder) {
		b.Stream(in).GroupBy(byID).Count("n", store.TTL(hour)).MapValues(text).To(out)
	})
	inWorld(t, 1, func(w *world) {
		w.start(kolk.Config{}, declare)
		w.send(in, event{ID: "card"})
		w.until(2 * minute)
		w.produce(written(in, event{ID: "card", At: time.Now()}, w.at(second)))
		w.Wait(10 * second)
		w.send(in, event{ID: "cash", At: w.at(minute)})
		w.Wait(2 * minute)
		commandtest.Words(t, w.verb(verbs.CannotTell, declare, "reconcile --store n")).Says("later than the declared delay")
		commandtest.Words(t, w.verb(verbs.Negative, declare, "backfill n --no-save --execute")).Says("MaxAhead")
		w.expect("card=1", "card=2", "cash=1")
	})
}

// The readings of an upload share a timestamp, as with LogAppendTime.
func TestWrongDateIsRecognizedInALargeBatch(t *testing.T) {
	const readings = 150
	for _, every := range []time.Duration{10 * second, 3 * minute} {
		inBothRuns(t, strict(expiringCounts), func(w *world) {
			for upload := range 3 {
				w.Wait(every)
				var all []*kgo.Record
				for i := range time.Duration(readings) {
					all = append(all, written(in, event{ID: "meter", At: time.Now().Add(i*ms - every/2)}, time.Now()))
				}
				if upload == 1 {
					all = slices.Insert(all, 5, written(in, event{ID: "fast", At: time.Now().Add(30 * minute)}, time.Now()))
				}
				w.produce(all...)
			}
		}, func(w *world) {
			w.expectLast(fmt.Sprint("meter=", 3*readings))
			w.expectAlert("reason ahead")
		})
	}
}

// Virtual time is the instance's clock. Those of the broker and the producer are ten minutes later.
func TestSlowClockOfAnInstanceDropsNothing(t *testing.T) {
	const lag = 10 * minute
	inWorld(t, 2, func(w *world) {
		w.setBrokerAhead(lag)
		w.start(kolk.Config{}, strict(func(b *topology.Builder) {
			finals(b.Stream(in).GroupBy(byRef).Windowed(window.Tumbling(minute)).Count("n"))
		}))
		for i := range time.Duration(20) {
			w.until(5*second + i*10*second)
			now := time.Now().Add(lag)
			w.produce(written(in, event{ID: fmt.Sprint("o", int(i)), Ref: "tea", At: now}, now))
		}
		w.Wait(20 * second)
		w.expect("tea="+w.at(lag).Format(clock)+" 6", "tea="+w.at(lag+minute).Format(clock)+" 6")
		w.expectNoNotice()
		w.send(in, event{ID: "wrong", Ref: "tea", At: time.Now().Add(lag + 2*minute)})
		w.expectAlert("reason ahead")
	})
}

func (w *world) setBrokerAhead(lag time.Duration) {
	w.Fake.ControlKey(kmsg.DescribeTransactions.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		w.Fake.KeepControl()
		id := req.(*kmsg.DescribeTransactionsRequest).TransactionalIDs[0]
		resp := req.ResponseKind().(*kmsg.DescribeTransactionsResponse)
		resp.TransactionStates = []kmsg.DescribeTransactionsResponseTransactionState{
			{TransactionalID: id, State: "Ongoing", StartTimestamp: time.Now().Add(lag).UnixMilli()}}
		return resp, nil, strings.HasSuffix(id, "-clock")
	})
}

// Only the broker says that the instance's clock is slow, since the date is wrong by either.
func TestWrongDateDoesNotMakeAnInstanceFollowAFastBroker(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.setBrokerAhead(hour)
		w.start(kolk.Config{}, strict(func(b *topology.Builder) { numbers(b.Stream(untimed)) }))
		w.produce(written(in, event{ID: "k", N: 1}, w.at(400*day)))
		w.Wait(10 * second)
		w.expect("k=1")
		if at := w.Read("out")[0].Timestamp; at.After(time.Now()) {
			w.T.Errorf("the result is dated %v, at %v", at, time.Now())
		}
	})
}

// The records behind it in its partition must not go after newer ones of the other partition.
func TestFutureTimestampKeepsItsPlaceInABacklog(t *testing.T) {
	declare := strict(func(b *topology.Builder) {
		b.Stream(untimed).GroupBy(byRef).Reduce("last", few, func(_, e event) event { return e }).
			MapValues(func(e event) string { return e.ID }).To(out)
	})
	inWorld(t, 2, func(w *world) {
		for _, c := range []struct {
			id        string
			partition int
			ahead     time.Duration
		}{{"first", 0, 0}, {"fast", 0, day}, {"older", 0, 0}, {"newest", 1, 0}} {
			r := written(in, event{ID: c.id, Ref: "tea"}, time.Now().Add(c.ahead))
			r.Key = []byte(keyIn(c.id, c.partition, 2))
			w.produce(r)
			w.Wait(minute)
		}
		w.Wait(hour)
		w.start(kolk.Config{}, declare)
		w.Wait(10 * second)
		w.expectLast("tea=newest")
	})
}
