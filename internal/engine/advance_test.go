//go:build scenarios

package engine_test

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
)

// The results of many hours of windows fit neither into memory nor into one transaction. So a
// commit must be possible after each time at which something is due.
func TestClockMovesInSteps(t *testing.T) {
	r := newRig(t, behind)
	r.take(500, 100, 300)
	r.upstream = 1000
	r.ask()()
	for _, want := range []string{"!out 100", "!out 300", ""} {
		if r.Wait(r.now).Reason != engine.DueFirst || !r.step() {
			t.Fatalf("the clocks stand still before %q", want)
		}
		r.expect("in one step", want)
		r.commit()
	}
	if r.step() || r.Current().Processed() != 3 {
		t.Errorf("the task goes on, or counts steps as records: %d", r.Current().Processed())
	}
}

// Before the first record there is no stream time, so timers do not begin in 1970. After a record
// with a wrong event time, they are not called for each interval up to the present.
func TestTimersMakeUpForYearsInFewCalls(t *testing.T) {
	const today = 1_780_000_000_000
	for first, want := range map[int64][2]int{today: {1, 1}, 0: {10, 2000}} {
		r := newRig(t, "a > @r; r > timer", func(r *rig) { r.now = today })
		r.take(first)
		r.watermark(first)
		r.take(today)
		r.watermark(today)
		if n := len(r.sent); n < want[0] || n > want[1] || r.sent[n-1] != fmt.Sprint("timer ", today) {
			t.Errorf("from %d: %d calls, the last %q", first, n, r.sent[max(0, n-1):])
		}
	}
}

func TestTimerThatReplacesItselfWaitsForItsClock(t *testing.T) {
	for text, want := range map[string]int{"a > @r; r > timer": 2, "a > hold > timer": 3} {
		r, calls := newRig(t, text), 0
		var again func(int64) error
		var timer *clocks.Timer
		again = func(int64) (err error) {
			if timer != nil {
				timer.Stop()
				calls++
			}
			timer, err = (*engine.Context)(r.Task).Clocks().Every(1e9, clocks.PeriodicTimers, r.Sub.Nodes[len(r.Sub.Nodes)-1], again)
			return err
		}
		r.must(again(0))
		r.take(10, 50)
		r.watermark(10)
		r.watermark(11)
		if calls == 0 || calls > want {
			t.Errorf("%s: %d calls, want at most %d", text, calls, want)
		}
	}
}

func TestLargestTimeEndsNothing(t *testing.T) {
	for _, text := range []string{"a > ttl", "a > hold > ttl > timer", "a > process > window", "a > @r; r > ttl > hold"} {
		r := newRig(t, text, func(r *rig) {
			for _, d := range r.graph.Stores() {
				d.TTL = min(d.TTL, 8) // a look in each ms
			}
		})
		r.take(5, math.MaxInt64-1, math.MaxInt64, math.MaxInt64)
		if r.watermark(math.MaxInt64); r.Inputs().Next(0) != 4 {
			t.Errorf("%s: %d records were taken", text, r.Inputs().Next(0))
		}
	}
}

// Steps, commits between them, aborts and new owners change neither results nor their order.
func TestStepsSurviveCommitsAndNewOwners(t *testing.T) {
	graphs := []string{behind, "a > hold > !out", "a > @r; r > hold1 > hold2 > window > !out", "a > process > !out",
		"a > @r; r > process > window > !out", "a > timer1 > timer2 > !out", "a > hold > process > ttl > !out",
		"a > @r; r > timer0, r > hold > timer2 > !out"}
	// A periodic timer has no exact time behind a limit.
	interval := regexp.MustCompile(`(timer\d [1-9])\d\d`)
	isAside := func(sent string) int { return strings.Count(sent, "timer0") } // so it has no order with the rest
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.SampledFrom(graphs).Draw(t, "graph")
		times := slices.Sorted(slices.Values(rapid.SliceOfN(rapid.Int64Range(0, 500), 1, 12).Draw(t, "times")))
		play := func(r *rig, between func()) string {
			for n := 0; ; n++ {
				r.add(0, times[r.Inputs().Position(0):]...)
				if !r.step() {
					if r.upstream = 1000; !r.ask()() && !r.step() {
						slices.SortStableFunc(r.sent, func(a, b string) int { return isAside(a) - isAside(b) })
						return interval.ReplaceAllString(strings.Join(r.sent, ", "), "$1..")
					}
				} else if between(); n > 10_000 {
					t.Fatal("the task does not come to an end")
				}
			}
		}
		want, kept := play(newRig(t, text), func() {}), 0
		r := newRig(t, text, func(r *rig) { r.env.Yield = func(int, bool) bool { return rapid.Bool().Draw(t, "yield") } })
		moves := rapid.SliceOfN(rapid.IntRange(0, 4), 0, 60).Draw(t, "moves")
		got := play(r, func() {
			if len(moves) == 0 {
				return
			}
			if moves[0] == 1 || moves[0] == 2 {
				r.commit()
				kept = len(r.sent)
			}
			if moves[0] == 2 || moves[0] == 3 {
				r.sent = r.sent[:kept]
				r.reopen()
			} else if moves[0] == 4 {
				r.sent = r.sent[:kept]
				r.must(r.Rollback())
			}
			moves = moves[1:]
		})
		if got != want || strings.Contains(got, "late") {
			t.Fatalf("\n got %s\nwant %s", got, want)
		}
	})
}
