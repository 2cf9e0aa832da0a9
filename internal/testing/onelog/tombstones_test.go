//go:build scenarios

package onelog

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

// Under TimedBy, a tombstone has only its Kafka timestamp. In an import, that is today.

func TestImportedTombstoneLetsNoRowExpire(t *testing.T) {
	tables := map[string]func(b *topology.Builder) topology.Table[string, event]{
		"sorted": func(b *topology.Builder) topology.Table[string, event] {
			return b.Table("prices", rows, store.TTL(day))
		},
		"in log order": func(b *topology.Builder) topology.Table[string, event] {
			return b.Table("prices", rows.InLogOrder(), store.TTL(day))
		},
		"behind a repartition topic": func(b *topology.Builder) topology.Table[string, event] {
			return b.Stream(rows).Repartition("first").Repartition("second").ToTable("prices", store.TTL(day))
		},
		"of a pattern": func(b *topology.Builder) topology.Table[string, event] {
			return b.StreamMatching(rows.InLogOrder(), "^rows$", 1).ToTable("prices", store.TTL(day))
		},
	}
	for name, table := range tables {
		priced := strict(func(b *topology.Builder) {
			numbers(b.Stream(in).JoinTable(table(b), func(_, price event) event { return price }))
		})
		for _, then := range []string{"a row", "a pause", "a restart"} {
			t.Run(name+"/"+then, func(t *testing.T) {
				inWorld(t, 1, func(w *world) {
					lastMonth := w.at(-30 * day)
					w.send(rows, event{ID: "tea", N: 1, At: lastMonth})
					w.produce(tombstone(rows, "jam"))
					if then == "a row" {
						w.send(rows, event{ID: "ham", N: 2, At: lastMonth.Add(hour)})
					}
					app := w.start(kolk.Config{}, priced)
					w.Wait(30 * second)
					if then == "a restart" {
						w.OK(app.Stop())
						w.start(kolk.Config{}, priced)
					}
					w.send(in, event{ID: "tea", At: lastMonth.Add(2 * hour)})
					w.Wait(30 * second)
					w.expect("tea=1")
				})
			})
		}
	}
}

func TestImportedTombstoneEndsNeitherAWaitForARowNorAHistory(t *testing.T) {
	price := func(_, price event) event { return price }
	for name, join := range map[string]func(*topology.Builder) stream{
		"wait": func(b *topology.Builder) stream {
			return b.Stream(in).JoinTableWithin("joined", b.Table("prices", rows, few), hour, price)
		},
		"history": func(b *topology.Builder) stream {
			return b.Stream(in).JoinAsOf(b.VersionedTable("prices", rows, few, day), price)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				at := func(d time.Duration) time.Time { return w.at(d - 30*day) }
				w.send(rows, event{ID: "ham", At: at(0)})
				w.produce(tombstone(rows, "jam"))
				w.send(rows, event{ID: "ham", At: at(2 * minute)}, event{ID: "tea", N: 1, At: at(3 * minute)})
				w.start(kolk.Config{}, strict(func(b *topology.Builder) { numbers(join(b)) }))
				if name == "wait" {
					w.send(in, event{ID: "tea", At: at(0)})
				} else {
					w.send(rows, event{ID: "tea", N: 2, At: at(5 * minute)})
					w.Wait(minute)
					w.send(in, event{ID: "tea", At: at(4 * minute)})
				}
				w.Wait(minute)
				w.expect("tea=1")
			})
		})
	}
}

func changes(t topology.Table[string, event]) stream {
	return t.Changes(func(key string, _ topology.Change[event]) event { return event{ID: key} })
}

func TestImportedTombstoneMovesNoClockOfAnOperator(t *testing.T) {
	const counted = "tea=02T00:00:00 3"
	for name, c := range map[string]struct {
		declare job
		want    string
	}{
		"window": {func(b *topology.Builder) { countHourly(changes(table(b))) }, counted},
		"nudge behind a processor": {func(b *topology.Builder) {
			passed := changes(table(b)).ProcessValues("pass", func() relay { return relay{} }).Stream
			countHourly(passed.Filter(func(key string, _ event) bool { return key == "tea" }))
		}, counted},
		"Throttle": {func(b *topology.Builder) {
			numbers(b.Table("prices", rows, few).Throttle("hourly", hour).Stream())
		}, "tea=3"},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				at := func(d time.Duration) time.Time { return w.at(d - 30*day) }
				w.start(kolk.Config{}, strict(c.declare))
				w.send(rows, event{ID: "tea", N: 1, At: at(minute)})
				w.produce(tombstone(rows, "jam"))
				w.send(rows, event{ID: "tea", N: 2, At: at(2 * minute)})
				w.Wait(2 * minute)
				w.send(rows, event{ID: "tea", N: 3, At: at(3 * minute)}, event{ID: "ham", At: at(3 * hour)})
				w.Wait(2 * minute)
				w.expect(c.want)
			})
		})
	}
}

type rowTable = topology.Table[string, event]

// holders send the record of a tombstone in a later step, or after a restart.
var holders = map[string]func(rowTable) stream{
	"call":     func(t rowTable) stream { return slowly(changes(t)) },
	"OnCommit": func(t rowTable) stream { return changes(t.OnCommit()) },
	"Throttle": func(t rowTable) stream { return changes(t.Throttle("seldom", second)) },
	"InOrder":  func(t rowTable) stream { return changes(t).InOrder("sorted", second) },
}

func countHourly(s stream) {
	finals(s.GroupByKey().Windowed(window.Tumbling(hour).Grace(0)).Count("n"))
}

// countHeld counts by the hour what a holder sends for the rows of a topic.
func countHeld(from topic, hold func(rowTable) stream, repartitions bool) job {
	return strict(func(b *topology.Builder) {
		held := hold(b.Table("prices", from, few))
		if repartitions {
			held = held.Repartition("moved")
		}
		countHourly(held)
	})
}

// countBesideAStream is countHeld in a task that also joins a stream with the table.
func countBesideAStream(bound store.Bound, hold func(rowTable) stream) job {
	return strict(func(b *topology.Builder) {
		prices := b.Table("prices", rows, bound)
		b.Stream(in.InLogOrder()).LeftJoinTable(prices, endLeft).To(other)
		countHourly(hold(prices))
	})
}

func TestHeldTombstoneClosesNoWindow(t *testing.T) {
	for name, hold := range holders {
		for then, from := range map[string]topic{
			"a window": rows, "a restart": rows.InLogOrder(), "a repartition topic": rows.InLogOrder(),
		} {
			t.Run(name+"/"+then, func(t *testing.T) {
				hourly := countHeld(from, hold, then == "a repartition topic")
				inWorld(t, 1, func(w *world) {
					at := func(d time.Duration) time.Time { return w.at(d - 30*day) }
					app := w.start(kolk.Config{}, hourly)
					w.send(rows, event{ID: "jam", At: at(minute)}, event{ID: "egg", At: at(90 * second)})
					w.Wait(minute)
					w.produce(tombstone(rows, "jam"))
					w.send(rows, event{ID: "tea", At: at(2 * minute)})
					w.Wait(10 * second)
					if then == "a restart" {
						w.OK(app.Stop())
						w.start(kolk.Config{}, hourly)
					}
					w.Wait(2 * minute)
					w.send(rows, event{ID: "ham", At: at(3 * minute)}, event{ID: "end", At: at(3 * hour)},
						event{ID: "end", At: at(3*hour + minute)})
					w.Wait(2 * minute)
					w.expect("jam=02T00:00:00 1", "egg=02T00:00:00 1", "tea=02T00:00:00 1", "ham=02T00:00:00 1")
				})
			})
		}
	}
}

// A row of today takes the task to the timestamp of the tombstone, while that is still held.
func TestHeldTombstoneClosesNoWindowWhenTheImportEnds(t *testing.T) {
	for name, hold := range holders {
		for then, from := range map[string]topic{
			"a window": rows, "a restart": rows.InLogOrder(), "a repartition topic": rows.InLogOrder(),
		} {
			t.Run(name+"/"+then, func(t *testing.T) {
				hourly := countHeld(from, hold, then == "a repartition topic")
				inWorld(t, 1, func(w *world) {
					at := func(d time.Duration) time.Time { return w.at(d - 30*day) }
					w.send(rows, event{ID: "jam", At: at(-hour)}, event{ID: "egg", At: at(minute)})
					w.produce(tombstone(rows, "jam"))
					w.send(rows, event{ID: "tea", At: at(2 * minute)}, event{ID: "ham", At: at(3 * minute)},
						event{ID: "today"})
					app := w.start(kolk.Config{}, hourly)
					w.Wait(20 * second)
					if then == "a restart" {
						w.OK(app.Stop())
						w.start(kolk.Config{}, hourly)
					}
					w.Wait(2 * minute)
					want := []string{"egg=02T00:00:00 1", "tea=02T00:00:00 1", "ham=02T00:00:00 1"}
					if name != "OnCommit" { // it sends only the delete of jam
						want = append(want, "jam=01T23:00:00 1")
					}
					w.expect(want...)
				})
			})
		}
	}
}

// A live stream takes the task to today while the tombstone is held, and the import then goes on.
func TestHeldTombstoneMakesNoRowLateBesideALiveStream(t *testing.T) {
	all := maps.Clone(holders)
	all["nothing"] = changes
	all["processor and call"] = func(t rowTable) stream {
		return slowly(changes(t).ProcessValues("pass", func() relay { return relay{} }).Stream)
	}
	all["OnCommit and topic"] = func(t rowTable) stream { return changes(t.OnCommit()).Repartition("moved") }
	all["call and topic"] = func(t rowTable) stream { return slowly(changes(t)).Repartition("moved") }
	for name, hold := range all {
		for _, restarts := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/restart=%t", name, restarts), func(t *testing.T) {
				hourly := countBesideAStream(store.TTL(90*day), hold)
				inWorld(t, 1, func(w *world) {
					at := func(d time.Duration) time.Time { return w.at(d - 30*day) }
					app := w.start(kolk.Config{}, hourly)
					w.send(rows, event{ID: "jam", At: at(0)}, event{ID: "tea", At: at(minute)})
					w.Wait(minute)
					w.send(in, event{ID: "today"})
					w.produce(tombstone(rows, "jam"))
					w.Wait(20 * second)
					if restarts {
						w.OK(app.Stop())
						w.start(kolk.Config{}, hourly)
					}
					w.Wait(2 * minute)
					w.expect()
					w.send(rows, event{ID: "ham", At: at(2 * minute)}, event{ID: "end", At: at(3 * hour)},
						event{ID: "later", At: at(3*hour + minute)})
					w.Wait(2 * minute)
					w.expect("jam=02T00:00:00 1", "tea=02T00:00:00 1", "ham=02T00:00:00 1")
					if got := len(w.Read("other")); got != 1 {
						w.T.Errorf("the live stream has %d results, want 1", got)
					}
				})
			})
		}
	}
}

// The same in a backlog: the task takes the live record directly after the tombstone.
func TestHeldTombstoneMakesNoRowLateBesideTheBacklogOfAStream(t *testing.T) {
	for name, hold := range holders {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				at := func(d time.Duration) time.Time { return w.at(d - 30*day) }
				w.send(in, event{ID: "today"})
				w.send(rows, event{ID: "tea", At: at(minute)})
				w.produce(tombstone(rows, "jam"))
				w.start(kolk.Config{}, countBesideAStream(store.TTL(90*day), hold))
				w.Wait(2 * minute)
				w.expect()
				w.send(rows, event{ID: "ham", At: at(2 * minute)}, event{ID: "end", At: at(3 * hour)},
					event{ID: "later", At: at(3*hour + minute)})
				w.Wait(2 * minute)
				w.expect("tea=02T00:00:00 1", "ham=02T00:00:00 1")
			})
		})
	}
}

// The table's producer is punctual, so the timestamp of its tombstone is the time of the delete.
func TestHeldTombstoneOfALiveTableClosesAWindow(t *testing.T) {
	for name, hold := range map[string]func(rowTable) stream{
		"nothing": changes, "call": holders["call"], "OnCommit": holders["OnCommit"],
	} {
		for _, restarts := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/restart=%t", name, restarts), func(t *testing.T) {
				hourly := countBesideAStream(few, hold)
				inWorld(t, 1, func(w *world) {
					w.until(58 * minute)
					app := w.start(kolk.Config{}, hourly)
					w.send(rows, event{ID: "tea"})
					w.until(61 * minute)
					w.produce(tombstone(rows, "tea"))
					w.send(in, event{ID: "order"})
					w.Wait(15 * second)
					if restarts {
						w.OK(app.Stop())
						w.start(kolk.Config{}, hourly)
					}
					w.Wait(2 * minute)
					w.expect("tea=01T00:00:00 1")
				})
			})
		}
	}
}

// The estimate of the tombstone is before its timestamp, by the delay of the row.
func TestInOrderReleasesAHeldTombstoneOfALiveTable(t *testing.T) {
	for _, delay := range []time.Duration{100 * ms, 3 * second} {
		inWorld(t, 1, func(w *world) {
			w.start(kolk.Config{}, strict(func(b *topology.Builder) {
				numbers(slowly(changes(table(b))).InOrder("sorted", second))
			}))
			w.send(rows, event{ID: "tea", At: time.Now().Add(-delay)})
			w.Wait(40 * second)
			w.produce(tombstone(rows, "tea"))
			w.Wait(2 * minute)
			w.expect("tea=0", "tea=0")
		})
	}
}

// A row of the other table takes the clock of the join past the end of the window.
func TestTombstoneClosesNoWindowBehindAJoinWithALiveTable(t *testing.T) {
	atOnce := func(s stream) stream { return s }
	for name, c := range map[string]struct {
		hold  func(stream) stream
		ahead time.Duration // of the other table
	}{"today": {atOnce, 30 * day}, "today and a call": {slowly, 30 * day}, "within a minute": {atOnce, 50 * second}} {
		hourly := strict(func(b *topology.Builder) {
			first := func(e, _ event) event { return e }
			countHourly(c.hold(changes(table(b)).JoinTableWithin("joined", b.Table("live", in, few), minute, first)))
		})
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				at := func(d time.Duration) time.Time { return w.at(d - 30*day - 30*second) }
				for _, id := range []string{"jam", "ham", "end"} {
					w.send(in, event{ID: id, At: at(-day)})
				}
				w.send(rows, event{ID: "jam", At: at(0)})
				w.start(kolk.Config{}, hourly)
				w.Wait(minute)
				w.send(in, event{ID: "other", At: at(c.ahead)})
				w.produce(tombstone(rows, "jam"))
				w.Wait(3 * minute)
				w.expect()
				w.send(rows, event{ID: "ham", At: at(10 * second)}, event{ID: "end", At: at(3 * hour)})
				w.Wait(2 * minute)
				w.expect("jam=01T23:00:00 1", "ham=01T23:00:00 1")
			})
		})
	}
}

// The stream makes a delete or a timer due, whose time is between the rows and the timestamp of the
// tombstone. The script without a tombstone shows what that does to the window.
func TestTombstoneChangesNoWindowBehindATimerOrATTL(t *testing.T) {
	ticks := func(t rowTable) stream {
		return changes(t).Process("tick", func() dayTicker { return dayTicker{} }).Stream
	}
	moved := func(t rowTable) stream { return changes(t).Repartition("moved") }
	for name, c := range map[string]struct {
		hourly job
		want   []string
	}{
		"TTL":             {countBesideAStream(store.TTL(day), changes), nil}, // the window waits for the table
		"TTL and a topic": {countBesideAStream(store.TTL(day), moved), []string{"tea=02T00:00:00 1"}},
		"timer":           {countBesideAStream(few, ticks), []string{"tea=02T00:00:00 1"}},
	} {
		for _, script := range []string{"order", "tombstone order", "tombstone restart order"} {
			t.Run(name+"/"+script, func(t *testing.T) {
				inWorld(t, 1, func(w *world) {
					at := func(d time.Duration) time.Time { return w.at(d - 30*day) }
					app := w.start(kolk.Config{}, c.hourly)
					w.send(rows, event{ID: "tea", At: at(minute)})
					w.Wait(minute)
					for step := range strings.FieldsSeq(script) {
						switch step {
						case "tombstone":
							w.produce(tombstone(rows, "jam"))
						case "order":
							w.send(in, event{ID: "order", At: at(36 * hour)})
						case "restart":
							w.OK(app.Stop())
							w.start(kolk.Config{}, c.hourly)
						}
						w.Wait(15 * second)
					}
					w.Wait(2 * minute)
					w.expect(c.want...)
					w.send(rows, event{ID: "ham", At: at(37 * hour)})
					w.Wait(minute)
					if got := w.lines(); !slices.Contains(got, "tea=02T00:00:00 1") {
						w.T.Errorf("after the next row, the results %q lack the first window", got)
					}
				})
			})
		}
	}
}

// dayTicker passes its records on, and sends one more each day at midnight.
type dayTicker struct{}

func (dayTicker) Init(ctx *processor.Context[string, event]) error {
	ctx.Every(day, processor.StreamTime, func(now time.Time) error {
		if now.Equal(now.Truncate(day)) {
			ctx.Forward(processor.Record[string, event]{Key: "tick", Time: now})
		}
		return nil
	})
	return nil
}

func (dayTicker) Process(ctx *processor.Context[string, event], r processor.Record[string, event]) error {
	ctx.Forward(r)
	return nil
}

func TestInOrderReleasesAnImportedTombstoneAndGoesOnSorting(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		at := func(d time.Duration) time.Time { return w.at(d - 30*day) }
		w.start(kolk.Config{}, strict(func(b *topology.Builder) {
			numbers(changes(b.Table("prices", rows.InLogOrder(), few)).InOrder("sorted", 10*minute))
		}))
		w.send(rows, event{ID: "ham", At: at(0)}, event{ID: "jam", At: at(second)})
		w.Wait(11 * minute)
		w.produce(tombstone(rows, "jam"))
		w.Wait(11 * minute)
		w.expect("ham=0", "jam=0", "jam=0")
		w.produce(tombstone(rows, "ham"))
		w.Wait(10 * second)
		w.send(rows, event{ID: "second", At: at(5 * minute)}, event{ID: "first", At: at(3 * minute)})
		w.Wait(11 * minute)
		if got, want := strings.Join(w.lines(), " "), "ham=0 jam=0 jam=0 ham=0 first=0 second=0"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		if sent := w.Read("out")[2].Timestamp; sent.Before(w.began) {
			t.Errorf("the delete has the time %v, want its Kafka timestamp", sent)
		}
	})
}

// The due dates are between the rows and the timestamp of the tombstone.
func TestChosenTimesCloseWindowsAfterAnImportedTombstone(t *testing.T) {
	dueDates := func(t rowTable) stream {
		return changes(t).MapRecord(func(r processor.Record[string, event]) processor.Record[string, event] {
			if time.Since(r.Time) > day {
				r.Time = r.Time.Add(day)
			}
			return r
		})
	}
	for name, hourly := range map[string]job{
		"alone":           countHeld(rows.InLogOrder(), dueDates, false),
		"beside a stream": countBesideAStream(few, dueDates),
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				at := func(d time.Duration) time.Time { return w.at(d - 30*day) }
				w.send(in, event{ID: "today"})
				w.start(kolk.Config{}, hourly)
				w.Wait(20 * second)
				w.send(rows, event{ID: "jam", At: at(0)})
				w.produce(tombstone(rows, "jam"))
				w.send(rows, event{ID: "tea", At: at(hour)}, event{ID: "ham", At: at(3 * hour)})
				w.Wait(minute)
				w.expect("jam=03T00:00:00 1", "tea=03T01:00:00 1")
			})
		})
	}
}

// slowly makes a call that is still in flight when the test stops the instance.
func slowly(s stream) stream {
	return s.LookUpAsync("ask", topology.Calls{AtOnce: 20, Timeout: minute},
		func(ctx context.Context, _ string, e event) (event, error) {
			select {
			case <-time.After(30 * second): // of virtual time
				return e, nil
			case <-ctx.Done():
				return e, ctx.Err()
			}
		})
}

func TestImportedTombstoneReplacesAThrottledRow(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		lastMonth := w.at(-30 * day)
		w.send(rows, event{ID: "tea", N: 1, At: lastMonth})
		w.produce(tombstone(rows, "tea"))
		w.send(rows, event{ID: "ham", N: 2, At: lastMonth.Add(second)}, event{ID: "jam", At: lastMonth.Add(hour)})
		w.start(kolk.Config{}, strict(func(b *topology.Builder) {
			numbers(b.Table("prices", rows, few).Throttle("seldom", minute).Stream())
		}))
		w.Wait(minute)
		w.expect("ham=2")
	})
}

// The entry of the tombstone is later than the clock, and in the next cell of the store.
func TestDeduplicateFindsTheEntryOfATombstone(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.start(kolk.Config{}, strict(func(b *topology.Builder) {
			changes := b.Table("prices", rows.InLogOrder(), few).Changes(func(string, topology.Change[event]) event {
				return event{}
			})
			numbers(changes.Deduplicate("once", minute, func(key string, _ event) string { return key }))
		}))
		const width = 60_001
		nextCell := time.UnixMilli(w.at(2*minute).UnixMilli() / width * width)
		w.Wait(time.Until(nextCell) + second)
		w.send(rows, event{ID: "tea", At: nextCell.Add(-10 * second)})
		w.produce(tombstone(rows, "jam"))
		w.send(rows, event{ID: "jam", At: nextCell.Add(-5 * second)})
		w.Wait(minute)
		w.expect("tea=0", "jam=0")
	})
}

func TestFillTimeLeavesOutAnImportedTombstone(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		lastMonth := w.at(-30 * day)
		w.send(rows, event{ID: "tea", N: 1, At: lastMonth})
		w.produce(tombstone(rows, "jam"), record(rows, event{ID: "undated"}))
		w.send(rows, event{ID: "ham", At: lastMonth.Add(hour)})
		w.send(in, event{ID: "tea", At: lastMonth.Add(2 * hour)})
		w.start(kolk.Config{}, strict(func(b *topology.Builder) {
			prices := b.Table("prices", rows, store.TTL(day), topology.FillTime())
			numbers(b.Stream(in).JoinTable(prices, func(_, price event) event { return price }))
		}))
		w.Wait(minute)
		w.expect("tea=1")
	})
}

// The join sends the unmatched record after the later one that has a row.
func TestImportedTombstoneClosesNoWindowBehindAWaitingJoin(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.start(kolk.Config{}, strict(func(b *topology.Builder) {
			orders := b.Stream(in.InLogOrder())
			orders.ToTable("orders", few)
			joined := orders.LeftJoinTableWithin("joined", b.Table("prices", rows.InLogOrder(), few), 20*second, endLeft)
			finals(joined.GroupByKey().Windowed(window.Tumbling(10 * second).Grace(0)).Count("n"))
		}))
		yesterday := w.at(-day)
		w.send(rows, event{ID: "known", At: yesterday})
		w.send(in, event{ID: "known", At: yesterday})
		w.produce(tombstone(in, "gone"))
		w.send(in, event{ID: "unknown", At: yesterday.Add(11 * second)}, event{ID: "known", At: yesterday.Add(25 * second)},
			event{ID: "known", At: yesterday.Add(2 * minute)})
		w.Wait(minute)
		w.expect("known=31T00:00:00 1", "unknown=31T00:00:10 1", "known=31T00:00:20 1")
	})
}

// With two partitions, a watermark limits the clock of the TTL, and no record has raised it.
func TestRowExpiresBeforeItsTombstoneInAnyTask(t *testing.T) {
	latest := topology.JSONTopic[event]("latest")
	top := build(t, strict(func(b *topology.Builder) {
		b.Stream(in.Repartitioned()).ToTable("rows", store.TTL(8*second)).To(latest)
	}))
	for _, partitions := range []int{1, 2} {
		d := topologytest.New(t, top, topologytest.Partitions(partitions), topologytest.RandomSpeeds(1))
		d.Input(in).SendAt(d.At(0), "ann", event{At: d.At(0)})
		d.Input(in).SendNullAt(d.At(9500*ms), "ann")
		d.Input(in).SendAt(d.At(20*second), "ann", event{At: d.At(20 * second)})
		d.CatchUp()
		var times []string
		for _, r := range d.Output(latest).Take() {
			times = append(times, r.Time.Sub(d.At(0)).String())
		}
		if got, want := strings.Join(times, " "), "0s 9s 9.5s 20s"; got != want {
			t.Errorf("%d partitions: the results are at %s, want %s", partitions, got, want)
		}
	}
}
