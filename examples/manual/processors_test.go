package manual

import (
	"fmt"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

var lastReadings = store.NewKeyValue("last-readings", serde.String(), serde.Int64(), store.FiniteKeys(10_000))

type meterUsage struct{}

func (meterUsage) Process(ctx *processor.Context[string, int64], r processor.Record[string, int64]) error {
	readings := ctx.Store(lastReadings)
	if last, found := readings.Get(r.Key); found {
		ctx.Forward(r.WithValue(r.Value - last))
	}
	readings.Put(r.Key, r.Value)
	return nil
}

func Example_processorsStore() {
	meters, usage := topology.JSONTopic[int64]("meters"), topology.JSONTopic[int64]("usage")
	b := topology.New()
	b.Stream(meters).Process("usage", func() meterUsage { return meterUsage{} }, lastReadings).To(usage)

	d := topologytest.Must(b.Build())
	for _, reading := range []int64{100, 130, 135} {
		d.Input(meters).Send("kitchen", reading)
	}
	for _, r := range d.Output(usage).Take() {
		fmt.Println(r.Key, r.Value)
	}
	// Output:
	// kitchen 30
	// kitchen 5
}

var deadlines = store.NewTimers("deadlines", serde.String())

type watch struct{ timers *store.Timers[string] }

func (w *watch) Init(ctx *processor.Context[string, string]) error {
	w.timers = ctx.Timers(deadlines, processor.StreamTime, func(machine, _ string, at time.Time) error {
		ctx.Forward(processor.Record[string, string]{Key: machine, Value: "quiet", Time: at})
		return nil
	})
	return nil
}

func (w *watch) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	if due := r.Time.Add(time.Minute); due.After(ctx.StreamTime()) { // a timer in the past would fire at once
		w.timers.Set(r.Key, "quiet", due)
	}
	return nil
}

func Example_processors() {
	beats, alarms := topology.JSONTopic[string]("beats").TimedByTimestamp(), topology.JSONTopic[string]("alarms")
	b := topology.NewStrict(90 * time.Second) // how late a machine may upload
	b.Stream(beats).Process("watch", func() *watch { return new(watch) }, deadlines).To(alarms)

	d := topologytest.Must(b.Build())
	d.Input(beats).SendAt(d.At(0), "pump", "ok")
	d.AdvanceEventTime(d.At(3 * time.Minute))
	fmt.Println(d.Output(alarms).Map())
	// Output:
	// map[pump:quiet]
}

// The pump beats every 20 s and uploads at once. So does the fan, but it uploads as the case says.
func TestWatchReportsNoMachineThatUploadsLate(t *testing.T) {
	for name, c := range map[string]struct {
		arrival func(second int) int
		alarms  int
	}{
		"80 s late": {func(s int) int { return s + 80 }, 0},
		"offline for five minutes": {func(s int) int {
			if s > 100 {
				return max(s, 400)
			}
			return s
		}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			beats, alarms := topology.JSONTopic[string]("beats").TimedByTimestamp(), topology.JSONTopic[string]("alarms")
			b := topology.NewStrict(90 * time.Second)
			b.Stream(beats).Process("watch", func() *watch { return new(watch) }, deadlines).To(alarms)
			d := topologytest.Must(b.Build())
			for now, fan := 0, 0; fan < 600; now += 20 {
				if now < 600 {
					d.Input(beats).SendAt(d.At(time.Duration(now)*time.Second), "pump", "ok")
				}
				for ; fan < 600 && c.arrival(fan) <= now; fan += 20 {
					d.Input(beats).SendAt(d.At(time.Duration(fan)*time.Second), "fan", "ok")
				}
			}
			if got := d.Output(alarms).Take(); len(got) != c.alarms {
				t.Errorf("the alarms are %v, want %d", got, c.alarms)
			}
		})
	}
}
