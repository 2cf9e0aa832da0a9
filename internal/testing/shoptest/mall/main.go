//go:build scenarios

// Command mall is a shop with the operators of a real service, for the pictures of the web page.
// Its look-up has an outage while the file that MALL_OUTAGE names exists.
package main

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

type event struct {
	ID       string `json:"id"`
	Customer string `json:"customer"`
	Plan     string `json:"plan,omitzero"`
	Cents    int64  `json:"cents"`
}

var (
	text      = serde.String()
	events    = serde.JSON[event]()
	windows   = window.Tumbling(5 * time.Second).Grace(time.Second)
	customers = store.FiniteKeys(100_000)
	deadlines = store.NewTimers("deadlines", text)
)

func mall() (*topology.Topology, error) {
	b := topology.NewUnordered()
	b.Default(events)
	seen := b.Stream(topology.NewTopic("events", text, events)).
		Deduplicate("seen", time.Hour, func(_ string, e event) string { return e.ID })
	seen.ProcessValues("watch", func() *watch { return new(watch) }, deadlines).
		To(topology.NewTopic("reminders", text, events))
	seen.FilterValues(func(e event) bool { return e.Cents >= 100 }).
		LookUpAsync("score", topology.Calls{AtOnce: 8, Timeout: time.Second}, score).
		To(topology.NewTopic("risks", text, events))

	plans := b.Table("plans", topology.NewTopic("plans", text, text).Repartitioned(), customers)
	sales := seen.SelectKey(func(_ string, e event) string { return e.Customer }).
		Repartition("by-customer").
		JoinTable(plans, func(e event, plan string) event { return event{e.ID, e.Customer, plan, e.Cents} }).
		GroupByKey()
	sales.Count("purchases", customers).To(topology.NewTopic("totals", text, serde.Int64()))
	spent := sales.Windowed(windows).
		Reduce("spent", func(sum, e event) event { return event{"", e.Customer, e.Plan, sum.Cents + e.Cents} }).
		Final()
	spent.MapValues(func(e event) int64 { return e.Cents }).
		To(topology.NewTopic("spending", window.KeySerde(text, windows), serde.Int64()))
	byPlan := spent.Regroup(func(_ window.Key[string], e event) (string, event) { return e.Plan, e })
	topology.WindowTop(byPlan, "best", 3, func(e event) int64 { return e.Cents }).Final().
		To(topology.NewTopic("leaders", window.KeySerde(text, windows), serde.JSON[[]event]()))
	return b.Build()
}

func score(_ context.Context, _ string, e event) (event, error) {
	if _, err := os.Stat(os.Getenv("MALL_OUTAGE")); err == nil {
		return e, &serde.Outage{Err: errors.New("the risk service answers\n\t503 Service Unavailable")}
	}
	return e, nil
}

// watch sends a reminder some seconds after each event.
type watch struct{ deadlines *store.Timers[string] }

func (w *watch) Init(ctx *processor.FixedKeyContext[string, event]) error {
	w.deadlines = ctx.Timers(deadlines, processor.StreamTime, func(id, _ string, at time.Time) error {
		ctx.Forward(ctx.Record(id, event{ID: id}, at))
		return nil
	})
	return nil
}

func (w *watch) Process(_ *processor.FixedKeyContext[string, event], r processor.FixedKeyRecord[string, event]) error {
	w.deadlines.Set(r.Key(), "remind", r.Time.Add(5*time.Second))
	return nil
}

func main() { cli.Main(cli.Service{Config: kolk.Config{Application: "mall"}, Topology: mall}) }
