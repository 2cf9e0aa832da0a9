//go:build scenarios

package onelog

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// twoProducers is a job whose input has one event of a slow producer, for the key "tea" at 20 s.
type twoProducers struct {
	declare func(b *topology.Builder, in, rows topic)
	slow    step
	quick   []step // of the same key
}

type step struct {
	topic string
	at    time.Duration
	kind  string
}

// play returns the results of the key, and the alerts. The slow event takes lag. Events of
// another key keep the time of both topics going.
func (c twoProducers) play(t *testing.T, as func(topic) topic, lag time.Duration) (results []string, alerts string) {
	inWorld(t, 1, func(w *world) {
		topics := map[string]topic{"in": in, "rows": rows}
		of := func(s step, lag time.Duration) lagged {
			return lagged{topics[s.topic], event{ID: "tea", Kind: s.kind, N: int64(s.at / ms), At: w.at(s.at)}, lag}
		}
		all := []lagged{of(c.slow, lag)}
		for _, s := range c.quick {
			all = append(all, of(s, 0))
		}
		for at := 19*second + 50*ms; at < 27*second; at += 400 * ms {
			jam := event{ID: "jam", At: w.at(at)}
			all = append(all, lagged{in, jam, 0}, lagged{rows, jam, 0})
		}
		all = append(all, lagged{in, event{ID: "jam", At: w.at(40 * second)}, 0})
		w.start(kolk.Config{}, strict(func(b *topology.Builder) { c.declare(b, as(in), as(rows)) }))
		w.sendLagged(all...)
		w.Wait(8 * second)
		results = slices.DeleteFunc(w.lines(), func(line string) bool { return !strings.HasPrefix(line, "tea=") })
		alerts, _ = w.notices()
	})
	return results, alerts
}

func asDeclared(t topic) topic { return t }

// lastKind sends the kind of the record before, which it keeps in a store until a record is "done".
type lastKind struct {
	kinds store.KeyValueHandle[string, string]
}

func (p lastKind) Process(ctx *processor.Context[string, event], r processor.Record[string, event]) error {
	before, _ := ctx.Store(p.kinds).Get(r.Key)
	if r.Value.Kind == "done" {
		ctx.Store(p.kinds).Delete(r.Key)
	} else {
		ctx.Store(p.kinds).Put(r.Key, r.Value.Kind)
	}
	r.Value.Kind = before
	ctx.Forward(r)
	return nil
}

func lastKinds(b *topology.Builder, in, _ topic) {
	s := store.NewKeyValue("kinds", serde.String(), serde.String(), few)
	kinds(b.Stream(in).Process("last", func() lastKind { return lastKind{s} }, s).Stream)
}

// collector sends the first kind in its list, or else the kind that its map had before.
type collector struct {
	list  store.ListHandle[string, string]
	kinds store.MapHandle[string, string, string]
	isMap bool
}

func (p collector) Process(ctx *processor.Context[string, event], r processor.Record[string, event]) error {
	if kind := r.Value.Kind; p.isMap {
		r.Value.Kind, _ = ctx.Store(p.kinds).Get(r.Key, "last")
		ctx.Store(p.kinds).Put(r.Key, "last", kind)
	} else {
		ctx.Store(p.list).Append(r.Key, kind)
		r.Value.Kind, _ = ctx.Store(p.list).At(r.Key, 0)
	}
	ctx.Forward(r)
	return nil
}

func collects(isMap bool) func(*topology.Builder, topic, topic) {
	return func(b *topology.Builder, in, _ topic) {
		s := serde.String()
		p := collector{store.NewList("list", s, s, few), store.NewMap("map", s, s, s, few), isMap}
		kinds(b.Stream(in).Process("collect", func() collector { return p }, p.list, p.kinds).Stream)
	}
}

func timeOuts(within time.Duration) func(*topology.Builder, topic, topic) {
	return func(b *topology.Builder, in, _ topic) {
		kinds(unpaidByTimer(b.Stream(in), within, processor.StreamTime))
	}
}

func countsWithTTL(ttl time.Duration) func(*topology.Builder, topic, topic) {
	return func(b *topology.Builder, in, _ topic) {
		b.Stream(in).GroupByKey().Count("n", store.TTL(ttl)).MapValues(text).To(out)
	}
}

func joinsTable(b *topology.Builder, in, rows topic) {
	numbers(b.Stream(in).LeftJoinTable(b.Table("rows", rows, few), withRow))
}

func joinsWithin(b *topology.Builder, in, rows topic) {
	numbers(b.Stream(in).JoinTableWithin("waiting", b.Table("rows", rows, few), minute, rowOf))
}

func joinsAsOf(b *topology.Builder, in, rows topic) {
	numbers(b.Stream(in).JoinAsOf(b.VersionedTable("rows", rows, few, hour), rowOf))
}

func timesOutBySequence(b *topology.Builder, in, _ topic) {
	kinds(unpaidBySequence(b.Stream(in), 10*second))
}

const slowAt, soonAfter = 20 * second, 20*second + 300*ms

var (
	slowOrder, slowPayment = step{"in", slowAt, "order"}, step{"in", slowAt, "paid"}
	slowRow, firstRow      = step{"rows", slowAt, ""}, step{"rows", 10 * second, ""}
	quickPayment           = []step{{"in", soonAfter, "paid"}}
	newRow, quickOrder     = step{"rows", soonAfter, ""}, step{"in", soonAfter, "order"}
)

var changedByDisorder = map[string]twoProducers{
	"ToTable": {func(b *topology.Builder, in, _ topic) {
		b.Stream(in).ToTable("t", few).MapValues(number).To(out)
	}, slowOrder, quickPayment},
	"ToTable with a TTL": {func(b *topology.Builder, in, _ topic) {
		b.Stream(in).ToTable("t", store.TTL(hour)).MapValues(number).To(out)
	}, slowOrder, quickPayment},
	"Reduce": {func(b *topology.Builder, in, _ topic) {
		b.Stream(in).GroupByKey().Reduce("r", few, mix).MapValues(number).To(out)
	}, slowOrder, quickPayment},
	"Reduce in a window": {func(b *topology.Builder, in, _ topic) {
		numbers(b.Stream(in).GroupByKey().Windowed(window.Tumbling(hour)).Reduce("r", mix).Stream().ByKey(rowOfWindow))
	}, slowOrder, quickPayment},
	"Reduce in a session": {func(b *topology.Builder, in, _ topic) {
		numbers(b.Stream(in).GroupByKey().Sessions(window.Sessions(hour)).Reduce("r", mix).Stream().ByKey(rowOfWindow))
	}, slowOrder, quickPayment},
	"Reduce behind a topic": {func(b *topology.Builder, in, _ topic) {
		b.Stream(in).GroupBy(byID).Reduce("r", few, mix).MapValues(number).To(out)
	}, slowOrder, quickPayment},
	"pattern": {func(b *topology.Builder, in, _ topic) {
		paid := topology.First("order", is("order")).Then("paid", is("paid")).Within(minute)
		kinds(b.Stream(in).Sequence("paid", paid, func(_ string, m topology.Match[event]) event { return m.At("paid") }))
	}, slowOrder, quickPayment},
	"processor":                {lastKinds, slowOrder, quickPayment},
	"processor after a delete": {lastKinds, slowOrder, []step{{"in", 10 * second, "new"}, {"in", soonAfter, "done"}}},
	"processor with a list":    {collects(false), slowOrder, quickPayment},
	"processor with a map":     {collects(true), slowOrder, quickPayment},
	"Deduplicate": {func(b *topology.Builder, in, _ topic) {
		kinds(b.Stream(in).Deduplicate("seen", hour, byID))
	}, slowOrder, quickPayment},
	"timeout, canceled too early": {timesOutBySequence, slowOrder, quickPayment},
	"timeout, canceled too late":  {timesOutBySequence, slowPayment, []step{{"in", soonAfter - 10*second, "order"}}},
	"timer, canceled too early":   {timeOuts(10 * second), slowOrder, quickPayment},
	"timer, canceled too late":    {timeOuts(10 * second), slowPayment, []step{{"in", soonAfter - 10*second, "order"}}},
	"count with a TTL":            {countsWithTTL(second), slowOrder, []step{{"in", soonAfter - second, ""}}},
	"JoinTable, slow order":       {joinsTable, slowOrder, []step{firstRow, newRow}},
	"JoinTable, first row":        {joinsTable, slowOrder, []step{newRow}},
	"JoinTableWithin, slow order": {joinsWithin, slowOrder, []step{firstRow, newRow}},
	"JoinTable, slow row":         {joinsTable, slowRow, []step{firstRow, quickOrder}},
	"JoinTableWithin, slow row":   {joinsWithin, slowRow, []step{firstRow, quickOrder}},
	"JoinAsOf, slow row":          {joinsAsOf, slowRow, []step{firstRow, quickOrder}},
}

func rowOfWindow(_ window.Key[string], e event) event { return e }

// The right results are those of a sorted topic, whose slow producer keeps to the delay.
func TestDisorderThatChangesAResultFiresTheAlert(t *testing.T) {
	for name, c := range changedByDisorder {
		t.Run(name, func(t *testing.T) {
			right, alerts := c.play(t, asDeclared, 1500*ms)
			if alerts != "" {
				t.Errorf("within the delay: %s", alerts)
			}
			for _, x := range []struct {
				as           func(topic) topic
				lag          time.Duration
				cause, cured string
			}{
				{topic.InLogOrder, 1500 * ms, "are out of order within their partition", "remove InLogOrder from " + c.slow.topic},
				{asDeclared, 5500 * ms, "have taken up to 6s", "raise the argument of NewStrict to at least 6s"},
			} {
				got, alerts := c.play(t, x.as, x.lag)
				if slices.Equal(got, right) {
					t.Errorf("%v late: the results are right: %q", x.lag, got)
				}
				if !strings.Contains(alerts, "records of "+c.slow.topic+" "+x.cause) || !strings.Contains(alerts, x.cured) {
					t.Errorf("%v late: want an alert with %q and %q, got %q", x.lag, x.cause, x.cured, alerts)
				}
			}
		})
	}
}

func TestHarmlessDisorderFiresNoAlert(t *testing.T) {
	sum := func(a, b event) event { return event{N: a.N + b.N} }
	before := []step{{"in", 15 * second, "order"}}
	for name, c := range map[string]twoProducers{
		"count": {func(b *topology.Builder, in, _ topic) {
			b.Stream(in).GroupByKey().Count("n", few).MapValues(text).To(out)
		}, slowOrder, quickPayment},
		"count with a TTL that lasts": {countsWithTTL(hour), slowOrder, quickPayment},
		"AnyOrder": {func(b *topology.Builder, in, _ topic) {
			b.Stream(in).GroupBy(byID, topology.AnyOrder()).Reduce("r", few, sum).MapValues(number).To(out)
		}, slowOrder, quickPayment},
		"Table": {func(b *topology.Builder, _, rows topic) {
			b.Table("rows", rows, few).MapValues(number).To(out)
		}, slowRow, []step{firstRow}},
		"processor, key in order":     {lastKinds, slowPayment, before},
		"timer, canceled in time":     {timeOuts(15 * second), slowPayment, before},
		"timer that is due when set":  {timeOuts(500 * ms), slowOrder, before},
		"timer that was postponed":    {timeOuts(10 * second), slowOrder, append(before, step{"in", soonAfter - 10*second, "order"})},
		"timeout, canceled in time":   {timesOutBySequence, slowOrder, []step{{"in", 28 * second, "paid"}, {"in", 5 * second, "order"}}},
		"join with an unchanged row":  {joinsTable, slowOrder, []step{firstRow}},
		"join that waits for its row": {joinsWithin, slowOrder, []step{newRow}},
		"JoinAsOf, slow order":        {joinsAsOf, slowOrder, []step{firstRow, newRow}},
		"InOrder": {func(b *topology.Builder, in, _ topic) {
			b.Stream(in).InOrder("sorted", 7*second).GroupByKey().Reduce("r", few, mix).MapValues(number).To(out)
		}, slowOrder, quickPayment},
	} {
		t.Run(name, func(t *testing.T) {
			right, _ := c.play(t, asDeclared, 0)
			for lag, as := range map[time.Duration]func(topic) topic{1500 * ms: topic.InLogOrder, 5500 * ms: asDeclared} {
				got, alerts := c.play(t, as, lag)
				if alerts != "" || len(got) == 0 != (len(right) == 0) || len(got) > 0 && got[len(got)-1] != right[len(right)-1] {
					t.Errorf("%v late: got %q and the alerts %q, want the last of %q and none", lag, got, alerts, right)
				}
			}
		})
	}
}

func TestRowOutOfOrderFiresNoAlertIfNoRecordOfItsKeyWasJoined(t *testing.T) {
	c := twoProducers{joinsTable, slowRow, []step{firstRow, {"in", 15 * second, ""}}}
	if _, alerts := c.play(t, topic.InLogOrder, 1500*ms); alerts != "" {
		t.Error(alerts)
	}
}

func TestAlertNamesTheStepThatSorts(t *testing.T) {
	late := twoProducers{func(b *topology.Builder, in, _ topic) {
		kinds(unpaidByTimer(b.Stream(in).InOrder("sorted", 3*second), 10*second, processor.StreamTime))
	}, slowOrder, quickPayment}
	if got, alerts := late.play(t, asDeclared, 5500*ms); len(got) != 1 || !strings.Contains(alerts, "raise the wait of") {
		t.Errorf("too late for InOrder: got %q and the alerts %q", got, alerts)
	}
	if _, alerts := changedByDisorder["Reduce"].play(t, asDeclared, 5500*ms); !strings.Contains(alerts, "AnyOrder()") {
		t.Errorf("for Reduce: %q", alerts)
	}
	inWorld(t, 1, func(w *world) { // Build never sorts this table
		w.Create("prices", 1, "cleanup.policy", "compact")
		prices := timed("prices")
		w.start(kolk.Config{}, strict(func(b *topology.Builder) {
			numbers(b.Stream(in).LeftJoinTable(b.Table("prices", prices, few, topology.SourceIsChangelog()), withRow))
		}))
		w.sendLagged(lagged{in, event{ID: "tea", At: w.at(soonAfter)}, 0},
			lagged{prices, event{ID: "jam", At: w.at(slowAt + 3*second)}, 0},
			lagged{prices, event{ID: "tea", At: w.at(slowAt)}, 5 * second})
		w.Wait(3 * second)
		w.expectAlert("records of prices are out of order", "a WaitFor of at least 4s")
	})
	for _, c := range []struct {
		declare func(job) job
		from    topic
		says    string // nothing if there is no notice
	}{
		{strict, topology.JSONTopic[event]("in"), "give in TimedBy, or TimedByTimestamp"},
		{func(j job) job { return strictWithin(0, j) }, in, "raise the argument of NewStrict to at least 2s"},
		{func(j job) job { return j }, in, ""}, // NewUnordered
	} {
		inWorld(t, 1, func(w *world) {
			w.start(kolk.Config{}, c.declare(func(b *topology.Builder) { lastKinds(b, c.from, rows) }))
			w.Wait(5 * second)
			for _, at := range []time.Time{w.at(5 * second), w.at(4 * second)} {
				w.produce(written(in, event{ID: "tea", At: at}, at))
			}
			if c.says == "" {
				w.expectNoNotice()
			} else {
				w.expectAlert(c.says)
			}
		})
	}
}

// Each device reports every 10 s, and a timer tells of 30 s of silence. One uploads 40 s late.
func TestLateDeviceFiresNoTimerInSilence(t *testing.T) {
	for _, delay := range []time.Duration{minute, 2 * second} {
		inWorld(t, 1, func(w *world) {
			w.start(kolk.Config{}, strictWithin(delay, func(b *topology.Builder) { timeOuts(30*second)(b, in, rows) }))
			var all []lagged
			for at := 10 * second; at < 200*second; at += 10 * second {
				all = append(all, lagged{in, event{ID: "prompt", Kind: "order", At: w.at(at)}, 0},
					lagged{in, event{ID: "late", Kind: "order", At: w.at(at + second)}, 40 * second})
			}
			w.sendLagged(all...)
			if w.Wait(delay + second); delay == minute {
				w.expect()
				w.expectNoNotice()
				return
			}
			if !slices.Contains(w.lines(), "late=unpaid") {
				w.T.Error("no timer has fired")
			}
			w.expectAlert("records of in have taken up to 41s", "after later records or timers of their key")
		})
	}
}
