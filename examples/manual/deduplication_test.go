package manual

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

func Example_deduplication() {
	payments, unique := topology.JSONTopic[int64]("payments"), topology.JSONTopic[int64]("unique")
	b := topology.New()
	b.Stream(payments).
		Deduplicate("seen", time.Hour, func(id string, _ int64) string { return id }).
		To(unique)

	d := topologytest.Must(b.Build())
	in := d.Input(payments)
	in.SendAt(d.At(0), "p1", 500)
	in.SendAt(d.At(time.Minute), "p1", 500) // the producer has retried
	in.SendAt(d.At(2*time.Minute), "p2", 200)
	in.SendAt(d.At(2*time.Hour), "p1", 500) // more than an hour after the first
	for _, r := range d.Output(unique).Take() {
		fmt.Println(r)
	}
	// Output:
	// p1=500 at 2026-01-01T00:00:00.000Z
	// p2=200 at 2026-01-01T00:02:00.000Z
	// p1=500 at 2026-01-01T02:00:00.000Z
}

func Example_deduplicationInOrder() {
	events, sorted := topology.JSONTopic[string]("events"), topology.JSONTopic[string]("sorted")
	b := topology.New()

	b.Stream(events).InOrder("sorted", time.Minute).To(sorted)

	d := topologytest.Must(b.Build())
	in := d.Input(events)
	in.SendAt(d.At(20*time.Second), "o1", "shipped")
	in.SendAt(d.At(10*time.Second), "o1", "paid") // out of order
	in.SendAt(d.At(2*time.Minute), "o2", "paid")  // releases both, and waits itself
	for _, r := range d.Output(sorted).Take() {
		fmt.Println(r)
	}
	// Output:
	// o1=paid at 2026-01-01T00:00:10.000Z
	// o1=shipped at 2026-01-01T00:00:20.000Z
}

func Example_deduplicationPattern() {
	logins, alerts := topology.JSONTopic[string]("logins"), topology.JSONTopic[string]("alerts")
	b := topology.New()

	guessed := topology.First("failures", func(result string) bool { return result == "failed" }).Times(3).
		Then("success", func(result string) bool { return result == "ok" }).
		Within(10 * time.Minute)
	b.Stream(logins).
		Sequence("guessed", guessed, func(_ string, m topology.Match[string]) string {
			first, last := m.Times()
			return fmt.Sprint("password guessed in ", last.Sub(first))
		}).
		To(alerts)

	d := topologytest.Must(b.Build())
	for minute, result := range []string{"failed", "failed", "failed", "ok"} {
		d.Input(logins).SendAt(d.At(time.Duration(minute)*time.Minute), "ann", result)
	}
	d.Input(logins).Send("bo", "failed")
	d.Input(logins).Send("bo", "ok")
	fmt.Println(d.Output(alerts).Map())
	// Output:
	// map[ann:password guessed in 3m0s]
}

func Example_deduplicationTimeout() {
	reminders := topology.JSONTopic[string]("reminders")
	b := topology.New()

	type event struct {
		Kind string
		At   time.Time
	}
	events := topology.JSONTopic[event]("events").TimedBy(func(_ string, e event) time.Time { return e.At })
	unpaid := topology.First("order", func(e event) bool { return e.Kind == "ordered" }).
		ThenNot("payment", func(e event) bool { return e.Kind == "paid" }).
		Within(time.Hour)
	b.Stream(events).
		Sequence("unpaid", unpaid, func(string, topology.Match[event]) string { return "unpaid" }).
		To(reminders)

	d := topologytest.Must(b.Build())
	in := d.Input(events)
	in.Send("o1", event{"ordered", d.At(0)})
	in.Send("o2", event{"paid", d.At(10 * time.Second)}) // has overtaken its order
	in.Send("o2", event{"ordered", d.At(9 * time.Second)})
	in.Send("o3", event{"ordered", d.At(90 * time.Minute)}) // event time passes the deadline of o1
	for _, r := range d.Output(reminders).Take() {
		fmt.Println(r)
	}
	// Output:
	// o1=unpaid at 2026-01-01T01:00:00.000Z
}
