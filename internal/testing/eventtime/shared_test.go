//go:build scenarios

package eventtime

import (
	"context"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// These tests nudge timers that share a store or a window with other timers, or with calls.

var notes = store.NewKeyValue("notes", serde.String(), serde.String(), store.TTL(10*time.Second))

// noting stores the value of a key, and sets a timer that does nothing.
type noting struct{ timers *store.Timers[string] }

func (p *noting) Init(ctx *processor.Context[string, string]) error {
	p.timers = ctx.Timers(deadlines, processor.StreamTime, func(string, string, time.Time) error { return nil })
	return nil
}

func (p *noting) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	ctx.Store(notes).Put(r.Key, r.Value)
	p.timers.Set(r.Key, "", r.Time.Add(15*time.Second))
	return nil
}

// recalling sends what noting has stored.
type recalling struct{}

func (recalling) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	r.Value, _ = ctx.Store(notes).Get(r.Key)
	ctx.Forward(r)
	return nil
}

func TestNudgedTimerLeavesItsStoreToACallUnderWay(t *testing.T) {
	t.Run("of a source", func(t *testing.T) { recallAfterACall(t, func(s stream) stream { return s }) })
	t.Run("behind a topic", func(t *testing.T) { recallAfterACall(t, func(s stream) stream { return s.Repartition("r") }) })
}

func recallAfterACall(t *testing.T, before func(stream) stream) {
	inWorld(t, 1, func(w world) {
		w.start(time.Second, func(b *topology.Builder) {
			b.Default(serde.String())
			b.Stream(in).Process("notes", func() *noting { return new(noting) }, notes, deadlines)
			before(b.Stream(other)).LookUpAsync("ask", topology.Calls{AtOnce: 1, Timeout: time.Minute}, slowCall).
				Process("recalls", func() recalling { return recalling{} }, notes).Stream.To(out)
		})
		w.SendAtOnce(record("in", "k", "note", second(1)), record("other", "k", "ask", second(2)))
		if got := w.results(2 * time.Minute)["k"]; got != "note" {
			w.T.Errorf("the result of the call has found %q, want the note", got)
		}
	})
}

// reminding is noting, but its timer sends the note.
type reminding struct{ noting }

func (p *reminding) Init(ctx *processor.Context[string, string]) error {
	p.timers = ctx.Timers(deadlines, processor.StreamTime, func(key, _ string, at time.Time) error {
		note, _ := ctx.Store(notes).Get(key)
		ctx.Forward(processor.Record[string, string]{Key: key, Value: "found " + note, Time: at})
		return nil
	})
	return nil
}

// ticking passes records on, and has a timer of stream time that does nothing.
type ticking struct{ passes }

func (ticking) Init(ctx *processor.Context[string, string]) error {
	ctx.Every(5*time.Second, processor.StreamTime, func(time.Time) error { return nil })
	return nil
}

// The periodic timer before it is nudged first, and takes the reminder along.
func TestNudgedTimerFindsNoEntryThatHasExpired(t *testing.T) {
	inWorld(t, 2, func(w world) {
		w.start(0, func(b *topology.Builder) {
			b.Default(serde.String())
			s := b.Stream(in).Process("ticks", func() ticking { return ticking{} }).Stream.
				Process("reminds", func() *reminding { return new(reminding) }, notes, deadlines).Stream
			s.To(out)
			s.GroupBy(asOne).Windowed(tenSeconds).Count("n").Final()
		})
		w.SendAtOnce(record("in", keyIn(0), "note", second(1)), record("in", keyIn(1), "note", second(600)),
			record("in", keyIn(1), "note", second(700)))
		if got := w.results(2 * time.Minute)[keyIn(0)]; got != "found " {
			w.T.Errorf("the timer has sent %q, want it to find no note", got)
		}
	})
}

type notingAndRecalling struct{ noting }

func (p *notingAndRecalling) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	if r.Value == "x" {
		return recalling{}.Process(ctx, r)
	}
	return p.noting.Process(ctx, r)
}

// The echo of the first record looks for its note at 10 s, a second before that expires.
func TestNudgeKeepsEntriesForAnEarlierTimer(t *testing.T) {
	note := func(s stream) stream {
		return s.Process("notes", func() *reminding { return new(reminding) }, notes, deadlines).Stream
	}
	echoed := func(s stream) stream {
		return s.ProcessValues("echo", func() *echo { return new(echo) }, echoes).Stream
	}
	for name, before := range map[string]func(stream) stream{
		"on another branch": func(s stream) stream {
			echoed(s).Filter(func(_, v string) bool { return v == "x" }).
				Process("recalls", func() recalling { return recalling{} }, notes).Stream.To(out)
			reminders := note(s)
			reminders.To(other)
			return reminders
		},
		"before a call": func(s stream) stream {
			s = echoed(s.Process("ticks", func() ticking { return ticking{} }).Stream).
				LookUpAsync("ask", topology.Calls{AtOnce: 1, Timeout: time.Minute}, slowCall)
			s = s.Process("both", func() *notingAndRecalling { return new(notingAndRecalling) }, notes, deadlines).Stream
			s.To(out)
			return s
		},
	} {
		inWorld(t, 2, func(w world) {
			w.start(0, func(b *topology.Builder) {
				b.Default(serde.String())
				before(b.Stream(in)).GroupBy(asOne).Windowed(tenSeconds).Count("n").Final()
			})
			w.SendAtOnce(record("in", keyIn(0), "note", second(1)), record("in", keyIn(1), "note", second(600)),
				record("in", keyIn(1), "note", second(700)))
			w.Wait(3 * time.Minute)
			w.SendAtOnce(record("in", keyIn(0), "later", second(700)))
			if w.Wait(3 * time.Minute); w.valuesOf(keyIn(0)) != "note" {
				w.T.Errorf("%s: the echo has found %q, want the note", name, w.valuesOf(keyIn(0)))
			}
			for _, r := range w.Read("other") {
				if string(r.Value) != "found " {
					w.T.Errorf("%s: a reminder has sent %q, want it to find no note", name, r.Value)
				}
			}
		})
	}
}

// early looks for the note of a key five seconds after its record.
type early struct{ timers *store.Timers[string] }

var soon = store.NewTimers("soon", serde.String())

func (p *early) Init(ctx *processor.Context[string, string]) error {
	p.timers = ctx.Timers(soon, processor.StreamTime, func(key, _ string, at time.Time) error {
		return recalling{}.Process(ctx, processor.Record[string, string]{Key: key, Time: at})
	})
	return nil
}

func (p *early) Process(_ *processor.Context[string, string], r processor.Record[string, string]) error {
	p.timers.Set(r.Key, "", r.Time.Add(5*time.Second))
	return nil
}

func TestNudgeFiresATimerThatNobodyWaitsForBeforeItsStoreForgets(t *testing.T) {
	inWorld(t, 2, func(w world) {
		w.start(0, func(b *topology.Builder) {
			b.Default(serde.String())
			s := b.Stream(in)
			s.Process("early", func() *early { return new(early) }, notes, soon).Stream.To(out)
			s.Process("notes", func() *reminding { return new(reminding) }, notes, deadlines).Stream.
				GroupBy(asOne).Windowed(tenSeconds).Count("n").Final()
		})
		w.SendAtOnce(record("in", keyIn(0), "note", second(1)), record("in", keyIn(1), "note", second(600)),
			record("in", keyIn(1), "note", second(700)))
		if w.Wait(3 * time.Minute); w.valuesOf(keyIn(0)) != "note" {
			w.T.Errorf("the timer of 6 s has found %q, want the note", w.valuesOf(keyIn(0)))
		}
	})
}

func TestNudgedPeriodicTimerGoesOnAfterACallThatItMeets(t *testing.T) {
	inWorld(t, 2, func(w world) {
		w.start(0, func(b *topology.Builder) {
			b.Default(serde.String())
			asked := b.Stream(other).LookUpAsync("ask", topology.Calls{AtOnce: 1, Timeout: time.Minute}, slowCall)
			countAll(b.Stream(in).Process("ticks", func() ticking { return ticking{} }).Stream.Merge(asked))
		})
		w.SendAtOnce(record("in", keyIn(0), "x", second(1)), record("other", keyIn(0), "x", second(2)),
			record("in", keyIn(1), "x", second(600)), record("in", keyIn(1), "x", second(700)))
		if got := w.results(5 * time.Minute); total(got) != 3 {
			w.T.Errorf("closed windows: %v, want those of the first three records", got)
		}
	})
}

// Each call takes 40 s, and the next begins after 30 s. Event time stands still meanwhile.
func TestNudgeOfTwoTimersIsNotKeptBackByCallsThatOverlap(t *testing.T) {
	inWorld(t, 2, func(w world) {
		w.start(0, func(b *topology.Builder) {
			b.Default(serde.String())
			s, beat := b.Stream(in), func() beats { return beats{} }
			asked := b.Stream(other).LookUpAsync("ask", topology.Calls{AtOnce: 4, Timeout: time.Minute}, slowCall)
			first := s.Process("first", beat).Stream
			first.To(out)
			first.Merge(s.Process("second", beat).Stream).Merge(asked).GroupBy(asOne).Windowed(tenSeconds).Count("n").Final()
		})
		w.SendAtOnce(record("in", keyIn(0), "x", second(1)), record("in", keyIn(1), "x", second(600)),
			record("in", keyIn(1), "x", second(700)))
		for range 12 {
			w.SendAtOnce(record("other", keyIn(0), "x", second(1)))
			w.Wait(30 * time.Second)
		}
		if n := len(w.Read("out")); n != 4 {
			w.T.Errorf("%d beats after six minutes, want one for each record and one for the nudge", n)
		}
		w.Wait(2 * time.Minute) // for the last calls
	})
}

func TestStoreWithALimitWaitsForACallThatTheNudgeBegins(t *testing.T) {
	inWorld(t, 2, func(w world) {
		w.start(0, func(b *topology.Builder) {
			b.Default(serde.String())
			b.Stream(other).ProcessValues("echo", func() *echo { return new(echo) }, echoes).Stream.
				Filter(func(_, v string) bool { return v == "x" }).
				LookUpAsync("ask", topology.Calls{AtOnce: 1, Timeout: time.Minute}, slowCall).
				Process("recalls", func() recalling { return recalling{} }, notes).Stream.To(out)
			b.Stream(in).Process("notes", func() *reminding { return new(reminding) }, notes, deadlines).Stream.
				GroupBy(asOne).Windowed(tenSeconds).Count("n").Final()
		})
		w.SendAtOnce(record("in", keyIn(0), "note", second(1)), record("other", keyIn(0), "note", second(1)),
			record("in", keyIn(1), "note", second(600)), record("in", keyIn(1), "note", second(700)))
		if w.Wait(5 * time.Minute); w.valuesOf(keyIn(0)) != "note" {
			w.T.Errorf("the echo has found %q, want the note", w.valuesOf(keyIn(0)))
		}
	})
}

// keeping is notingAndRecalling without timers.
type keeping struct{}

func (keeping) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	if r.Value == "note" {
		ctx.Store(notes).Put(r.Key, r.Value)
		return nil
	}
	return recalling{}.Process(ctx, r)
}

func TestRecordOfANudgedTimerFindsNoEntryThatHasExpired(t *testing.T) {
	inWorld(t, 2, func(w world) {
		w.start(0, func(b *topology.Builder) {
			b.Default(serde.String())
			s := b.Stream(in)
			s = s.Merge(timeOut(s, 15*time.Second)).Process("keeps", func() keeping { return keeping{} }, notes).Stream
			s.MapValues(func(v string) string { return "found " + v }).To(out)
			s.GroupBy(asOne).Windowed(tenSeconds).Count("n").Final()
		})
		w.SendAtOnce(record("in", keyIn(0), "note", second(1)), record("in", keyIn(1), "note", second(600)),
			record("in", keyIn(1), "note", second(700)))
		if got := w.results(2 * time.Minute)[keyIn(0)]; got != "found " {
			w.T.Errorf("the timer's record has sent %q, want it to find no note", got)
		}
	})
}

// The calls of the ticks overlap for ever, and the idle time makes the timer due.
func TestNudgeThatWaitsForCallsOfAWallTimerStopsNoInput(t *testing.T) {
	quick := func(_ context.Context, _, v string) (string, error) { return v, nil }
	ask := func(ctx context.Context, _, v string) (string, error) {
		select {
		case <-time.After(2 * time.Second):
		case <-ctx.Done():
		}
		return v, nil
	}
	inWorld(t, 1, func(w world) {
		w.start(5*time.Second, func(b *topology.Builder) {
			b.Default(serde.String())
			s := b.Stream(in)
			s.To(out)
			timeOut(s, 5*time.Second).ProcessValues("ticks", func() ticks { return ticks{} }).Stream.
				LookUpAsync("quick", topology.Calls{AtOnce: 8, Timeout: time.Minute}, quick).
				LookUpAsync("ask", topology.Calls{AtOnce: 8, Timeout: time.Minute}, ask).
				Process("passes", func() passes { return passes{} })
		})
		w.SendAtOnce(record("in", "k", "first", second(1)))
		w.Wait(40 * time.Second)
		w.SendAtOnce(record("in", "k", "second", second(1)))
		if w.Wait(20 * time.Second); w.valuesOf("k") != "first second" {
			w.T.Errorf("the task has read %q, want both records", w.valuesOf("k"))
		}
	})
}

// The echo of 10 s sets the timer of 6 s, in the same nudge that takes the store to 700 s.
func TestNudgeFiresATimerThatItSetsBeforeTheStoreForgets(t *testing.T) {
	inWorld(t, 2, func(w world) {
		w.start(0, func(b *topology.Builder) {
			b.Default(serde.String())
			s := b.Stream(in).Process("ticks", func() ticking { return ticking{} }).Stream
			s.Process("keeps", func() keeping { return keeping{} }, notes)
			s.ProcessValues("echo", func() *echo { return new(echo) }, echoes).Stream.
				Filter(func(_, v string) bool { return v == "x" }).
				Process("early", func() *early { return new(early) }, notes, soon).Stream.To(out)
			s.GroupBy(asOne).Windowed(tenSeconds).Count("n").Final()
		})
		w.SendAtOnce(record("in", keyIn(0), "note", second(1)), record("in", keyIn(1), "note", second(600)),
			record("in", keyIn(1), "note", second(700)))
		if w.Wait(3 * time.Minute); w.valuesOf(keyIn(0)) != "note" {
			w.T.Errorf("the timer has found %q, want the note", w.valuesOf(keyIn(0)))
		}
	})
}

// asking looks for the row of a key five seconds after its last update.
type asking struct {
	rows   store.KeyValueHandle[string, string]
	timers *store.Timers[string]
}

func (p *asking) Init(ctx *processor.Context[string, string]) error {
	p.timers = ctx.Timers(soon, processor.StreamTime, func(key, _ string, at time.Time) error {
		row, _ := ctx.Store(p.rows).Get(key)
		ctx.Forward(processor.Record[string, string]{Key: key, Value: row, Time: at})
		return nil
	})
	return nil
}

func (p *asking) Process(_ *processor.Context[string, string], r processor.Record[string, string]) error {
	if r.Value != "" {
		p.timers.Set(r.Key, "", r.Time.Add(5*time.Second))
	}
	return nil
}

func TestNudgeOfATableFiresTheTimersThatReadIt(t *testing.T) {
	inWorld(t, 2, func(w world) {
		w.start(0, func(b *topology.Builder) {
			b.Default(serde.String())
			rows := b.Table("rows", in, store.TTL(10*time.Second))
			rows.Stream().GroupBy(asOne).Windowed(tenSeconds).Count("n").Final()
			rows.Stream().Process("asks", func() *asking { return &asking{rows: rows.Store()} }, rows.Store(), soon).
				Stream.To(out)
		})
		w.SendAtOnce(record("in", keyIn(0), "row", second(1)), record("in", keyIn(1), "row", second(600)),
			record("in", keyIn(1), "row", second(700)))
		if w.Wait(3 * time.Minute); w.valuesOf(keyIn(0)) != "row" {
			w.T.Errorf("the timer of 6 s has found %q, want the row", w.valuesOf(keyIn(0)))
		}
	})
}
