package store_test

import (
	"fmt"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

var (
	logins = topology.NewTopic("logins", serde.String(), serde.String())
	alerts = topology.NewTopic("alerts", serde.String(), serde.String())

	devices  = store.NewMap("devices", serde.String(), serde.String(), serde.Bool(), store.TTL(30*24*time.Hour))
	attempts = store.NewList("attempts", serde.String(), serde.String(), store.TTL(time.Minute))
	timeouts = store.NewTimers("timeouts", serde.String())
)

// newDevice reports a device that a user has not used for 30 days.
type newDevice struct{}

func (newDevice) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	if known := ctx.Store(devices); known.Put(r.Key, r.Value, true) {
		ctx.Forward(r.WithValue(fmt.Sprintf("%s is device %d", r.Value, known.Len(r.Key))))
	}
	return nil
}

func ExampleNewMap() {
	b := topology.NewUnordered()
	b.Stream(logins).Process("new-device", func() newDevice { return newDevice{} }, devices).To(alerts)

	d := topologytest.Must(b.Build())
	for _, device := range []string{"phone", "laptop", "phone"} {
		d.Input(logins).Send("ada", device)
	}
	for _, r := range d.Output(alerts).Take() {
		fmt.Println(r.Key, r.Value)
	}
	// Output:
	// ada phone is device 1
	// ada laptop is device 2
}

// burst reports three logins of a user within a minute.
type burst struct{}

func (burst) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	recent := ctx.Store(attempts)
	if recent.Append(r.Key, r.Value); recent.Len(r.Key) < 3 {
		return nil
	}
	var all []string
	for _, device := range recent.All(r.Key) {
		all = append(all, device)
	}
	recent.Clear(r.Key)
	ctx.Forward(r.WithValue(strings.Join(all, ", ")))
	return nil
}

func ExampleNewList() {
	b := topology.NewUnordered()
	b.Stream(logins).Process("burst", func() burst { return burst{} }, attempts).To(alerts)

	d := topologytest.Must(b.Build())
	for i, device := range []string{"phone", "laptop", "tablet", "watch"} {
		d.Input(logins).SendAt(d.At(time.Duration(min(i, 2))*40*time.Second), "ada", device)
	}
	fmt.Println(d.Output(alerts).Map())
	// Output: map[ada:laptop, tablet, watch]
}

// timeout reports a user who has not logged in for an hour.
type timeout struct{ timers *store.Timers[string] }

func (p *timeout) Init(ctx *processor.Context[string, string]) error {
	p.timers = ctx.Timers(timeouts, processor.StreamTime, func(user, name string, at time.Time) error {
		ctx.Forward(processor.Record[string, string]{Key: user, Value: name, Time: at})
		return nil
	})
	return nil
}

func (p *timeout) Process(_ *processor.Context[string, string], r processor.Record[string, string]) error {
	p.timers.Set(r.Key, "away", r.Time.Add(time.Hour))
	return nil
}

func ExampleNewTimers() {
	b := topology.NewUnordered()
	b.Stream(logins).Process("timeout", func() *timeout { return new(timeout) }, timeouts).To(alerts)

	d := topologytest.Must(b.Build())
	d.Input(logins).SendAt(d.At(0), "ada", "phone")
	d.Input(logins).SendAt(d.At(0), "bob", "phone")
	d.Input(logins).SendAt(d.At(30*time.Minute), "bob", "phone")
	d.Input(logins).SendAt(d.At(70*time.Minute), "eve", "phone")
	fmt.Println(d.Output(alerts).Map())
	// Output: map[ada:away]
}
