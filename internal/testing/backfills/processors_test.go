//go:build scenarios

package backfills

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

type (
	task   = processor.Context[string, int64]
	record = processor.Record[string, int64]
)

// script is a processor whose Init returns the function for its records.
type script struct {
	init    func(*task) func(record)
	process func(record)
}

func (s *script) Init(ctx *task) error {
	s.process = s.init(ctx)
	return nil
}

func (s *script) Process(_ *task, r record) error {
	s.process(r)
	return nil
}

func running(init func(*task) func(record)) func() *script {
	return func() *script { return &script{init: init} }
}

var (
	pending   = store.NewKeyValue("held", serde.String(), serde.Int64(), few)
	expiring  = store.NewKeyValue("held", serde.String(), serde.Int64(), store.TTL(20*time.Minute))
	deadlines = store.NewTimers("deadlines", serde.String())
)

// differences sends the difference to the last reading of a key.
func differences(in topology.Stream[string, int64], readings store.KeyValueHandle[string, int64]) topology.Stream[string, int64] {
	return in.Process("p", running(func(ctx *task) func(record) {
		last := ctx.Store(readings)
		return func(r record) {
			if before, ok := last.Get(r.Key); ok {
				ctx.Forward(r.WithValue(r.Value - before))
			}
			last.Put(r.Key, r.Value)
		}
	}), readings).Stream
}

// trips sends the sum of a key's records once it has had none for some time.
func trips(in topology.Stream[string, int64], clock processor.Clock, idle time.Duration) topology.Stream[string, int64] {
	return in.Process("p", running(func(ctx *task) func(record) {
		open := ctx.Store(pending)
		timers := ctx.Timers(deadlines, clock, func(key, _ string, at time.Time) error {
			total, _ := open.Get(key)
			open.Delete(key)
			ctx.Forward(record{Key: key, Value: total, Time: at})
			return nil
		})
		return func(r record) {
			total, _ := open.Get(r.Key)
			open.Put(r.Key, total+r.Value)
			timers.Set(r.Key, "end", r.Time.Add(idle))
		}
	}), pending, deadlines).Stream
}

// bills has the bug downstream of a processor, whose results also go to a topic of their own.
func bills(process func(topology.Stream[string, int64]) topology.Stream[string, int64]) job {
	return func(b build) {
		priced := process(b.Stream(usage)).MapValues(b.price)
		priced.To(output[string, int64](b, ".table"))
		priced.GroupByKey().Windowed(hourly).Reduce("hours", sum).Final().To(windowed[int64](b, ".finals"))
	}
}

var (
	readingBills = bills(func(in topology.Stream[string, int64]) topology.Stream[string, int64] {
		return differences(in, pending)
	})
	tripBills = bills(func(in topology.Stream[string, int64]) topology.Stream[string, int64] {
		return trips(in, processor.StreamTime, 22*time.Minute)
	})
)

const repairHours = execute + "hours --send-past app.finals"

func TestWindowsDownstreamOfAProcessorAreRepaired(t *testing.T) {
	for name, j := range map[string]job{
		"without timers": readingBills,
		"keyed timers":   tripBills,
		"TTL": bills(func(in topology.Stream[string, int64]) topology.Stream[string, int64] {
			return differences(in, expiring)
		}),
		"punctuator": bills(func(in topology.Stream[string, int64]) topology.Stream[string, int64] {
			return in.Process("p", running(func(ctx *task) func(record) {
				ctx.Every(30*time.Minute, processor.StreamTime, func(now time.Time) error {
					ctx.Forward(record{Key: "ticks", Value: 1, Time: now})
					return nil
				})
				return ctx.Forward
			})).Stream
		}),
	} {
		inWorld(t, name, j, func(w *world) {
			w.isOrdered = true
			w.history()
			untouched := w.keeps("app.table")
			w.exits(0, repairHours, "Output app.table is not corrected", "backfill --all")
			untouched()
			w.equalsTwin(".finals")
			w.continuesLikeTwin()
		})
	}
}

func TestRepairOfAnotherOutputNeedsASavepointAfterRetention(t *testing.T) {
	inWorld(t, "cut input", readingBills, func(w *world) {
		w.isOrdered = true
		w.begin(false)
		w.traffic(30)
		dir := w.savepoint()
		w.traffic(6)
		w.expire(2, 2)
		w.exits(0, "backfill hours --start "+dir, "Output app.table is not corrected", "backfill --all --start SAVEPOINT")
	})
}

// The savepoint has the processor's state, but neither the new store nor its repartition topic.
func TestNewWindowsAfterAProcessorAreFilledFromASavepoint(t *testing.T) {
	inWorld(t, "cut input", func(b build) {
		ended := trips(b.Stream(usage), processor.StreamTime, 22*time.Minute)
		if !b.isOld {
			ended.GroupByKey().Windowed(hourly).Reduce("hours", sum).Final().To(windowed[int64](b, ".finals"))
		}
	}, func(w *world) {
		w.isOrdered = true
		w.begin(true)
		w.traffic(30)
		dir, partial := w.savepoint(), w.rows("ref.finals")
		w.traffic(36) // until the windows that were open at the savepoint have closed
		cut := w.rows("ref.finals")
		w.traffic(36)
		w.deploy(false)
		w.traffic(1)
		w.expire(2, 2)
		w.exits(verbs.Negative, repairHours, "retention has removed records of usage", "--start")
		w.exits(0, repairHours+" --start "+dir)
		w.traffic(24)
		got, filled := w.rows("app.finals"), 0
		for key, want := range w.rows("ref.finals") {
			value, isSent := got[key]
			switch {
			case isSent && (value != want || partial[key] != ""), !isSent && cut[key] == "":
				t.Errorf("window %s: got %q, and the twin has %q", key, value, want)
			case isSent:
				filled++
			}
		}
		if filled < 10 {
			t.Errorf("only %d windows were filled", filled)
		}
	})
}

func TestWallClockTimersUpstreamAreRefused(t *testing.T) {
	const refusal = `processor "p" has wall-clock timers`
	inWorld(t, "started in Init", bills(func(in topology.Stream[string, int64]) topology.Stream[string, int64] {
		return trips(in, processor.WallTime, time.Minute)
	}), func(w *world) {
		w.history()
		w.exits(verbs.Negative, "backfill hours", refusal)
	})
	inWorld(t, "in the advice", bills(func(in topology.Stream[string, int64]) topology.Stream[string, int64] {
		return trips(in.InOrder("sorted", time.Minute), processor.WallTime, time.Minute)
	}), func(w *world) {
		w.deploy(false)
		w.exits(verbs.Negative, "backfill sorted", "run `backfill --all`", "it refuses if a processor has wall-clock timers")
	})
	inWorld(t, "started and stopped by records", bills(func(in topology.Stream[string, int64]) topology.Stream[string, int64] {
		return in.Process("p", running(func(ctx *task) func(record) {
			return func(r record) {
				ctx.Every(time.Second, processor.WallTime, func(time.Time) error { return nil }).Stop()
				ctx.Forward(r)
			}
		})).Stream
	}), func(w *world) {
		w.history()
		defer w.keeps("app-hours-changelog", "app.finals")()
		w.exits(verbs.Negative, repairHours, refusal)
	})
}

// The old build's trips are still open. The recomputation has ended them, so they would count twice.
func TestProcessorWithOtherStateIsRefused(t *testing.T) {
	inWorld(t, "a shorter timeout", func(b build) {
		idle := 22 * time.Minute
		if b.isOld {
			idle = 24 * time.Hour
		}
		trips(b.Stream(usage), processor.StreamTime, idle).GroupByKey().Reduce("s", few, sum)
	}, func(w *world) {
		w.history()
		defer w.keeps("app-s-changelog")()
		w.exits(verbs.Negative, execute+"s", `of processor "p" has other rows than the recomputation`)
	})
}

func TestErasureInAProcessorNeedsALaterSavepoint(t *testing.T) {
	inWorld(t, "an open trip", tripBills, func(w *world) {
		w.isOrdered = true
		w.begin(false)
		w.traffic(20)
		w.sendAt("c1", 1)
		w.exits(0, erase+"--all-stores c1")
		dir := w.savepoint()
		w.traffic(20)
		w.exits(verbs.Negative, "backfill hours", "was erased or set at", "--allow-erased-history")
		defer w.keeps("app.finals")()
		w.exits(0, repairHours+" --start "+dir)
	})
}

// A table needs only the last record of a key, but the processor before it needs each one.
func TestCompactionUpstreamOfAProcessorIsMissingHistory(t *testing.T) {
	inWorld(t, "differences", func(b build) {
		differences(b.Stream(topology.NewTopic("levels", serde.String(), serde.JSON[int64]())), pending).
			ToTable("s", few).Store()
	}, func(w *world) {
		w.Create("levels", 1, "cleanup.policy", "compact")
		w.deploy(false)
		for _, record := range []string{"a=1", "a=2", "a=4", "b=1"} {
			w.Send("levels", record)
		}
		w.Wait(5 * time.Second)
		w.Compact()
		w.needsTheFlag("compaction may have removed records of levels")
	})
}
