package inflight

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/tier"
)

func TestFinishedStopsExactlyAtTheFirstCallInFlight(t *testing.T) {
	for seed := range tier.Seeds(uint64(50)) {
		rng, w := rand.New(rand.NewPCG(seed, 0)), newWorld(t)
		first, beside := w.node("first", w.left, w.right), w.node("beside", w.left, w.right)
		second := w.node("second", w.node("map", first))
		end := w.node("end", second, beside)
		var callers []*fakeCaller
		for _, n := range []*graph.Node{first, second, beside} {
			_, caller := w.register(n)
			callers = append(callers, caller)
		}
		counting := map[*graph.Node][]*fakeCaller{nil: nil, w.left: nil, first: callers[:1], second: callers[:2],
			beside: callers[2:], end: callers}
		for step := range 60 {
			from, c := rng.IntN(2), callers[rng.IntN(3)]
			w.process(from, 1)
			switch n := rng.IntN(20); {
			case n == 0: // a timer begins a call
				c.records = append(c.records, waiting{input: -1, offset: 1})
			case n < 9:
				c.records = append(c.records, waiting{input: from, offset: w.queues.Next(from) - 1})
			case !c.IsEmpty():
				i := rng.IntN(len(c.records))
				c.records = slices.Delete(c.records, i, i+1)
			}
			for in := range 2 {
				for upTo, counted := range counting {
					if got, want := w.Finished(in, upTo), min(w.queues.Next(in), firstOf(counted, in)); got != want {
						t.Fatalf("seed %d, step %d: input %d is finished up to %d, want %d", seed, step, in, got, want)
					}
				}
				if got, want := w.FirstOrigin(in), firstOf(callers, in); got != want {
					t.Fatalf("seed %d, step %d: input %d has the origin %d, want %d", seed, step, in, got, want)
				}
			}
		}
	}
}

// firstOf returns the first offset of an input for which one of the callers may owe a result.
func firstOf(callers []*fakeCaller, input int) int64 {
	first := int64(Never)
	for _, c := range callers {
		for _, r := range c.records {
			switch r.input {
			case -1:
				return 0
			case input:
				first = min(first, r.offset)
			}
		}
	}
	return first
}

func TestATimerMayFollowFromTheLastRecordAlthoughThatIsCommitted(t *testing.T) {
	w := newWorld(t)
	equal(t, "before any record", w.Origins(w.left, false), []int64{0, 0})
	w.process(1, 3)
	w.process(0, 5)
	w.queues.Committed()
	equal(t, "by event time", w.Origins(w.left, false), []int64{4, 3})
	equal(t, "by the wall clock", w.Origins(w.left, true), []int64{5, 3})
	w.process(1, 4)
	equal(t, "with uncommitted records", w.Origins(w.left, false), []int64{5, 3})

	w = newWorld(t)
	w.process(0, 1)
	w.queues.Rollback()
	equal(t, "after the first record was rolled back", w.Origins(w.left, false), []int64{0, 0})
}

func TestOriginsGoBackToTheResultsSentUpstreamSinceTheLastCommit(t *testing.T) {
	w := newWorld(t)
	n := w.node("call", w.left, w.right)
	after := w.node("after", w.node("map", n))
	call, _ := w.register(n)
	w.process(0, 9)
	w.process(1, 9)
	w.queues.Committed()
	call.NoteResult(1, 4)
	call.NoteResult(1, 6)
	call.NoteResult(0, 12)
	equal(t, "downstream", w.Origins(after, true), []int64{9, 4})
	equal(t, "at the node itself", w.Origins(n, true), []int64{9, 9})
	equal(t, "upstream", w.Origins(w.right, true), []int64{9, 9})
	call.NoteResult(0, 2)
	equal(t, "with results of both inputs", w.Origins(after, true), []int64{2, 4})
	call.NoteResult(-1, 7)
	equal(t, "with a result of no input", w.Origins(after, true), []int64{0, 0})
	w.Save()
	equal(t, "after a commit", w.Origins(after, true), []int64{9, 9})
}

func TestAnswersAreWantedOnlyWhileTheyCanHoldARead(t *testing.T) {
	w := newWorld(t)
	a := w.StaleAnswers(w.right)
	check := func(when string, stale, fresh bool) {
		t.Helper()
		equal(t, when, []bool{a.Wants(true), a.Wants(false)}, []bool{stale, fresh})
	}
	equal(t, "settled, for an input without answers", w.Settled(0, 7, -1), 7)
	check("before the first read", false, false)
	w.Settled(1, 0, 0)
	check("after it", true, false)
	a.Note([16]byte{1}, 3, true)
	check("with a key that is owed", true, true)
	a.Note([16]byte{2}, 4, false)
	a.Note([16]byte{1}, 5, false)
	check("after its answer", true, false)
	equal(t, "settled, before the answer is committed", w.Settled(1, 5, -1), 3)
	equal(t, "settled, after that", w.Settled(1, 6, -1), 6)
}

func TestManyUncommittedAnswersStillHoldTheFirstOffset(t *testing.T) {
	w := newWorld(t)
	a := w.StaleAnswers(w.left)
	w.Settled(0, 0, 0)
	next := int64(10)
	for range mostAnswered + 2 {
		a.Note([16]byte{1}, next, true)
		a.Note([16]byte{1}, next+1, false)
		next += 2
	}
	equal(t, "answers in memory", len(a.answered), 2)
	equal(t, "before they are committed", w.Settled(0, 11, -1), 10)
	equal(t, "before the last one is", w.Settled(0, next-1, -1), next-2)
	equal(t, "after that", w.Settled(0, next, -1), next)
}
