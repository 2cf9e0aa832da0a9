//go:build scenarios

package disputes

import (
	"fmt"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// With two partitions, each of these keys has one of its own.
const busy, quiet = "a", "d"

// A build is right with the factor 1.
type build = func(factor int64) job

func inTwoPartitions(t *testing.T, body func(w *world)) {
	topics := map[string]int32{"usage": 2, "prices": 2, "invoices": 1, "silent": 1}
	apptest.Run(t, topics, func(w *apptest.World) {
		body(&world{World: w, commitEvery: time.Second})
	})
}

// serve runs an instance while live is called, and then until it has released all records.
func (w *world) serve(declare job, live func()) {
	instance := w.Start(w.builder(declare), w.config()).Ready()
	live()
	w.Wait(15*time.Second + w.closeIdle)
	w.OK(instance.Stop())
	for _, p := range w.Fake.PartitionInfos("usage") {
		if p.HighWatermark == 0 {
			w.T.Fatal("all keys are in one partition")
		}
	}
}

// traffic sends one record of the quiet key, and one of the busy key every five seconds.
func (w *world) traffic() {
	w.send(usage, quiet, 1, 0)
	for i := range int64(8) {
		w.send(usage, busy, i+1, 0)
		w.Wait(5 * time.Second)
	}
}

func times(factor int64) func(int64) int64 { return func(n int64) int64 { return n * factor } }

func multiply(a, b int64) int64 { return a * b }

func sorting(factor int64) job {
	return func(b *topology.Builder) {
		b.Stream(usage).InOrder("sorted", 2*time.Second).MapValues(times(factor)).To(invoices)
	}
}

func ordered(declare build) build {
	return func(factor int64) job {
		return func(b *topology.Builder) {
			apptest.Strict(b)
			declare(factor)(b)
		}
	}
}

func TestNudgeThatPassesNoRecordIsNoExcuse(t *testing.T) {
	inTwoPartitions(t, func(w *world) {
		w.closeIdle = 15 * time.Second
		w.serve(ordered(sorting)(1), w.traffic)
		w.command(0, ordered(sorting)(1), "reconcile")
		w.command(verbs.Negative, ordered(sorting)(2), "reconcile").Lacks("unknown")
	})
}

// The second record of the quiet key comes after CloseIdle has closed its window.
func TestRecordAfterCloseIdleIsNoDifference(t *testing.T) {
	summing := func(factor int64) job {
		return func(b *topology.Builder) {
			sendFinals(b.Stream(usage).MapValues(times(factor)).GroupByKey().
				Windowed(window.Tumbling(10*time.Second).Grace(0)).Reduce("sums", add))
		}
	}
	inTwoPartitions(t, func(w *world) {
		w.closeIdle = 15 * time.Second
		w.serve(ordered(summing)(1), func() {
			w.traffic()
			w.send(usage, quiet, 1, -40*time.Second)
		})
		w.command(verbs.CannotTell, ordered(summing)(1), "reconcile --topic invoices", "CloseIdle", "unknown "+quiet)
	})
}

func pricedAsOf(repartitions bool) build {
	return ordered(func(factor int64) job {
		return func(b *topology.Builder) {
			sorted := b.Stream(usage).InOrder("sorted", 10*time.Second)
			if repartitions {
				sorted = sorted.Repartition("again")
			}
			sorted.JoinAsOf(b.VersionedTable("prices", prices, few, time.Hour), multiply).
				MapValues(times(factor)).To(invoices)
		}
	})
}

// trafficWithPrices is traffic with a new price before each record.
func (w *world) trafficWithPrices() {
	w.send(prices, quiet, 1, 0)
	w.send(usage, quiet, 1, 0)
	for i := range int64(8) {
		w.send(prices, busy, i+1, 0)
		w.Wait(time.Second)
		w.send(usage, busy, 1, 0)
		w.Wait(4 * time.Second)
	}
}

func TestDelayBeforeJoinAsOfIsNoExcuse(t *testing.T) {
	for _, repartitions := range []bool{false, true} {
		t.Run(fmt.Sprint("repartitions=", repartitions), func(t *testing.T) {
			inTwoPartitions(t, func(w *world) {
				declare := pricedAsOf(repartitions)
				w.maxIdle = time.Second
				w.serve(declare(1), w.trafficWithPrices)
				w.command(0, declare(1), "reconcile")
				w.command(verbs.Negative, declare(2), "reconcile --topic invoices").Lacks("unknown")
			})
		})
	}
}

// The task of the join writes no topic of the user, so its offsets have no remarks.
func TestDelayBeforeJoinAsOfIsNoExcuseForARegroupedSum(t *testing.T) {
	declare := ordered(func(factor int64) job {
		return func(b *topology.Builder) {
			b.Stream(usage).InOrder("sorted", 10*time.Second).
				JoinAsOf(b.VersionedTable("prices", prices, few, time.Hour), multiply).
				Map(func(_ string, n int64) (string, int64) { return "site", n * factor }).
				GroupByKey(topology.AnyOrder()).Reduce("sums", few, add)
		}
	})
	inTwoPartitions(t, func(w *world) {
		w.maxIdle = time.Second
		w.serve(declare(1), w.trafficWithPrices)
		w.command(0, declare(1), "reconcile")
		w.command(verbs.Negative, declare(2), "reconcile").Lacks("unknown")
	})
}

// A nudge releases a record before a backdated row comes, which the recomputation takes first.
func TestDelayBeforeJoinAsOfExcusesABackdatedRow(t *testing.T) {
	for _, backdated := range []int64{3, 2} { // 2 repeats the last value, with an earlier time
		inTwoPartitions(t, func(w *world) {
			declare := pricedAsOf(false)
			w.closeIdle = 15 * time.Second
			w.serve(declare(1), func() {
				w.send(prices, quiet, 1, -30*time.Minute) // a record without a row would be an excuse too
				w.send(prices, busy, 1, -30*time.Minute)
				w.send(usage, quiet, 1, 0)
				w.send(usage, busy, 1, 0)
				w.Wait(40 * time.Second)
				w.send(prices, busy, 2, 0)
				w.send(prices, busy, backdated, -time.Minute)
				w.Wait(time.Second)
				w.send(usage, busy, 1, 0)
			})
			w.command(verbs.CannotTell, declare(1), "reconcile --topic invoices", "is not promised")
		})
	}
}

var (
	silent    = topology.NewTopic("silent", serde.String(), serde.Int64())
	deadlines = store.NewTimers("deadlines", serde.String())
)

// watch reports a key that has had no record for some time.
type watch struct {
	after  time.Duration
	timers *store.Timers[string]
}

func (w *watch) Init(ctx *processor.Context[string, int64]) error {
	w.timers = ctx.Timers(deadlines, processor.StreamTime, func(key, _ string, at time.Time) error {
		ctx.Forward(processor.Record[string, int64]{Key: key, Value: w.after.Milliseconds(), Time: at})
		return nil
	})
	return nil
}

func (w *watch) Process(ctx *processor.Context[string, int64], r processor.Record[string, int64]) error {
	if due := r.Time.Add(w.after); due.After(ctx.StreamTime()) {
		w.timers.Set(r.Key, "silent", due)
	}
	return nil
}

// metering has the shape of examples/devices.
func metering(factor int64) job {
	return func(b *topology.Builder) {
		sorted := b.Stream(usage).Deduplicate("seen", 10*time.Second, func(_ string, n int64) int64 { return n }).
			JoinAsOf(b.VersionedTable("prices", prices, few, time.Hour), multiply).
			InOrder("sorted", 10*time.Second)
		after := time.Duration(6+factor) * time.Second
		sorted.Process("watch", func() *watch { return &watch{after: after} }, deadlines).To(silent)
		sendFinals(sorted.Map(func(_ string, n int64) (string, int64) { return "site", n * factor }).GroupByKey().
			Windowed(window.Tumbling(10*time.Second).Grace(time.Second)).Reduce("energy", add))
	}
}

func TestStrictServiceWithTimersGetsAVerdict(t *testing.T) {
	inTwoPartitions(t, func(w *world) {
		w.maxDelay, w.closeIdle = 2*time.Second, 25*time.Second
		w.send(prices, quiet, 1, -time.Minute)
		w.send(prices, busy, 1, -time.Minute)
		w.serve(metering(1), func() {
			w.send(usage, busy, 300, 0)
			w.send(usage, busy, 400, -time.Hour) // it is dropped, and so makes no window late
			w.traffic()
			w.send(prices, busy, 2, -time.Second)
			w.send(usage, busy, 100, 0)
			w.send(usage, busy, 100, 0)
			w.send(usage, busy, 200, -3*time.Second)
		})
		w.command(0, metering(1), "reconcile")
		for _, topic := range []string{"silent", "invoices"} {
			w.command(verbs.Negative, metering(2), "reconcile --topic "+topic).Lacks("unknown")
		}
	})
}

// Without ordering, the other orders of the partitions would not recognize the wrong date.
func TestRecordWithAWrongDateIsNoExcuse(t *testing.T) {
	inTwoPartitions(t, func(w *world) {
		began := time.Now()
		timed := usage.TimedBy(func(_ string, n int64) time.Time { return began.Add(time.Duration(n) * time.Second) })
		summing := func(factor int64) job {
			return func(b *topology.Builder) {
				b.Stream(timed).InOrder("sorted", time.Second).
					Map(func(_ string, n int64) (string, int64) { return "site", n * factor }).
					GroupByKey().Windowed(hour).Reduce("energy", add)
			}
		}
		send := func(key string, ahead int64) { w.send(usage, key, int64(time.Since(began).Seconds())+ahead, 0) }
		w.maxDelay, w.closeIdle = 2*time.Second, 10*time.Second
		w.serve(summing(1), func() {
			send(quiet, 0)
			for _, ahead := range []int64{0, 70, 0, 0, 0} {
				send(busy, ahead)
				w.Wait(time.Second)
			}
			w.Wait(80 * time.Second)
			send(busy, 0)
		})
		w.command(0, summing(1), "reconcile")
		w.command(verbs.Negative, summing(2), "reconcile")
	})
}
