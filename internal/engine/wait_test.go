package engine_test

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/kolkstreams/kolk/internal/engine"
)

func TestWaitNamesTheReason(t *testing.T) {
	never := func(r engine.Reason, input int) engine.Wait {
		return engine.Wait{Reason: r, Input: input, Until: engine.Never}
	}
	both := func(w *world) {
		w.add(0, 0, "k=v@10", "k=v@11", "k=v@12", "k=v@13")
		w.add(1, 0, "k=v@20")
	}
	for name, c := range map[string]struct {
		move func(*world)
		want engine.Wait
	}{
		"nothing":         {func(*world) {}, never(engine.NoInput, 0)},
		"no first commit": {func(w *world) { both(w); w.CommitFirst() }, never(engine.FirstCommit, 0)},
		"one empty input": {func(w *world) { w.add(0, 0, "k=v@10") },
			engine.Wait{Reason: engine.MaxIdle, Input: 1, Until: 1050}},
		"only lag":         {func(w *world) { w.AtEnd(1, 5) }, never(engine.Unfetched, 1)},
		"lag and a record": {func(w *world) { w.add(0, 0, "k=v@10"); w.AtEnd(1, 5) }, never(engine.Unfetched, 1)},
		"far ahead":        {both, never(engine.Alignment, 0)},
		"frozen":           {func(w *world) { both(w); w.SetHalt(engine.Halt{IsFrozen: true}) }, never(engine.Paused, 0)},
		"resting":          {func(w *world) { w.SetHalt(engine.Halt{Rests: true}) }, never(engine.Paused, 0)},
		"behind a stopped input": {func(w *world) { both(w); w.SetHalt(engine.Halt{Stopped: []bool{true, false}}) },
			never(engine.Paused, 0)},
	} {
		w := newWorld(t, 2, func(w *world) { w.env.MaxIdle, w.env.AheadRecords = 50, 2 })
		c.move(w)
		if w.run(); w.Wait(w.wall) != c.want {
			t.Errorf("%s: %+v, want %+v", name, w.Wait(w.wall), c.want)
		}
	}
}

// A worker sleeps by Wait. It would spin if Wait said "now" in vain, and oversleep the other way.
func TestWaitAgreesWithProcess(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		due, inputs := int64(engine.Never), rapid.IntRange(1, 3).Draw(r, "inputs")
		w := newWorld(t, inputs, func(w *world) {
			w.env.MaxIdle = rapid.SampledFrom([]int64{-1, 0, 30}).Draw(r, "MaxIdle")
			w.env.AheadRecords = rapid.Int64Range(0, 2).Draw(r, "AheadRecords")
			w.env.Watermarks = rapid.Bool().Draw(r, "Watermarks")
			w.env.Yield = func(int, bool) bool { return rapid.Bool().Draw(r, "yield") }
			w.build = func(w *world, t *engine.Context) error {
				t.AddKeyedTimers(w.operator(), engine.KeyedTimers, "rows", &due, func() error { due = engine.Never; return nil })
				_, err := t.Every(40, engine.PeriodicTimers, w.operator(), func(int64) error { return nil })
				return err
			}
		})
		input, time := rapid.IntRange(0, inputs-1), rapid.Int64Range(0, 200)
		r.Repeat(map[string]func(*rapid.T){
			"add": func(r *rapid.T) {
				i := input.Draw(r, "input")
				w.add(i, w.Position(i), fmt.Sprint("k=v@", time.Draw(r, "at")))
			},
			"lag":   func(r *rapid.T) { i := input.Draw(r, "input"); w.AtEnd(i, w.Position(i)+1) },
			"time":  func(*rapid.T) { w.wall += 20 },
			"timer": func(r *rapid.T) { due = time.Draw(r, "due") },
			"limit": func(r *rapid.T) { w.SetAheadLimit(time.Draw(r, "limit")) },
			"watermark": func(r *rapid.T) {
				if w.env.Watermarks {
					w.AddWatermark(engine.Watermark{At: time.Draw(r, "at"), Ends: make([]int64, inputs)})
				}
			},
			"pause": func(r *rapid.T) {
				w.SetHalt(engine.Halt{Stopped: rapid.SliceOfN(rapid.Bool(), inputs, inputs).Draw(r, "stopped")})
			},
			"resume": func(*rapid.T) { w.SetHalt(engine.Halt{}) },
			"process": func(r *rapid.T) {
				before := w.Wait(w.wall)
				did, err := w.Process(w.wall)
				if after := w.Wait(w.wall); err != nil || did && before.Until > w.wall || !did && after.Until <= w.wall {
					r.Fatalf("at %d, Process returns %v, %v between %+v and %+v", w.wall, did, err, before, after)
				}
			},
		})
	})
}
