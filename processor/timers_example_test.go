package processor_test

import (
	"context"
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

var (
	picks     = topology.NewTopic("picks", serde.String(), serde.String())
	reminders = topology.NewTopic("reminders", serde.String(), serde.String())

	carts     = store.NewMap("carts", serde.String(), serde.String(), serde.Int64(), store.TTL(24*time.Hour))
	lastPicks = store.NewList("last-picks", serde.String(), serde.String(), store.TTL(24*time.Hour))
	deadlines = store.NewTimers("deadlines", serde.String())
)

// reminder tells customers of the cart that they have left alone for an hour.
type reminder struct {
	carts     *store.Map[string, string, int64]
	last      *store.List[string, string]
	deadlines *store.Timers[string]
}

func (p *reminder) Init(ctx *processor.Context[string, string]) error {
	p.carts, p.last = ctx.Store(carts), ctx.Store(lastPicks)
	p.deadlines = ctx.Timers(deadlines, processor.StreamTime, func(customer, _ string, at time.Time) error {
		last, _ := p.last.At(customer, -1)
		text := fmt.Sprintf("%d articles, at last %s", p.carts.Len(customer), last)
		ctx.Forward(processor.Record[string, string]{Key: customer, Value: text, Time: at})
		return nil
	})
	return nil
}

func (p *reminder) Process(_ *processor.Context[string, string], r processor.Record[string, string]) error {
	if r.Value == "checkout" {
		p.carts.Clear(r.Key)
		p.deadlines.Cancel(r.Key, "remind")
		return nil
	}
	n, _ := p.carts.Get(r.Key, r.Value)
	p.carts.Put(r.Key, r.Value, n+1)
	if p.last.Append(r.Key, r.Value); p.last.Len(r.Key) > 10 {
		p.last.RemoveFirst(r.Key)
	}
	p.deadlines.Set(r.Key, "remind", r.Time.Add(time.Hour))
	return nil
}

// A processor with a map, a list and a timer for each key.
func Example_timersByKey() {
	b := topology.NewUnordered()
	b.Stream(picks).Process("remind", func() *reminder { return new(reminder) }, carts, lastPicks, deadlines).To(reminders)

	d := topologytest.Must(b.Build())
	in := d.Input(picks)
	in.SendAt(d.At(0), "ada", "tea")
	in.SendAt(d.At(0), "bob", "jam")
	in.SendAt(d.At(10*time.Minute), "ada", "milk")
	in.SendAt(d.At(20*time.Minute), "bob", "checkout")
	in.SendAt(d.At(2*time.Hour), "ada", "tea") // her timer fires first
	fmt.Println(d.Output(reminders).Map())

	for e, err := range d.Store(carts).Elements(context.Background(), "ada") {
		fmt.Println(e.Element, e.Value, err)
	}
	// Output:
	// map[ada:2 articles, at last milk]
	// milk 1 <nil>
	// tea 2 <nil>
}
