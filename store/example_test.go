package store_test

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

var (
	degrees = topology.NewTopic("degrees", serde.String(), serde.Int64()) // by sensor
	alarms  = topology.NewTopic("alarms", serde.String(), serde.Int64())
)

// New sensors keep coming, so the number of keys grows with time. The store forgets a sensor that
// has sent nothing for an hour of event time.
var lastDegrees = store.NewKeyValue("last-degrees", serde.String(), serde.Int64(), store.TTL(time.Hour).Expect(10_000))

// jumps forwards temperatures that are ten degrees above the one before.
type jumps struct{ last store.KeyValue[string, int64] }

func (j *jumps) Init(ctx *processor.Context[string, int64]) error {
	j.last = ctx.Store(lastDegrees)
	return nil
}

func (j *jumps) Process(ctx *processor.Context[string, int64], r processor.Record[string, int64]) error {
	if last, ok := j.last.Get(r.Key); ok && r.Value >= last+10 {
		ctx.Forward(r)
	}
	j.last.Put(r.Key, r.Value)
	return nil
}

// Compare each temperature with the one before.
func ExampleNewKeyValue() {
	b := topology.NewUnordered()
	b.Stream(degrees).Process("jumps", func() *jumps { return new(jumps) }, lastDegrees).To(alarms)

	d := topologytest.Must(b.Build())
	for _, value := range []int64{60, 62, 75, 76} {
		d.Input(degrees).Send("boiler", value)
	}
	fmt.Println(d.Output(alarms).Map())
	// Output: map[boiler:75]
}

// perHour has the power that a meter has used in each hour of the last two days.
var perHour = store.NewWindow("power-per-hour", serde.String(), serde.Int64(), time.Hour, 48*time.Hour)

// excess forwards how much more power was used than in the same hour of the day before.
type excess struct{ hours store.Window[string, int64] }

func (e *excess) Init(ctx *processor.Context[string, int64]) error {
	e.hours = ctx.Store(perHour)
	return nil
}

func (e *excess) Process(ctx *processor.Context[string, int64], r processor.Record[string, int64]) error {
	hour := r.Time.Truncate(time.Hour)
	e.hours.Put(r.Key, hour, r.Value)
	if before, ok := e.hours.Get(r.Key, hour.Add(-24*time.Hour)); ok && r.Value > before {
		ctx.Forward(r.WithValue(r.Value - before))
	}
	return nil
}

// Compare the power that is used in each hour with the day before.
func ExampleNewWindow() {
	power := topology.NewTopic("power", serde.String(), serde.Int64()) // watt hours, by meter
	b := topology.NewUnordered()
	b.Stream(power).Process("excess", func() *excess { return new(excess) }, perHour).To(alarms)

	d := topologytest.Must(b.Build())
	d.Input(power).SendAt(d.At(8*time.Hour), "meter 1", 500)
	d.Input(power).SendAt(d.At(32*time.Hour), "meter 1", 1700)
	fmt.Println(d.Output(alarms).Map())
	// Output: map[meter 1:1200]
}

type booking struct {
	Person   string
	From, To time.Time
}

// booked has the persons who have booked a room, by room and time.
var booked = store.NewSession("booked-rooms", serde.String(), serde.String(), 365*24*time.Hour)

// conflicts forwards bookings for which the room is not free.
type conflicts struct{ rooms store.Session[string, string] }

func (c *conflicts) Init(ctx *processor.Context[string, string]) error {
	c.rooms = ctx.Store(booked)
	return nil
}

func (c *conflicts) Process(ctx *processor.Context[string, string], r processor.Record[string, booking]) error {
	last := r.Value.To.Add(-time.Millisecond) // the end of a session belongs to it
	for _, person := range c.rooms.Find(r.Key, r.Value.From, last) {
		ctx.Forward(r.WithValue(r.Value.Person + " meets " + person))
		return nil
	}
	c.rooms.Put(window.Of(r.Key, r.Value.From, last), r.Value.Person)
	return nil
}

// Find rooms that are booked twice for the same time.
func ExampleNewSession() {
	bookings := topology.NewTopic("bookings", serde.String(), serde.JSON[booking]())
	rejected := topology.NewTopic("rejected", serde.String(), serde.String())
	b := topology.NewUnordered()
	b.Stream(bookings).Process("conflicts", func() *conflicts { return new(conflicts) }, booked).To(rejected)

	d := topologytest.Must(b.Build())
	d.Input(bookings).Send("room 1", booking{"anna", d.At(9 * time.Hour), d.At(10 * time.Hour)})
	d.Input(bookings).Send("room 1", booking{"bert", d.At(10 * time.Hour), d.At(12 * time.Hour)})
	d.Input(bookings).Send("room 1", booking{"carl", d.At(11 * time.Hour), d.At(13 * time.Hour)})
	fmt.Println(d.Output(rejected).Map())
	// Output: map[room 1:carl meets bert]
}

// prices remembers the prices of the last day. The number of shares does not grow with time.
var prices = store.NewVersioned("prices", serde.String(), serde.Int64(), store.FiniteKeys(5000), 24*time.Hour)

// trend forwards how much a price has changed within an hour.
type trend struct {
	prices store.Versioned[string, int64]
}

func (t *trend) Init(ctx *processor.Context[string, int64]) error {
	t.prices = ctx.Store(prices)
	return nil
}

func (t *trend) Process(ctx *processor.Context[string, int64], r processor.Record[string, int64]) error {
	t.prices.Put(r.Key, r.Value, r.Time)
	if before, ok := t.prices.AsOf(r.Key, r.Time.Add(-time.Hour)); ok {
		ctx.Forward(r.WithValue(r.Value - before.Value))
	}
	return nil
}

// Compare each price with the one that was valid an hour ago.
func ExampleNewVersioned() {
	shares := topology.NewTopic("shares", serde.String(), serde.Int64())
	trends := topology.NewTopic("trends", serde.String(), serde.Int64())
	b := topology.NewUnordered()
	b.Stream(shares).Process("trend", func() *trend { return new(trend) }, prices).To(trends)

	d := topologytest.Must(b.Build())
	d.Input(shares).SendAt(d.At(0), "ACME", 100)
	d.Input(shares).SendAt(d.At(50*time.Minute), "ACME", 130)
	d.Input(shares).SendAt(d.At(70*time.Minute), "ACME", 140)
	fmt.Println(d.Output(trends).Map())
	// Output: map[ACME:40]
}

// Delete the row of a sensor that has sent nothing for an hour.
func ExampleTTL() {
	present := topology.NewTopic("present-degrees", serde.String(), serde.Int64())
	b := topology.NewUnordered()
	b.Table("degrees", degrees, store.TTL(time.Hour)).To(present)

	d := topologytest.Must(b.Build())
	in := d.Input(degrees)
	in.SendAt(d.At(0), "roof", 31)
	in.SendAt(d.At(0), "cellar", 14)
	in.SendAt(d.At(30*time.Minute), "cellar", 15)
	in.SendAt(d.At(75*time.Minute), "garden", 28)
	fmt.Println(d.Output(present).Map())
	// Output: map[cellar:15 garden:28]
}

var sums = topology.NewTopic("sums", serde.String(), serde.Int64())

// adding adds up the numbers of each key, in a store with the given name.
func adding(name string, opts ...topology.StateOption) (*topology.Topology, error) {
	b := topology.NewUnordered()
	b.Stream(degrees).
		GroupByKey().
		Reduce(name, store.FiniteKeys(100), func(sum, n int64) int64 { return sum + n }, opts...).
		To(sums)
	return b.Build()
}

// upgrade sends a number to one version of an application, and another number to the next version.
func upgrade(next *topology.Topology, err error) {
	d := topologytest.Must(adding("sum"))
	d.Input(degrees).Send("garden", 100)
	if err == nil {
		err = d.Upgrade(next)
	}
	d.Input(degrees).Send("garden", 5)
	fmt.Println(d.Output(sums).Map(), err)
}

// Give a store a better name, and keep its rows.
func ExampleRenamed() {
	upgrade(adding("sum-of-degrees", store.Renamed("sum")))
	// Output: map[garden:105] <nil>
}

// Begin with an empty store, because the old numbers have another unit.
func ExampleVersion() {
	upgrade(adding("sum", store.Version(2)))
	// Output: map[garden:5] <nil>
}
