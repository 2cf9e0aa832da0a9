//go:build scenarios

package eventtime

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

func second(n int) time.Time { return past.Add(time.Duration(n) * time.Second) }

func countAll(s stream) { show(s.GroupBy(asOne).Windowed(tenSeconds).Count("n").Final()) }

// One partition has an order that waits, and then only rows. The other one goes on.
func TestRowsDoNotKeepAWaitingJoinFromItsNudge(t *testing.T) {
	inWorld(t, 2, func(w world) {
		r := w.start(0, func(b *topology.Builder) {
			countAll(b.Stream(in).LeftJoinTableWithin("wait", b.Table("rows", other, many), 5*time.Second,
				func(v string, _ *string) string { return v }))
		})
		w.SendAtOnce(record("other", keyIn(1), "row", second(0)), record("in", keyIn(0), "x", second(1)),
			record("in", keyIn(1), "x", second(1)))
		for i := 10; i < 50; i++ {
			row := record("other", "nobody", "row", second(i))
			for n := 0; graph.Partition(row.Key, 2) != 0; n++ {
				row.Key = []byte("nobody" + strconv.Itoa(n))
			}
			w.SendAtOnce(row, record("in", keyIn(1), "x", second(i)))
			w.Wait(time.Second)
		}
		if got := w.results(0)["all 1 00:00:00"]; got != "2" {
			w.T.Errorf("the first window has %q, want 2; dropped: %v", got, dropped(r))
		}
	})
}

// beats sends a record each second of stream time.
type beats struct{}

func (beats) Init(ctx *processor.Context[string, string]) error {
	ctx.Every(time.Second, processor.StreamTime, func(now time.Time) error {
		ctx.Forward(processor.Record[string, string]{Key: "k", Value: "beat", Time: now})
		return nil
	})
	return nil
}

func (beats) Process(*processor.Context[string, string], processor.Record[string, string]) error {
	return nil
}

func TestCloseIdleClosesWindowsOfTheRecordsOfATimer(t *testing.T) {
	inWorld(t, 2, func(w world) {
		w.start(5*time.Second, func(b *topology.Builder) {
			b.Default(serde.String())
			countAll(b.Stream(in).Process("beats", func() beats { return beats{} }).Stream)
		})
		w.SendAtOnce(record("in", keyIn(0), "x", second(1)))
		if got := w.results(time.Minute); len(got) < 3 {
			w.T.Errorf("after a minute, only %v are closed", got)
		}
	})
}

func TestFilteredRecordOfTheFutureCausesNoNudge(t *testing.T) {
	inWorld(t, 1, func(w world) {
		r := w.start(0, func(b *topology.Builder) { countAll(b.Stream(in).Filter(isRefund)) })
		w.SendAtOnce(record("in", "k", "sale", past.AddDate(5, 0, 0)), record("in", "k", "refund", second(1)))
		w.Wait(time.Minute)
		w.SendAtOnce(record("in", "k", "refund", second(2)), record("in", "k", "refund", second(11)))
		w.wantTotal(r, 5*time.Second, 2)
	})
}

// No other task goes by the time of this one, but its next owner does.
func TestFilteredRecordOfTheFutureCausesNoNudgeAfterARestart(t *testing.T) {
	declare := func(b *topology.Builder) {
		show(b.Stream(in).Filter(isRefund).InOrder("order", 5*time.Second).GroupByKey().Windowed(tenSeconds).
			Count("n").Final())
	}
	inWorld(t, 1, func(w world) {
		r := w.start(0, declare)
		w.SendAtOnce(record("in", "k", "sale", past.AddDate(5, 0, 0)), record("in", "k", "refund", second(9)),
			record("in", "k", "refund", second(12)))
		w.Wait(time.Second)
		r.Stop()
		r = w.start(0, declare)
		w.Wait(time.Minute)
		w.SendAtOnce(record("in", "k", "refund", second(8)), record("in", "k", "refund", second(20)))
		w.wantTotal(r, 5*time.Second, 2)
	})
}

// ownTimes gives each record the second that its value has.
type ownTimes struct{}

func (ownTimes) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	n, err := strconv.Atoi(r.Value)
	r.Time = second(n)
	ctx.Forward(r)
	return err
}

// laterOwnTimes is ownTimes from a timer of a kind.
type laterOwnTimes struct {
	kind   processor.Clock
	timers *store.Timers[string]
}

func (p *laterOwnTimes) Init(ctx *processor.Context[string, string]) error {
	p.timers = ctx.Timers(deadlines, p.kind, func(key, value string, _ time.Time) error {
		return ownTimes{}.Process(ctx, processor.Record[string, string]{Key: key, Value: value})
	})
	return nil
}

func (p *laterOwnTimes) Process(_ *processor.Context[string, string], r processor.Record[string, string]) error {
	p.timers.Set(r.Key, r.Value, r.Time)
	return nil
}

func TestNudgeDoesNotPassAProcessorThatSetsTimesBack(t *testing.T) {
	atOnce := func(s stream) stream { return s.Process("own", func() ownTimes { return ownTimes{} }).Stream }
	inTimer := func(kind processor.Clock) func(stream) stream {
		return func(s stream) stream {
			return s.Process("own", func() *laterOwnTimes { return &laterOwnTimes{kind: kind} }, deadlines).Stream
		}
	}
	for name, setBack := range map[string]func(stream) stream{
		"at once": atOnce, "stream timer": inTimer(processor.StreamTime), "wall timer": inTimer(processor.WallTime),
		"behind a hold": func(s stream) stream { return atOnce(s.Repartition("first").InOrder("order", time.Second)) },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 2, func(w world) {
				r := w.start(0, func(b *topology.Builder) {
					b.Default(serde.String())
					s := b.Stream(in)
					s.GroupBy(byValue).Count("beside", many)
					countAll(setBack(s.Filter(func(_, v string) bool { return v != "" })))
				})
				for _, value := range []string{"1", "2", "11"} {
					later := time.Now().Add(5 * time.Second)
					w.SendAtOnce(record("in", keyIn(0), value, time.Now()), record("in", keyIn(0), "", later),
						record("in", keyIn(1), "", later))
					w.Wait(time.Minute)
				}
				if got := w.results(0)["all 1 00:00:00"]; got != "2" {
					w.T.Errorf("the first window has %q, want 2; dropped: %v", got, dropped(r))
				}
			})
		})
	}
}

// The processor of one task has set a time back once. That of the other goes on, and sends records that
// do not reach the window.
func TestTimeThatWasSetBackOnceDoesNotStopNudges(t *testing.T) {
	inWorld(t, 2, func(w world) {
		r := w.start(0, func(b *topology.Builder) {
			b.Default(serde.String())
			countAll(b.Stream(in).Process("own", func() ownTimes { return ownTimes{} }).Stream.
				Filter(func(_, v string) bool { return v == "1" }))
		})
		w.SendAtOnce(record("in", keyIn(0), "1", second(2)), record("in", keyIn(1), "100", second(100)))
		w.wantTotal(r, time.Minute, 1)
	})
}

// As before, but the other processor has sent a time of the future, which MaxAhead allows.
func TestTimeThatMaxAheadAllowsCountsAfterARestart(t *testing.T) {
	declare := func(b *topology.Builder) {
		b.Default(serde.String())
		countAll(b.Stream(in).Filter(func(_, v string) bool { return v != "" }).
			Process("own", func() ownTimes { return ownTimes{} }).Stream.Filter(func(_, v string) bool { return v == "1" }))
	}
	inWorld(t, 2, func(w world) {
		c, ahead := w.Config("app"), int(time.Since(past).Seconds())+1800
		c.MaxAhead = time.Hour
		r := w.Start(builder(declare), c).Ready()
		w.SendAtOnce(record("in", keyIn(1), strconv.Itoa(ahead), second(ahead)))
		w.Wait(time.Second)
		w.OK(r.Stop())
		r = w.Start(builder(declare), c).Ready()
		w.SendAtOnce(record("in", keyIn(0), "1", second(2)), record("in", keyIn(0), "", second(100)),
			record("in", keyIn(1), "", second(100)))
		w.wantTotal(r, time.Minute, 1)
	})
}

func TestJoinThatWaitsForItsOwnResultsGoesOn(t *testing.T) {
	d := topologytest.New(t, build(t, func(b *topology.Builder) {
		rows := b.VersionedTable("rows", other, many, time.Hour)
		b.Stream(in).LeftJoinAsOf(rows, func(v string, _ *string) string { return v },
			topology.WaitFor("wait", time.Second)).To(other)
	}), topologytest.RandomSpeeds(1))
	feed(d, record("in", "k", "x", second(1)), record("in", "k", "y", second(5)))
	if n := len(d.Records("other")); n != 1 {
		t.Errorf("%d results, want 1", n)
	}
}

func TestDriverShowsFinalResultsBeforeAManualCommit(t *testing.T) {
	d := topologytest.New(t, build(t, func(b *topology.Builder) {
		show(b.Stream(in).InOrder("order", time.Second).GroupBy(asOne).Windowed(tenSeconds).
			Count("n").Final())
	}), topologytest.ManualCommit(), topologytest.CloseIdle(time.Minute))
	feed(d, record("in", "k", "x", second(1)), record("in", "k", "x", second(12)), record("in", "k", "x", second(15)))
	first := len(d.Records("out"))
	if d.Advance(5 * time.Minute); first != 1 || len(d.Records("out")) != 2 {
		t.Errorf("%d results, and %d after idle time; want 1 and 2", first, len(d.Records("out")))
	}
}

// The rows of a table expire no earlier than the records that look them up have come. Here one of those
// waits in a quiet partition, and the deletes of the table feed a window.
func TestHoldBeforeTheReaderOfATableIsNudged(t *testing.T) {
	inWorld(t, 1, func(w world) {
		r := w.start(0, func(b *topology.Builder) {
			rows := b.Table("rows", other, store.TTL(2*time.Second))
			b.Stream(in).InOrder("order", 5*time.Second).JoinTable(rows, func(v, _ string) string { return v })
			countAll(rows.Stream())
		})
		w.SendAtOnce(record("in", "k", "x", second(0)), record("other", "k", "row", second(21)),
			record("other", "k", "row", second(100)))
		w.wantTotal(r, 2*time.Minute, 1)
	})
}

// Only expiry waits for the stream here, so its partition does not take the time of the rows.
func TestRowOfATableWithATTLDoesNotNudgeTheStream(t *testing.T) {
	inWorld(t, 1, func(w world) {
		r := w.start(0, func(b *topology.Builder) {
			rows := b.Table("rows", other, store.TTL(2*time.Second))
			rows.Stream().Process("no-timers", func() ownTimes { return ownTimes{} })
			b.Stream(in).GroupBy(asOne).Windowed(tenSeconds).Count("n").Final().
				ByKey(func(_ window.Key[string], n int64) string { return strconv.FormatInt(n, 10) }).
				LeftJoinTable(rows, func(n string, _ *string) string { return n }).To(out)
		})
		w.SendAtOnce(record("in", "k", "x", second(1)), record("other", "k", "1000", second(1000)))
		w.Wait(time.Minute)
		w.SendAtOnce(record("in", "k", "x", second(2)), record("in", "k", "x", second(10)))
		w.wantTotal(r, time.Minute, 2)
	})
}

// The stream has stopped for good, with a record that waits. That must not keep the rows for ever.
func TestRowsExpireInTheEndWhileTheirReaderIsQuiet(t *testing.T) {
	inWorld(t, 1, func(w world) {
		w.start(0, func(b *topology.Builder) {
			rows := b.Table("rows", other, store.TTL(2*time.Second))
			b.Stream(in).InOrder("order", 5*time.Second).JoinTable(rows, func(v, _ string) string { return v })
			rows.To(out)
		})
		now := time.Now() // the broker would delete older records within the hour
		w.SendAtOnce(record("in", "k", "x", now.Add(-3*time.Hour)), record("other", "old", "row", now.Add(-2*time.Hour)),
			record("other", "new", "row", now))
		w.Wait(61 * time.Minute)
		if got := w.Read("out"); len(got) != 3 || string(got[2].Key) != "old" || got[2].Value != nil {
			w.T.Errorf("%d records, want two rows and the delete of the old one", len(got))
		}
	})
}

func isDelete(_ string, c topology.Change[string]) string { return strconv.FormatBool(c.New == nil) }

func slowCall(_ context.Context, _, v string) (string, error) {
	<-time.After(40 * time.Second)
	return v, nil
}

// The row of 1 s has its partner from the timer of 4 s. Only a nudge ends the row and fires the
// timer.
func TestNudgedDeleteDoesNotOvertakeATimer(t *testing.T) {
	changes := func(s stream, name string) stream { return s.ToTable(name, store.TTL(2*time.Second)).Changes(isDelete) }
	for name, sides := range map[string]func(s stream) (left, right stream){
		"behind the table": func(s stream) (stream, stream) { rows := changes(s, "rows"); return rows, rows },
		"behind another":   func(s stream) (stream, stream) { return changes(s, "rows"), changes(s, "others") },
		"a third meets the table": func(s stream) (stream, stream) {
			first, rows := changes(s, "first"), changes(s, "rows")
			first.Merge(rows).GroupBy(asOne).Windowed(tenSeconds).Count("beside").Final()
			return rows, rows
		},
		"behind a slow call": func(s stream) (stream, stream) {
			rows := changes(s, "rows").LookUpAsync("ask", topology.Calls{AtOnce: 4, Timeout: time.Minute}, slowCall)
			return rows, rows
		},
	} {
		inWorld(t, 2, func(w world) {
			w.start(0, func(b *topology.Builder) {
				b.Default(serde.String())
				left, right := sides(b.Stream(in))
				isAlone := func(_ string, partner *string) string { return strconv.FormatBool(partner == nil) }
				show(left.LeftJoin("pairs", timeOut(right, 3*time.Second), window.Within(10*time.Second), isAlone).
					GroupBy(byValue).Windowed(tenSeconds).Count("n").Final())
			})
			w.SendAtOnce(record("in", keyIn(0), "x", second(1)), record("in", keyIn(1), "x", second(100)))
			if got := w.results(4 * time.Minute); got["true 1 00:00:00"] != "" || got["false 1 00:00:00"] == "" {
				w.T.Errorf("%s: got %v, want pairs and no record without a partner", name, got)
			}
		})
	}
}

// The result of the slow call of 2 s moves the timer from 4 s to 5 s.
func TestNudgedDeleteDoesNotFireATimerBeforeTheResultOfACall(t *testing.T) {
	ask := func(_ context.Context, _, v string) (string, error) {
		if v == "slow" {
			<-time.After(40 * time.Second)
		}
		return "x", nil
	}
	inWorld(t, 2, func(w world) {
		w.start(0, func(b *topology.Builder) {
			b.Default(serde.String())
			rows := b.Table("rows", in, store.TTL(30*time.Second)).Stream()
			calls := topology.Calls{AtOnce: 1, Timeout: time.Minute}
			countAll(timeOut(rows.LookUpAsync("ask", calls, ask), 3*time.Second))
		})
		w.SendAtOnce(record("in", keyIn(0), "fast", second(1)), record("in", keyIn(0), "slow", second(2)),
			record("in", keyIn(1), "fast", second(100)))
		if got := w.results(3 * time.Minute)["all 1 00:00:00"]; got != "1" {
			w.T.Errorf("%q timers have fired in the first window, want 1", got)
		}
	})
}

// minutes sends the time of each call of its timer.
type minutes struct{ beats }

func (minutes) Init(ctx *processor.Context[string, string]) error {
	ctx.Every(time.Minute, processor.StreamTime, func(now time.Time) error {
		ctx.Forward(processor.Record[string, string]{Key: now.UTC().Format("04:05"), Value: "1", Time: now})
		return nil
	})
	return nil
}

// The timer before it has 1,200 calls ahead, and makes up for them in few steps.
func TestTimerBehindALeapKeepsItsCalls(t *testing.T) {
	inWorld(t, 2, func(w world) {
		w.start(0, func(b *topology.Builder) {
			b.Default(serde.String())
			b.Stream(in).Repartition("all").Process("beats", func() beats { return beats{} }).
				Process("minutes", func() minutes { return minutes{} }).To(out)
		})
		w.SendAtOnce(record("in", "k", "x", past))
		w.Wait(2 * time.Second)
		w.SendAtOnce(record("in", "k", "x", past.Add(20*time.Minute)))
		got := w.results(5 * time.Second)
		for minute := 1; minute < 20; minute++ {
			if at := fmt.Sprintf("%02d:00", minute); got[at] == "" {
				w.T.Fatalf("no call at %s: %v", at, got)
			}
		}
	})
}

// lastDay keeps the number of keys of the last day for a minute.
func lastDay(b *topology.Builder) {
	b.Default(serde.String())
	b.Stream(in).GroupByKey().Windowed(window.Tumbling(24*time.Hour)).Count("n").Final().
		Regroup(func(_ window.Key[string], n int64) (string, int64) { return "all", n }).Count("keys").Stream().
		ByKey(func(_ window.Key[string], n int64) string { return strconv.FormatInt(n, 10) }).
		GroupByKey().Reduce("last", store.TTL(time.Minute), func(_, v string) string { return v }).To(out)
}

// The next result comes at the end of the next day. So the watermark is there, but the time is not.
func TestNoNudgeBehindARegroupPassesTheSources(t *testing.T) {
	inWorld(t, 2, func(w world) {
		w.start(0, lastDay)
		w.SendAtOnce(record("in", "k", "x", past), record("in", "k", "x", past.Add(24*time.Hour)))
		if got := w.results(time.Minute); got["all"] != "1" {
			w.T.Fatalf("the table has %v, although the TTL of its row has just begun", got)
		}
		w.SendAtOnce(record("in", "k", "x", past.Add(26*time.Hour)))
		if got := w.results(time.Minute); got["all"] != "" {
			w.T.Errorf("the table has %v, although the TTL of its row is over", got)
		}
	})
}

func TestIdleTimeMovesAClockBehindARegroup(t *testing.T) {
	inWorld(t, 1, func(w world) {
		w.start(10*time.Second, lastDay)
		w.SendAtOnce(record("in", "k", "x", past.Add(24*time.Hour-10*time.Second)))
		if got := w.results(time.Minute); got["all"] != "1" {
			w.T.Fatalf("the table has %v, although the TTL of its row is not over", got)
		}
		if got, ok := w.results(time.Minute)["all"]; !ok || got != "" {
			w.T.Errorf("the last result is %q (%v), want a tombstone", got, ok)
		}
	})
}

// reminders sends each call of its timer with a time of an hour later.
type reminders struct{}

func (reminders) Init(ctx *processor.Context[string, string]) error {
	ctx.Every(time.Minute, processor.StreamTime, func(now time.Time) error {
		ctx.Forward(processor.Record[string, string]{Key: "k", Value: "sale", Time: now.Add(time.Hour)})
		return nil
	})
	return nil
}

func (reminders) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	ctx.Forward(r)
	return nil
}

// No source has the time of the reminder, and the task of the window does not read it.
func TestNudgeGoesAsFarAsTheRecordOfATimer(t *testing.T) {
	inWorld(t, 1, func(w world) {
		r := w.start(0, func(b *topology.Builder) {
			b.Default(serde.String())
			show(b.Stream(in).Process("reminders", func() reminders { return reminders{} }).Repartition("all").
				Filter(isRefund).GroupBy(asOne).Windowed(tenSeconds).Count("n").Final())
		})
		w.SendAtOnce(record("in", "k", "refund", past))
		w.wantTotal(r, time.Minute, 1)
	})
}

// The table forgets versions by both streams, but sends no deletes. So the join of the other stream
// does not wait for the quiet one.
func TestStreamsThatShareAVersionedTableDoNotNudgeEachOther(t *testing.T) {
	const quiet = 61 * time.Minute // after an hour, rows that are far ahead count for a nudge
	for _, waits := range []bool{true, false} {
		inWorld(t, 1, func(w world) {
			_, err := w.Admin.CreateTopic(w.T.Context(), 1, 1, nil, "rows")
			w.OK(err)
			r := w.start(0, func(b *topology.Builder) {
				b.Default(serde.String())
				rows := b.VersionedTable("rows", topic("rows"), many, 24*time.Hour).Table
				first := func(v, _ string) string { return v }
				counted := b.Stream(in).GroupByKey().Windowed(tenSeconds).Count("n").Final().
					ByKey(func(window.Key[string], int64) string { return "counted" })
				if waits {
					counted.JoinTableWithin("quiet", rows, time.Second, first).To(out)
				} else {
					counted.JoinTable(rows, first).To(out)
				}
				b.Stream(other).JoinTableWithin("busy", rows, time.Second, first).To(out)
			})
			w.SendAtOnce(record("in", "k", "x", second(1)), record("other", "k", "x", second(100)),
				record("rows", "z", "x", second(100)))
			w.Wait(quiet)
			w.SendAtOnce(record("in", "k", "x", second(2)))
			if w.Wait(time.Second); dropped(r)["late"] != 0 {
				w.T.Errorf("a record in order was dropped (its join waits: %v): %v", waits, dropped(r))
			}
		})
	}
}

// The table keeps its rows for a day, so two hours do not make it grow. The processor behind it
// forgets nothing.
func TestRowsWithinTheirTTLDoNotNudgeAQuietStream(t *testing.T) {
	inWorld(t, 1, func(w world) {
		r := w.start(0, func(b *topology.Builder) {
			b.Default(serde.String())
			rows := b.Table("rows", other, store.TTL(24*time.Hour))
			rows.Stream().Process("pass", func() passes { return passes{} }).To(out)
			b.Stream(in).Repartition("all").GroupByKey().Windowed(tenSeconds).Count("n").Final().
				ByKey(func(window.Key[string], int64) string { return "counted" }).
				JoinTable(rows, func(v, _ string) string { return v }).To(out)
		})
		w.SendAtOnce(record("in", "k", "x", second(1)), record("other", "z", "x", second(2*3600)))
		w.Wait(61 * time.Minute)
		w.SendAtOnce(record("in", "k", "x", second(2)))
		if w.Wait(time.Second); dropped(r)["late"] != 0 {
			w.T.Errorf("a record in order was dropped: %v", dropped(r))
		}
	})
}
