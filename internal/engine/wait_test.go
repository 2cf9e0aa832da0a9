//go:build scenarios

package engine_test

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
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
		"only lag":         {func(w *world) { w.Add(1, nil, 0, 5) }, never(engine.Unfetched, 1)},
		"lag and a record": {func(w *world) { w.add(0, 0, "k=v@10"); w.Add(1, nil, 0, 5) }, never(engine.Unfetched, 1)},
		"far ahead":        {both, never(engine.Alignment, 0)},
		"frozen":           {func(w *world) { both(w); w.StopAt(engine.Stop{Stage: engine.Frozen}) }, never(engine.Paused, 0)},
		"resting":          {func(w *world) { w.StopAt(engine.Stop{Stage: engine.Resting}) }, never(engine.Paused, 0)},
		"behind a stopped input": {func(w *world) { both(w); w.StopAt(engine.Stop{Stopped: []bool{true, false}}) },
			never(engine.Paused, 0)},
	} {
		w := newWorld(t, 2, func(w *world) { w.env.MaxIdle, w.env.AheadRecords = 50, 2 })
		c.move(w)
		if w.run(); w.Wait(w.wall) != c.want {
			t.Errorf("%s: %+v, want %+v", name, w.Wait(w.wall), c.want)
		}
	}
}

// A replay would spin, since nothing fetches the rows past its goal.
func TestOnlyAnApplicationWaitsForTheRestOfALoad(t *testing.T) {
	for isReplay, want := range map[bool]int{false: 0, true: 1} {
		w := newWorld(t, 2, func(w *world) { w.env.MaxIdle, w.env.IsReplay = -1, isReplay })
		w.Sub.Inputs[1].Load = graph.LoadsAll
		w.Inputs().LoadUpTo(1, 5)
		w.Add(1, nil, 2, 5)
		w.add(0, 0, "k=v@10")
		w.run()
		if len(w.sent) != want {
			t.Errorf("IsReplay %t: sent %q, want %d records", isReplay, w.sent, want)
		}
	}
}

// A worker sleeps by Wait. It would spin if Wait said "now" in vain, and oversleep the other way.
func TestWaitAgreesWithProcess(t *testing.T) {
	graphs := []string{"a > process > timer", "a > hold > ttl > timer, b > ttl", "a > window, b > window, c > timer",
		"a > call > process > timer", "a > call > window, b > window, b > process", "a > call, a > timer, a > ttl",
		"c > @r; r > hold > process, a > hold > call > timer", "s > window; a > hold > @s, b > process > @s",
		"c > @rows; a > timer, rows > ttl"}
	rapid.Check(t, func(t *rapid.T) {
		r := newRig(t, rapid.SampledFrom(graphs).Draw(t, "graph"), func(r *rig) {
			r.env.MaxIdle = rapid.SampledFrom([]int64{-1, 0, 30}).Draw(t, "MaxIdle")
			r.env.CloseIdle = rapid.SampledFrom([]int64{0, 30}).Draw(t, "CloseIdle")
			r.env.AheadRecords = rapid.Int64Range(0, 2).Draw(t, "AheadRecords")
			r.env.HasOldEnds = rapid.Bool().Draw(t, "HasOldEnds")
			r.env.Yield = func(int, bool) bool { return rapid.Bool().Draw(t, "yield") }
			if in := r.sub().Inputs; in[len(in)-1].Name == "rows" {
				awaitRows(r)
			}
		})
		inputs, answer := len(r.Sub.Inputs), r.ask()
		input, time := rapid.IntRange(0, inputs-1), rapid.Int64Range(-1, 400)
		process := func() bool {
			before := r.Wait(r.now)
			did := r.step()
			if after := r.Wait(r.now); did && before.Until > r.now || !did && after.Until <= r.now {
				t.Fatalf("at %d, Process returns %v between %+v and %+v", r.now, did, before, after)
			}
			return did
		}
		t.Repeat(map[string]func(*rapid.T){
			"add":    func(t *rapid.T) { r.add(input.Draw(t, "input"), time.Draw(t, "at"), time.Draw(t, "at")) },
			"lag":    func(t *rapid.T) { i := input.Draw(t, "input"); r.Add(i, nil, 0, r.Inputs().Position(i)+1) },
			"time":   func(t *rapid.T) { r.now += rapid.SampledFrom([]int64{20, 10_000}).Draw(t, "ms") },
			"limit":  func(t *rapid.T) { r.Inputs().SetAheadLimit(time.Draw(t, "limit")) },
			"survey": func(t *rapid.T) { answer(); r.upstream += time.Draw(t, "by") + 1; answer = r.ask() },
			"call":   func(*rapid.T) { r.answers++ },
			"commit": func(*rapid.T) { r.commit() },
			"abort":  func(*rapid.T) { r.must(r.Rollback()) },
			"pause": func(t *rapid.T) {
				r.StopAt(engine.Stop{Stopped: rapid.SliceOfN(rapid.Bool(), inputs, inputs).Draw(t, "stopped")})
			},
			"resume":  func(*rapid.T) { r.StopAt(engine.Stop{}) },
			"process": func(*rapid.T) { process() },
			"run": func(t *rapid.T) {
				for n := 0; process(); n++ {
					if n > 10_000 {
						t.Fatal("Process does not come to an end")
					}
				}
			},
		})
	})
}
