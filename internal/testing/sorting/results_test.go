//go:build scenarios

package sorting

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

// Two shops write rates, and both keep to the delay. Unsorted, the quick shop's row would take the
// partition past the payment, which would then miss the slow shop's row.
func TestJoinFindsTheRowOfASlowerProducer(t *testing.T) {
	rates, payments := timed("rates"), timed("payments")
	fees := topology.JSONTopic[int]("fees")
	b := topology.NewStrict(5 * time.Second)
	history := b.VersionedTable("rates", rates, few, time.Hour)
	b.Stream(payments).JoinAsOf(history, func(cents, percent amount) int { return cents.N * percent.N / 100 }).To(fees)
	top, err := b.Build()
	d := topologytest.Must(top, err, topologytest.MaxIdle(5*time.Second))

	d.Input(rates).Send("slow", amount{N: 2, At: d.At(0)})
	d.Advance(10 * time.Second)
	d.Input(payments).Send("slow", amount{N: 1000, At: d.At(10 * time.Second)})
	d.Advance(time.Second)
	d.Input(rates).Send("quick", amount{N: 1, At: d.At(11 * time.Second)})
	d.Advance(time.Second)
	d.Input(rates).Send("slow", amount{N: 3, At: d.At(9 * time.Second)}) // has taken three seconds
	d.Advance(time.Minute)

	if got := d.Output(fees).Map()["slow"]; got != 30 {
		t.Errorf("the fee is %d, want 30", got)
	}
}

var orderEvents = topology.JSONTopic[string]("events").TimedByTimestamp()

// A restaurant accepts after 300 ms, and its service publishes sooner than checkout does.
func sendSwapped(d *topologytest.Driver) {
	d.Input(orderEvents).SendAt(d.At(300*time.Millisecond), "o1", "accepted")
	d.Input(orderEvents).SendAt(d.At(0), "o1", "placed")
	d.End()
}

func TestAcceptedOrderRaisesNoAlert(t *testing.T) {
	is := func(what string) func(string) bool { return func(e string) bool { return e == what } }
	alerts := topology.JSONTopic[string]("alerts")
	b := topology.NewStrict(5 * time.Second)
	b.DefaultJSON()
	ignored := topology.First("placed", is("placed")).ThenNot("accepted", is("accepted")).Within(2 * time.Minute)
	b.Stream(orderEvents).
		Sequence("late", ignored, func(string, topology.Match[string]) string { return "not accepted" }).To(alerts)
	d := topologytest.Must(b.Build())
	d.Input(orderEvents).SendAt(d.At(0), "ignored", "placed")
	sendSwapped(d)
	if got := d.Output(alerts).Map(); len(got) != 1 || got["ignored"] == "" {
		t.Errorf("the alerts are %v, want one for the ignored order", got)
	}
}

func TestStatusIsTheEventThatOccurredLast(t *testing.T) {
	b := topology.NewStrict(5 * time.Second)
	b.DefaultJSON()
	status := b.Stream(orderEvents).ToTable("status", few).Store()
	d := topologytest.Must(b.Build())
	sendSwapped(d)
	if got, _, _ := d.Store(status).Get(t.Context(), "o1"); got != "accepted" {
		t.Errorf("the status is %q, want accepted", got)
	}
}

// Two meters send every 10 s. One uploads 40 s late, within the declared minute. Only a third falls silent.
func TestLateDeviceFiresNoFalseTimer(t *testing.T) {
	b := topology.NewStrict(time.Minute)
	send(silences(b.Stream(in), 30*time.Second))
	top, err := b.Build()
	d := topologytest.Must(top, err, topologytest.MaxIdle(time.Minute))
	d.Input(in).Send("broken", amount{At: d.At(0)})
	for now := time.Duration(0); now < 5*time.Minute; now += 10 * time.Second {
		d.Input(in).Send("prompt", amount{At: d.At(now)})
		d.Input(in).Send("late", amount{At: d.At(now - 40*time.Second)})
		d.Advance(10 * time.Second)
	}
	if got := d.Output(out).Map(); len(got) != 1 || got["broken"] == "" {
		t.Errorf("the alarms are %v, want one for the broken meter", got)
	}
}

var counts = topology.JSONTopic[int64]("counts")

// countByMinute counts all records in one task. The topic to it is not sorted.
func countByMinute(s stream) {
	s.GroupBy(func(string, amount) string { return "all" }).Windowed(window.Tumbling(time.Minute)).Count("n").Final().
		Map(func(k window.Key[string], n int64) (string, int64) { return k.Start().UTC().Format("15:04"), n }).To(counts)
}

// After a jump in time, one task fires all its timers before another fires any.
func TestWindowCountsTheTimersOfAllPartitions(t *testing.T) {
	top := build(t, func(b *builder) { countByMinute(silences(b.Stream(in), time.Hour)) })
	d := topologytest.New(t, top, topologytest.Partitions(4))
	want := make(map[string]int64)
	for i := range 12 {
		d.Input(in).Send(fmt.Sprint("k", i), amount{At: d.At(time.Duration(i) * time.Minute)})
		want[fmt.Sprintf("01:%02d", i)] = 1
	}
	d.Input(in).Send("next day", amount{At: d.At(24 * time.Hour)})
	d.Advance(time.Minute) // for the tasks that the jump has not reached
	d.Advance(time.Minute)
	if got := d.Output(counts).Map(); !maps.Equal(got, want) {
		t.Errorf("the counts are %v, want %v", got, want)
	}
}

func TestRecordClosesAWindowBehindQuietPartitionsAtOnce(t *testing.T) {
	top := build(t, func(b *builder) { countByMinute(located(b.Stream(in))) })
	d := topologytest.New(t, top, topologytest.Partitions(4))
	for i := range 12 {
		d.Input(in).Send(fmt.Sprint("k", i), amount{At: d.At(time.Duration(i) * time.Second)})
	}
	d.Input(in).Send("later", amount{At: d.At(3 * time.Minute)})
	if got := d.Output(counts).Map(); len(got) != 1 || got["00:00"] != 12 {
		t.Errorf("the counts are %v, want 12 in the first minute", got)
	}
}
