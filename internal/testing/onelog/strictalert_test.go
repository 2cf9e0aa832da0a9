//go:build scenarios

package onelog

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// notices returns the texts of the last instance's notices that fire the alert, and of the others.
func (w *world) notices() (alerts, others string) {
	w.Wait(second)
	for _, n := range w.last.App.Health().AllNotices {
		line := fmt.Sprintf("%s: %s; %s\n", n.Subject, n.Problem, n.Remedy)
		if n.WrongResults {
			alerts += line
		} else {
			others += line
		}
	}
	return alerts, others
}

func (w *world) expectAlert(words ...string) {
	w.T.Helper()
	alerts, _ := w.notices()
	commandtest.Words(w.T, alerts).Says(words...)
}

func (w *world) expectInfo(words ...string) {
	w.T.Helper()
	alerts, others := w.notices()
	if commandtest.Words(w.T, others).Says(words...); alerts != "" {
		w.T.Errorf("the alert has fired: %s", alerts)
	}
}

func (w *world) expectNoNotice() {
	w.T.Helper()
	if alerts, others := w.notices(); alerts+others != "" {
		w.T.Errorf("there are notices:\n%s%s", alerts, others)
	}
}

// overdue returns the sum of the metric kolk_input_overdue_records_total.
func (w *world) overdue() (sum int64) {
	for _, task := range host.Of(w.last.App).Snapshot().Tasks {
		for _, in := range task.Inputs {
			sum += max(in.Overdue, 0)
		}
	}
	return sum
}

// teaOrders returns an order for each second of a period, which reaches Kafka after a lag.
func (w *world) teaOrders(from, until, lag time.Duration) (all []lagged) {
	for at := from; at < until; at += second {
		all = append(all, lagged{in, event{ID: "tea", Ref: "tea", N: int64(at / ms), At: w.at(at)}, lag})
	}
	return all
}

func (w *world) price(at, lag time.Duration) lagged {
	return lagged{rows, event{ID: "tea", N: int64(at / second), At: w.at(at)}, lag}
}

func pricedAsOf(options ...topology.AsOfOption) job {
	return func(b *topology.Builder) { numbers(b.Stream(in).JoinAsOf(history(b), rowOf, options...)) }
}

func TestSlowRowFiresTheAlertUnlessTheJoinWaitsForIt(t *testing.T) {
	repartitionedRows := func(b *topology.Builder) {
		numbers(b.Stream(in).JoinTable(b.Table("rows", rows.Repartitioned(), few), rowOf))
	}
	mergedRows := func(b *topology.Builder) {
		numbers(b.Stream(in).JoinTable(b.Stream(rows).Merge(b.Stream(other)).Repartition("all").ToTable("t", few), rowOf))
	}
	finalsAsOf := func(b *topology.Builder) {
		closed := b.Stream(in).GroupByKey().Windowed(window.Tumbling(5 * second).Grace(10 * second)).Count("n").Final()
		numbers(closed.ByKey(endOrderOf).JoinAsOf(history(b), rowOf))
	}
	ownCounts := func(b *topology.Builder) {
		both := b.Stream(in).Merge(b.Stream(rows))
		numbers(both.JoinTable(both.GroupByKey().Reduce("n", few, mix), rowOf))
	}
	for name, c := range map[string]struct {
		declare job
		lag     time.Duration
		says    string // nothing if there is no notice
	}{
		"in time":            {directlyPriced, 1900 * ms, ""},
		"a second too slow":  {directlyPriced, 3100 * ms, "records of rows have taken up to 4s"},
		"stalled":            {directlyPriced, 39500 * ms, "raise the argument of NewStrict to at least 40s"},
		"after a topic":      {pricedOrders, 40 * second, "records of rows have"},
		"through a topic":    {repartitionedRows, 40 * second, "records of rows have"},
		"passed upstream":    {mergedRows, 8 * second, "records of other or rows have"},
		"as of":              {pricedAsOf(), 40 * second, "may have joined later records without them"},
		"after a Final":      {finalsAsOf, 40 * second, "records of rows have"},
		"within its grace":   {finalsAsOf, 8 * second, ""},
		"own topic":          {pricedByOwnTopic, 40 * second, "may have joined later records without them"},
		"own topic, in time": {pricedByOwnTopic, 1900 * ms, ""},
		"on both sides":      {ownCounts, 40 * second, "records of rows have"},
		"as of, waiting":     {pricedAsOf(topology.WaitFor("waiting", 45*second)), 40 * second, ""},
		"as of, not so long": {pricedAsOf(topology.WaitFor("waiting", 20*second)), 40 * second, "records of rows have"},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				w.Create("versions", 1)
				w.start(kolk.Config{}, strict(c.declare))
				all := append(w.teaOrders(10*second, 70*second, 0), w.price(second, 0), w.price(20*second, c.lag))
				for _, x := range w.teaOrders(10*second, 70*second, 0) {
					all = append(all, lagged{other, event{ID: "jam", At: x.At}, 0})
				}
				if w.sendLagged(all...); c.says == "" {
					w.expectNoNotice()
					return
				}
				w.expectAlert(c.says, "the declared 2s")
			})
		})
	}
}

func TestAlertDoesNotCountADowntimeAsDelay(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		order := func(at, lag time.Duration) lagged { return w.teaOrders(at, at+second, lag)[0] }
		w.sendLagged(append(w.teaOrders(second, 15*second, 0), order(5500*ms, 5*second))...)
		w.until(40 * second)
		w.start(kolk.Config{}, strict(func(b *topology.Builder) { b.Stream(in).GroupByKey().Reduce("mixed", few, mix) }))
		w.Wait(5 * second)
		w.expectAlert("have taken up to 5s")
	})
}

func TestSlowRowIsReportedAfterARestart(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		first := w.start(kolk.Config{}, strict(directlyPriced))
		w.sendLagged(append(w.teaOrders(10*second, 30*second, 0), w.price(second, 0))...)
		w.Wait(5 * second)
		w.OK(first.Stop())
		w.start(kolk.Config{MaxIdle: 3 * second}, strict(directlyPriced))
		w.sendLagged(w.price(20*second, 40*second))
		w.Wait(5 * second)
		w.expectAlert("records of rows have", "raise Config.MaxIdle")
	})
}

func TestSlowRowIsCounted(t *testing.T) {
	for want, declare := range []job{countsIn(window.Tumbling(hour)), directlyPriced} {
		inWorld(t, 1, func(w *world) {
			w.start(kolk.Config{}, strict(declare))
			w.sendLagged(append(w.teaOrders(10*second, 70*second, 0), w.price(second, 0), w.price(20*second, 40*second))...)
			if w.Wait(5 * second); w.overdue() != int64(want) {
				w.T.Errorf("%d records are overdue, want %d", w.overdue(), want)
			}
		})
	}
}

func TestSlowRecordFiresTheAlertOnlyWhereItCanChangeAResult(t *testing.T) {
	sums := func(b *topology.Builder) { b.Stream(in).GroupBy(byRef).Count("n", few) }
	paid := func(grace time.Duration) job {
		return func(b *topology.Builder) {
			numbers(b.Stream(in).LeftJoin("j", b.Stream(rows), window.Within(10*minute).Grace(grace), withRow))
		}
	}
	visits := func(options ...topology.StateOption) job {
		return func(b *topology.Builder) {
			b.Stream(in).GroupByKey().Sessions(window.Sessions(hour)).Count("n", options...)
		}
	}
	shortHistory := func(b *topology.Builder) {
		numbers(b.Stream(in).LeftJoinAsOf(b.VersionedTable("history", rows, few, 30*second), withRow))
	}
	firstOfKey := func(b *topology.Builder) {
		numbers(b.Stream(in).Deduplicate("seen", hour, byID).JoinTable(table(b), rowOf))
	}
	for name, c := range map[string]struct {
		declare          job
		isBusy, isStatic bool // others write the partition; no row changes
		says             string
	}{
		"join":                 {directlyPriced, false, false, "raise the argument of NewStrict to at least 2m1s"},
		"join, busy partition": {directlyPriced, true, false, "raise the argument of NewStrict to at least 2m"},
		"join after a topic":   {pricedOrders, true, false, "records of in have taken"},
		"static table":         {pricedOrders, true, true, ""},
		"as of":                {pricedAsOf(), false, false, ""},
		"as of, busy":          {pricedAsOf(), true, false, ""},
		"beyond the history":   {shortHistory, true, false, "records, from in, came when the store no longer had"},
		"sum":                  {sums, true, false, ""},
		"open window":          {countsIn(window.Tumbling(hour)), true, false, ""},
		"closed window":        {countsIn(window.Tumbling(minute)), true, false, "1 of the last 126 records, from in, came"},
		"join of streams":      {paid(minute), true, false, "give the operator a Grace of at least 2m"},
		"join with a grace":    {paid(4 * minute), true, false, ""},
		"sessions":             {visits(), true, false, "give the operator a Grace of at least 2m"},
		"sessions with OnDrop": {visits(topology.OnDrop(topology.Skip)), true, false, ""},
		"a duplicate":          {firstOfKey, true, false, ""},
		"device data":          {fleet, true, false, ""},
		"device data, quiet":   {fleet, false, false, ""},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				w.start(kolk.Config{}, strict(c.declare))
				all := append(w.teaOrders(10500*ms, 11*second, 2*minute), w.price(second, 0))
				if c.isBusy {
					all = append(all, w.teaOrders(10*second, 135*second, 0)...)
				}
				if !c.isStatic {
					all = append(all, w.price(20*second, 0), w.price(100*second, 0))
				}
				w.sendLagged(all...)
				if w.Wait(5 * second); c.says == "" {
					w.expectNoNotice()
				} else {
					w.expectAlert(c.says)
				}
			})
		})
	}
}

func TestOnDropAcceptsSingleLosses(t *testing.T) {
	for _, accepts := range []processor.Reason{processor.Late, processor.Ahead} {
		inWorld(t, 1, func(w *world) {
			skip := topology.OnDrop(topology.Skip, accepts)
			w.start(kolk.Config{}, strict(func(b *topology.Builder) {
				finals(b.Stream(in, skip).GroupByKey().Windowed(window.Tumbling(minute)).Count("n", skip))
			}))
			w.send(in, event{ID: "a"}, event{ID: "a", At: w.at(-hour)}, event{ID: "a", At: w.at(hour)})
			w.Wait(5 * second)
			alerts, _ := w.notices()
			if strings.Count(alerts, "\n") != 1 || strings.Contains(alerts, "reason "+string(accepts)) {
				w.T.Errorf("with an OnDrop for %s, want the alert for the other reason, and got:\n%s", accepts, alerts)
			}
		})
	}
}

func TestFirstLossDegradesTheApplication(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		declare := strict(countsIn(window.Tumbling(minute)))
		w.start(kolk.Config{}, declare)
		w.send(in, event{ID: "a"}, event{ID: "a", At: w.at(hour)})
		w.expectAlert("reason ahead", "from in,")
		status := host.Of(w.last.App).Snapshot()
		if n := status.NoticesByKind()["dropped"]; n != 1 {
			w.T.Errorf("the metric counts %d notices of dropped records, want 1", n)
		}
		if !w.last.App.Health().Degraded() {
			w.T.Error("the application is not degraded")
		}
	})
}

// The broker takes 30 ms for each write, so calls overtake each other.
func TestConcurrentSendsFireNoAlertWithoutADelay(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		app := w.start(kolk.Config{}, strictWithin(0, directlyPriced)).App
		w.Slow(kmsg.Produce, 30*ms)
		var callers sync.WaitGroup
		for caller, to := range []topic{in, in, in, rows, rows} {
			callers.Go(func() {
				for range 40 {
					e := event{At: time.Now()}
					<-time.After(time.Duration(caller) * 17 * ms)
					if _, err := app.Send(w.T.Context(), to, "tea", e); err != nil {
						w.T.Error(err)
					}
				}
			})
		}
		callers.Wait()
		if w.expectNoNotice(); !slices.ContainsFunc(w.outOfOrder(), func(n int64) bool { return n > 0 }) {
			w.T.Error("no record was out of order")
		}
		w.sendLagged(append(w.teaOrders(minute, 70*second, 0), w.price(64100*ms, second))...)
		w.expectAlert("records of rows have")
	})
}

func (w *world) outOfOrder() (counts []int64) {
	for _, task := range host.Of(w.last.App).Snapshot().Tasks {
		for _, in := range task.Inputs {
			counts = append(counts, in.OutOfOrder)
		}
	}
	return counts
}

// A backlog that is in order, with a record every 45 minutes in one partition.
func TestSortedBacklogIsNotCalledOutOfOrderAfterTwoTopics(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		var records []*kgo.Record
		for i := range 600 {
			at := w.at(time.Duration(i)*10*second - 2*hour)
			if records = append(records, written(in, event{ID: keyIn("k", 0, 2), At: at}, at)); i%270 == 0 {
				records = append(records, written(in, event{ID: keyIn("k", 1, 2), At: at}, at))
			}
		}
		w.produce(records...)
		w.start(kolk.Config{MaxIdle: usualIdle}, ordered(func(b *topology.Builder) {
			sorted := b.Stream(in).InOrder("sorted", 40*second).Repartition("by-key")
			finals(sorted.GroupBy(byRef).Windowed(window.Tumbling(hour)).Count("hours"))
		}))
		w.Wait(30 * second)
		w.expect("=" + w.at(-2*hour).Format(clock) + " 362")
		w.expectNoNotice()
	})
}

func TestLateRecordsGetNoAdviceOfAMaxAheadThatIsSet(t *testing.T) {
	for maxAhead, want := range map[time.Duration]string{0: "set Config.MaxAhead", minute: "topology.NewStrict"} {
		inWorld(t, 1, func(w *world) {
			w.send(in, event{ID: "a"})
			w.send(in, slices.Repeat([]event{{ID: "a", At: w.at(-hour)}}, 20)...)
			w.start(kolk.Config{MaxAhead: maxAhead}, countsIn(window.Tumbling(minute)))
			alerts, _ := w.notices()
			if !strings.Contains(alerts, want) || maxAhead > 0 && strings.Contains(alerts, "MaxAhead") {
				w.T.Errorf("with a MaxAhead of %v, want the advice %q: %s", maxAhead, want, alerts)
			}
		})
	}
}

// Each record waits for the quiet tables, which is longer than tasks and partitions usually stand
// still without a notice.
func TestWaitForALongDelayGetsNoNotice(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		w.start(kolk.Config{}, strictWithin(80*second, func(b *topology.Builder) {
			sorted := b.Stream(in).LeftJoinAsOf(history(b), withRow).InOrder("sorted", 10*second).Repartition("again")
			finals(sorted.Merge(b.Stream(other)).GroupBy(byRef).Windowed(window.Tumbling(10 * second).Grace(0)).Count("n"))
		}))
		for i := 0; i < 20 && !w.T.Failed(); i++ {
			w.send(other, event{ID: keyIn("k", i%2, 2)})
			w.send(in, event{ID: keyIn("k", 0, 2)})
			if i%8 == 0 {
				w.send(in, event{ID: keyIn("k", 1, 2)})
			}
			w.Wait(19 * second)
			w.expectNoNotice()
		}
		if len(w.lines()) == 0 {
			w.T.Error("no window has closed")
		}
	})
}

// jitteryTrade has pairs of orders that swap on their way to Kafka, within the delay. Between the
// two, the price of a product changes. It returns the prices of the orders' times.
func (w *world) jitteryTrade(product string) (want []string) {
	all := []lagged{{rows, event{ID: "tea", At: w.at(0)}, 0}}
	for i := range time.Duration(4) {
		at := 10*second + i*5*second
		all = append(all, lagged{in, event{ID: "tea", At: w.at(at)}, 800 * ms},
			lagged{rows, event{ID: product, N: int64(i + 1), At: w.at(at + 100*ms)}, second},
			lagged{in, event{ID: "tea", At: w.at(at + 600*ms)}, 0})
		want = append(want, fmt.Sprint("tea=", int(i)), fmt.Sprint("tea=", int(i+1)))
	}
	w.sendLagged(all...)
	w.Wait(5 * second)
	return want
}

// pricedByOwnTopic is what package debezium describes.
func pricedByOwnTopic(b *topology.Builder) {
	versions := topology.JSONTopic[event]("versions")
	b.Stream(rows).Repartition("rows").To(versions)
	numbers(b.Stream(in).Repartition("again").
		JoinAsOf(b.VersionedTable("prices", versions, few, hour), rowOf, topology.WaitFor("waiting", 3*second)))
}

func TestHistoryInAnOwnTopicIsJoinedCorrectly(t *testing.T) {
	declare := strict(pricedByOwnTopic)
	for _, isLive := range []bool{true, false} {
		inWorld(t, 2, func(w *world) {
			w.Create("versions", 2)
			w.plan(declare).Lacks("Order:").Lacks("Warning:")
			if isLive {
				w.start(kolk.Config{}, declare)
			}
			want := w.jitteryTrade("tea")
			w.send(in, event{ID: "jam"})
			if w.send(rows, event{ID: "jam"}); !isLive {
				w.start(kolk.Config{}, declare)
			}
			w.Wait(40 * second)
			w.expect(want...)
			w.expectNoNotice()
		})
	}
}

// The instance stops before the next of its regular reports.
func TestLossJustBeforeAHandoverFiresTheAlert(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		isDropped := make(chan bool, 1)
		hooks := &kolk.Hooks{OnDrop: func(kolk.Drop) { isDropped <- true }}
		app := w.start(kolk.Config{Hooks: hooks}, strictWithin(0, countsIn(window.Tumbling(minute))))
		w.Wait(10*second + 10*ms)
		w.send(in, event{ID: "a", At: w.at(hour)})
		<-isDropped
		w.OK(app.Stop())
		w.expectAlert("reason ahead")
	})
}

// In a backlog, the stream passes the rows that are still on their way through the user's topic.
func TestRecordsOfAnOwnTopicGetNoAdviceOfMaxIdle(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.Create("versions", 1)
		want := w.jitteryTrade("tea")
		w.send(in, event{ID: "jam"})
		w.send(rows, event{ID: "jam"})
		w.start(kolk.Config{}, ordered(func(b *topology.Builder) {
			versions := topology.JSONTopic[event]("versions")
			b.Stream(rows).Repartition("rows").To(versions)
			numbers(b.Stream(in).JoinAsOf(b.VersionedTable("prices", versions, few, hour), rowOf,
				topology.WaitFor("waiting", 3*second)))
		}))
		w.Wait(40 * second)
		w.expect(want...)
		w.expectNoNotice()
	})
}
