//go:build scenarios

package onelog

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// In these tests, user code stores or changes the timestamp of a tombstone under TimedBy.

var (
	keptRecord = store.NewKeyValue("kept", serde.String(), serde.JSON[event](), few)
	keptTimes  = store.NewTimers("kept-times", serde.Int64())
)

// oneBehind stores each record, and sends it with its own time when the next one comes.
func oneBehind(ctx *processor.Context[string, event], r processor.Record[string, event]) {
	if e, found := ctx.Store(keptRecord).Get("last"); found {
		ctx.Forward(processor.Record[string, event]{Key: e.ID, Time: e.At})
	}
	ctx.Store(keptRecord).Put("last", event{ID: r.Key, At: r.Time})
}

// postponer sends each record with its own time, from a timer.
type postponer struct {
	clock  processor.Clock
	timers *store.Timers[int64]
}

func (p *postponer) Init(ctx *processor.Context[string, event]) error {
	p.timers = ctx.Timers(keptTimes, p.clock, func(ms int64, key string, _ time.Time) error {
		ctx.Forward(processor.Record[string, event]{Key: key, Time: time.UnixMilli(ms)})
		return nil
	})
	return nil
}

func (p *postponer) Process(ctx *processor.Context[string, event], r processor.Record[string, event]) error {
	now := slices.MinFunc([]time.Time{r.Time, ctx.StreamTime()}, time.Time.Compare)
	if p.clock == processor.WallTime {
		now = time.Now()
	}
	p.timers.Set(r.Time.UnixMilli(), r.Key, now.Add(30*second))
	return nil
}

// The second tombstone moves the partition's time, while the first is still in the store.
func TestNextOwnerKnowsTheFirstImportedTombstone(t *testing.T) {
	hourly := countHeld(rows, func(t rowTable) stream {
		known := changes(t).Filter(func(key string, _ event) bool { return key != "unknown" })
		return known.Process("keep", func() each { return oneBehind }, keptRecord).Stream
	}, false)
	inWorld(t, 1, func(w *world) {
		at := func(d time.Duration) time.Time { return w.at(d - 30*day) }
		app := w.start(kolk.Config{}, hourly)
		w.send(rows, event{ID: "jam", At: at(0)}, event{ID: "unknown", At: at(0)})
		w.produce(tombstone(rows, "jam"))
		w.Wait(3 * minute)
		w.produce(tombstone(rows, "unknown"))
		w.Wait(minute)
		w.OK(app.Stop())
		w.start(kolk.Config{}, hourly)
		w.send(rows, event{ID: "tea", At: at(minute)}, event{ID: "end", At: at(3 * hour)},
			event{ID: "later", At: at(3*hour + minute)})
		w.Wait(2 * minute)
		w.expect("jam=02T00:00:00 1", "tea=02T00:00:00 1")
	})
}

func TestTombstoneThatAProcessorHasStoredMakesNoRowLate(t *testing.T) {
	postponed := func(clock processor.Clock) func(rowTable) stream {
		return func(t rowTable) stream {
			return changes(t).Process("keep", func() *postponer { return &postponer{clock: clock} }, keptTimes).Stream
		}
	}
	for name, hold := range map[string]func(rowTable) stream{
		"next record": func(t rowTable) stream {
			return changes(t).Process("keep", func() each { return oneBehind }, keptRecord).Stream
		},
		"wall time":   postponed(processor.WallTime),
		"stream time": postponed(processor.StreamTime),
	} {
		for where, hourly := range map[string]job{
			"alone":           countHeld(rows, hold, false),
			"after a restart": countHeld(rows, hold, false),
			"before a topic":  countHeld(rows, hold, true),
			"beside a stream": countBesideAStream(few, hold),
		} {
			t.Run(name+"/"+where, func(t *testing.T) {
				inWorld(t, 1, func(w *world) {
					at := func(d time.Duration) time.Time { return w.at(d - 30*day) }
					app := w.start(kolk.Config{}, hourly)
					w.send(rows, event{ID: "jam", At: at(0)}, event{ID: "egg", At: at(minute)})
					w.Wait(2 * minute)
					w.produce(tombstone(rows, "jam"))
					w.Wait(15 * second)
					if where == "after a restart" {
						w.OK(app.Stop())
						w.start(kolk.Config{}, hourly)
					}
					w.send(rows, event{ID: "tea", At: at(2 * minute)})
					w.Wait(2 * minute)
					w.send(in, event{ID: "today"})
					w.Wait(2 * minute)
					w.expect()
					w.send(rows, event{ID: "ham", At: at(3 * minute)}, event{ID: "end", At: at(3 * hour)},
						event{ID: "later", At: at(3*hour + minute)})
					w.Wait(2 * minute)
					w.expect("jam=02T00:00:00 1", "egg=02T00:00:00 1", "tea=02T00:00:00 1", "ham=02T00:00:00 1")
				})
			})
		}
	}
}

// twoBehind is oneBehind with a queue of two records.
func twoBehind(ctx *processor.Context[string, event], r processor.Record[string, event]) {
	kept := ctx.Store(keptRecord)
	if e, found := kept.Get("first"); found {
		ctx.Forward(processor.Record[string, event]{Key: e.ID, Time: e.At})
	}
	if e, found := kept.Get("last"); found {
		kept.Put("first", e)
	}
	kept.Put("last", event{ID: r.Key, At: r.Time})
}

// each is a processor that calls a function.
type each func(*processor.Context[string, event], processor.Record[string, event])

func (f each) Process(ctx *processor.Context[string, event], r processor.Record[string, event]) error {
	f(ctx, r)
	return nil
}

func earlierBy(d time.Duration) each {
	return func(ctx *processor.Context[string, event], r processor.Record[string, event]) {
		r.Time = r.Time.Add(-d)
		ctx.Forward(r)
	}
}

type hourEarlier struct{}

func (hourEarlier) Process(ctx *processor.FixedKeyContext[string, event],
	r processor.FixedKeyRecord[string, event]) error {
	r.Time = r.Time.Add(-hour)
	ctx.Forward(r)
	return nil
}

// The processors have yet to send a record of the first window, when the rows are past its end.
func TestTombstoneLetsNoNudgePassAProcessor(t *testing.T) {
	for name, c := range map[string]struct {
		process func(stream) stream
		want    []string
	}{
		"queue": {func(s stream) stream {
			return s.Process("p", func() each { return twoBehind }, keptRecord).Stream
		}, []string{"tea=02T00:00:00 1", "ham=02T00:00:00 1"}},
		"earlier times": {func(s stream) stream {
			return s.Process("p", func() each { return earlierBy(hour) }).Stream
		}, []string{"tea=01T23:00:00 1", "ham=01T23:00:00 1", "egg=01T23:00:00 1"}},
		"earlier times in the task of the window": {func(s stream) stream {
			return s.ProcessValues("p", func() hourEarlier { return hourEarlier{} }).Stream
		}, []string{"tea=01T23:00:00 1", "ham=01T23:00:00 1", "egg=01T23:00:00 1"}},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				at := func(d time.Duration) time.Time { return w.at(d - 30*day) }
				w.send(rows, event{ID: "tea", At: at(10 * minute)})
				w.produce(tombstone(rows, "tea"))
				w.send(rows, event{ID: "ham", At: at(30 * minute)})
				if name == "queue" {
					w.send(rows, event{ID: "end", At: at(3 * hour)})
				}
				w.start(kolk.Config{}, countHeld(rows, func(t rowTable) stream { return c.process(changes(t)) }, false))
				w.Wait(2 * minute)
				if name != "queue" {
					w.send(rows, event{ID: "egg", At: at(40 * minute)}, event{ID: "end", At: at(3 * hour)})
				}
				w.send(rows, event{ID: "later", At: at(3*hour + minute)}, event{ID: "last", At: at(3*hour + 2*minute)})
				w.Wait(2 * minute)
				w.expect(c.want...)
			})
		})
	}
}

// The rows are less than an hour old, so the tombstone's time less an hour is before them.
func TestTombstoneThatIsSetBackBeforeItsPlaceMakesNoRowLate(t *testing.T) {
	for name, earlier := range map[string]func(rowTable) stream{
		"behind a topic": func(t rowTable) stream {
			return changes(t).Process("p", func() each { return earlierBy(hour) }).Stream
		},
		"by a processor with a store": func(t rowTable) stream {
			return changes(t).ProcessValues("p", func() hourEarlier { return hourEarlier{} }, keptRecord).Stream
		},
		"in the task": func(t rowTable) stream {
			return changes(t).ProcessValues("p", func() hourEarlier { return hourEarlier{} }).Stream
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				w.until(10 * minute)
				w.send(rows, event{ID: "tea", At: w.at(-50 * minute)})
				w.produce(tombstone(rows, "tea"))
				w.send(rows, event{ID: "ham", At: w.at(-30 * minute)})
				w.start(kolk.Config{}, countHeld(rows, earlier, false))
				w.Wait(2 * minute)
				w.send(rows, event{ID: "egg", At: w.at(-20 * minute)}, event{ID: "end"})
				w.Wait(2 * minute)
				w.expect("tea=31T22:00:00 1", "ham=31T22:00:00 1", "egg=31T22:00:00 1")
			})
		})
	}
}

// The stream has really read a time among the timestamps of the table's tombstones.
func TestTombstoneDelaysNoWindowOfALiveStreamBehindAProcessor(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.until(hour + 30*second)
		w.send(rows, event{ID: "jam", At: w.at(-30 * day)})
		w.produce(tombstone(rows, "jam"))
		w.send(rows, event{ID: "ham", At: w.at(-30 * day)})
		w.send(in, event{ID: "tea", At: w.at(hour - 10*second)}, event{ID: "egg", At: w.at(hour + 20*second)})
		w.start(kolk.Config{}, strict(func(b *topology.Builder) {
			joined := b.Stream(in).LeftJoinTable(table(b), endLeft)
			earlier := joined.Process("p", func() each { return earlierBy(5 * second) }, keptRecord).Stream
			countHourly(earlier.Filter(func(key string, _ event) bool { return key == "tea" }))
		}))
		w.Wait(2 * minute)
		w.expect("tea=01T00:00:00 1")
	})
}

// The tick of midnight is among the timestamps of the tombstones.
func TestTombstonesDelayNoWindowThatAPeriodicTimerCloses(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.send(rows, event{ID: "tea", At: w.at(-12 * hour)})
		w.produce(tombstone(rows, "jam"))
		w.Wait(30 * second)
		w.produce(tombstone(rows, "egg"))
		w.send(rows, event{ID: "ham", At: w.at(-12 * hour)})
		w.send(in, event{ID: "order", At: w.at(20 * second)})
		w.start(kolk.Config{}, countBesideAStream(few, func(t rowTable) stream {
			return changes(t).Process("tick", func() dayTicker { return dayTicker{} }, keptRecord).Stream
		}))
		w.Wait(2 * minute)
		w.expect("tea=31T12:00:00 1", "ham=31T12:00:00 1")
	})
}

// The rows are always ten minutes old, so their due dates are among the timestamps of tombstones.
func TestChosenTimesAmongThoseOfTombstonesCloseWindows(t *testing.T) {
	for name, c := range map[string]func(stream) stream{
		"MapRecord": func(s stream) stream { return s.MapRecord(withDueDate) },
		"processor": func(s stream) stream { return s.Process("due", func() each { return forwardDue }).Stream },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				w.start(kolk.Config{}, strict(func(b *topology.Builder) {
					teas := c(changes(table(b))).Filter(func(key string, _ event) bool { return key == "tea" })
					finals(teas.GroupByKey().Windowed(window.Tumbling(10 * minute).Grace(0)).Count("n"))
				}))
				for i := range 8 {
					w.until(time.Duration(1+5*i) * minute)
					w.produce(tombstone(rows, "jam"))
					w.send(rows, event{ID: "tea", At: time.Now().Add(-10 * minute)})
				}
				w.Wait(minute)
				w.expect("tea=31T23:50:00 1", "tea=01T00:00:00 2", "tea=01T00:10:00 2", "tea=01T00:20:00 2")
			})
		})
	}
}

func withDueDate(r processor.Record[string, event]) processor.Record[string, event] {
	if r.Key == "tea" {
		r.Time = r.Time.Add(5 * minute)
	} else {
		r.Time = r.Time.Add(-hour)
	}
	return r
}

func forwardDue(ctx *processor.Context[string, event], r processor.Record[string, event]) {
	ctx.Forward(withDueDate(r))
}

func TestRowThatATombstoneReleasesFromAProcessorClosesAWindow(t *testing.T) {
	for age, want := range map[time.Duration]string{30 * day: "tea=01T23:00:00 1", 0: "tea=31T23:00:00 1"} {
		inWorld(t, 1, func(w *world) {
			w.until(15 * minute)
			w.send(rows, event{ID: "tea", At: w.at(-hour - age)}, event{ID: "jam", At: w.at(-age)})
			w.produce(tombstone(rows, "jam"))
			w.start(kolk.Config{}, countHeld(rows, func(t rowTable) stream {
				return changes(t).Process("keep", func() each { return oneBehind }, keptRecord).Stream
			}, false))
			w.Wait(2 * minute)
			w.expect(want)
		})
	}
}

func setBack(s stream, d time.Duration) stream {
	return s.MapRecord(func(r processor.Record[string, event]) processor.Record[string, event] {
		r.Time = r.Time.Add(-d)
		return r
	})
}

func TestPunctualTombstoneClosesAWindowAlthoughAFunctionSetsTimesBack(t *testing.T) {
	for name, declare := range map[string]job{
		"before a topic": func(b *topology.Builder) {
			countHourly(setBack(changes(table(b)), 5*second).Repartition("moved"))
		},
		"to the full hour": func(b *topology.Builder) {
			countHourly(changes(table(b)).MapRecordValues(
				func(r processor.FixedKeyRecord[string, event]) processor.FixedKeyRecord[string, event] {
					r.Time = r.Time.Truncate(hour)
					return r
				}))
		},
		"in another branch": func(b *topology.Builder) {
			s := changes(table(b))
			setBack(s, hour).To(other)
			countHourly(s)
		},
		"beside an import": func(b *topology.Builder) {
			joined := changes(table(b)).LeftJoinTable(b.Table("imported", in, few), endLeft)
			countHourly(setBack(joined, 5*second).Repartition("moved"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				w.until(58 * minute)
				w.send(in, event{ID: "jam", At: w.at(-30 * day)})
				w.produce(tombstone(in, "jam"))
				w.send(in, event{ID: "ham", At: w.at(-30 * day)})
				w.start(kolk.Config{}, strict(declare))
				w.send(rows, event{ID: "tea", At: time.Now().Add(-5 * ms)})
				w.until(61 * minute)
				w.produce(tombstone(rows, "tea"))
				w.Wait(2 * minute)
				w.expect("tea=01T00:00:00 1")
			})
		})
	}
}

func TestTombstoneWithinALongDelayClosesAWindowAlthoughAFunctionSetsTimesBack(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.until(63 * minute)
		w.start(kolk.Config{}, strictWithin(10*minute, func(b *topology.Builder) {
			countHourly(setBack(changes(b.Table("prices", rows.InLogOrder(), few)), 5*second).Repartition("moved"))
		}))
		w.send(rows, event{ID: "tea", At: w.at(58 * minute)})
		w.until(80 * minute)
		w.produce(tombstone(rows, "tea"))
		w.Wait(12 * minute)
		w.expect("tea=01T00:00:00 1")
	})
}

// The processor sends only deletes, each with the time of its row.
func TestTombstonesWithTheTimesOfTheirRowsAreNotLate(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		at := func(d time.Duration) time.Time { return w.at(d - 30*day) }
		w.send(rows, event{ID: "tea", At: at(10 * minute)}, event{ID: "ham", At: at(20 * minute)},
			event{ID: "end", At: at(3 * hour)})
		w.start(kolk.Config{}, countHeld(rows, func(t rowTable) stream {
			olds := t.Changes(func(_ string, c topology.Change[event]) event {
				return *cmp.Or(c.Old, new(event))
			})
			return olds.Process("p", func() each {
				return func(ctx *processor.Context[string, event], r processor.Record[string, event]) {
					if !r.Value.At.IsZero() {
						r.Time = r.Value.At
						ctx.Forward(r)
					}
				}
			}).Stream
		}, false))
		for _, id := range []string{"tea", "ham", "end"} {
			w.produce(tombstone(rows, id))
			w.Wait(2 * minute)
		}
		w.expect("tea=02T00:00:00 1", "ham=02T00:00:00 1")
	})
}
