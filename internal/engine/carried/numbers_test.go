package carried

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/testing/tier"
)

func nudged(m *meta.Marks) *meta.Number { return &m.Nudged }

// takeOver starts a new owner from some offsets, and returns a number of each kind. The first is
// a time of the wall clock.
func takeOver(sub *graph.Sub, offsets []meta.Meta) (*Facts, []*int64) {
	f, floor := new(New(Config{Sub: sub, Committed: known(offsets...)})), new(int64(-1))
	f.BindFloor(totals, floor)
	f.OperatorClock("totals" + meta.FloorSuffix)
	at, count, _ := f.Bookmark(totals)
	numbers := []*int64{f.Clock(meta.RestoredClock()), at, count, floor, f.OperatorClock("totals"),
		f.OperatorClock("totals:time"), f.OperatorClock("names/time"), f.OperatorClock("names:other"),
		f.OperatorClock("free"), f.Clock(meta.SentClock()), f.Mark(meta.NodeHold.Of("a")),
		f.Mark(meta.NodeHold.Of("b")), f.MarkIn(nudged)}
	for input := range offsets {
		f.Start(input, 10, &offsets[input])
		f.StartMarks(offsets[input].Marked())
		f.CommitNumbers()
	}
	return f, numbers
}

func TestANewOwnerReadsTheNumbersOfTheLastCommit(t *testing.T) {
	for seed := range tier.Seeds(uint64(50)) {
		rng := rand.New(rand.NewPCG(seed, 0))
		var offsets []meta.Meta
		f, numbers := takeOver(newSub(), nil)
		want := slices.Repeat([]int64{-1}, len(numbers))
		committed, afterRollback := slices.Clone(want), slices.Clone(want)
		for step := range 100 {
			switch rng.IntN(10) {
			case 0, 1:
				offsets = []meta.Meta{*save(t, f, orders), *save(t, f, users)}
				f.Committed()
				f.CommitNumbers()
				copy(committed, want)
				copy(afterRollback, want)
			case 2:
				f.Rollback()
				copy(want, afterRollback)
			case 3:
				f, numbers = takeOver(newSub(), offsets)
				copy(want, committed)
				copy(afterRollback, committed)
			case 4:
				want[0] = rng.Int64N(1000)
				afterRollback[0] = want[0]
				f.SetTime(meta.RestoredClock(), want[0])
			default:
				i := 1 + rng.IntN(len(numbers)-1)
				want[i] += rng.Int64N(4)
				*numbers[i] = want[i]
			}
			for i, n := range numbers {
				if *n != want[i] {
					t.Fatalf("seed %d, step %d: number %d is %d, want %d", seed, step, i, *n, want[i])
				}
			}
		}
	}
}

func TestAStartTakesTheLatestNumberOfAllInputs(t *testing.T) {
	sub := newSub()
	sub.Inputs[users].Stores = nil // so both inputs have all numbers
	offsetAt := func(at int64) meta.Meta {
		f, numbers := takeOver(newSub(), nil)
		for _, n := range numbers {
			*n = at
		}
		return *save(t, f, orders)
	}
	for _, offsets := range [][]meta.Meta{{offsetAt(5), offsetAt(9)}, {offsetAt(9), offsetAt(5)}, {offsetAt(9), {}}} {
		_, numbers := takeOver(sub, offsets)
		for i, n := range numbers {
			equal(t, fmt.Sprint("number ", i), *n, 9)
		}
	}
}

func TestAClockIsSavedOnceAndOnlyWithATime(t *testing.T) {
	f := open()
	*f.OperatorClock("totals"), *f.OperatorClock("totals:time"), *f.OperatorClock("free") = 0, 8, 0
	f.OperatorClock("unused")
	m := save(t, f, orders)
	equal(t, "clocks of the store", m.Part(totalsPart).Clocks,
		listed(totalsPart, map[string]int64{"": 0, ":time": 8}).Clocks)
	equal(t, "other clocks", m.Clocks, map[meta.Clock]int64{meta.OperatorClock("free"): 0})
	equal(t, "for Kafka Streams", m.Finals, map[string]int64{"totals": 0})
}

func TestClocksThatNoOperatorAsksForAreHandedOn(t *testing.T) {
	m := listing(listed(totalsPart, map[string]int64{":least": 3}))
	carried, note := meta.OperatorClock("free"), meta.OperatorClock(":due:totals")
	m.SetClock(carried, 4)
	m.SetClock(note, 5)
	f := open()
	equal(t, "has the clock at first", f.HasClock(carried), false)
	f.Start(orders, 10, &m)
	equal(t, "has the clock", f.HasClock(carried), true)
	equal(t, "has a clock without a time", f.HasClock(meta.OperatorClock("totals:time")), false)
	next := save(t, f, orders)
	equal(t, "clocks, without the note on one commit", next.Clocks, map[meta.Clock]int64{carried: 4})
	equal(t, "clocks of the store", next.Part(totalsPart).Clocks, m.Parts[0].Clocks)
}

func TestFinalsCountOnlyFromKafkaStreamsAndForStoresThatExist(t *testing.T) {
	for isForeign, want := range map[bool]int64{true: 7, false: -1} {
		f := open()
		f.Start(orders, 10, &meta.Meta{Foreign: isForeign, Finals: map[string]int64{"totals": 7, "gone": 8}})
		equal(t, "clock", *f.OperatorClock("totals"), want)
		equal(t, "has a clock of a removed store", f.HasClock(meta.OperatorClock("gone")), false)
	}
}

func TestTheReceivedTimeIsSavedOnlyWhileItIsAhead(t *testing.T) {
	for _, suffix := range []string{"", ":time", "/time"} {
		for received, want := range map[int64]int64{19: -1, 20: -1, 21: 21} {
			f := open()
			*f.OperatorClock("totals" + suffix), *f.OperatorClock("totals:received") = 20, received
			equal(t, fmt.Sprintf("%d against clock %q", received, suffix),
				save(t, f, orders).Part(totalsPart).Clocks[receivedClock], want)
		}
	}
}

func TestAStoreInheritsTheClocksOfItsFormerInput(t *testing.T) {
	f := New(Config{Sub: newSub(), Former: listing(listed(namesPart, map[string]int64{":time": 7, "/time": 8}))})
	*f.OperatorClock("names/time") = 9
	f.Inherit(names)
	equal(t, "a later clock", *f.OperatorClock("names:time"), 7)
	equal(t, "an earlier clock", *f.OperatorClock("names/time"), 9)
}

func TestABookmarkIsKnownBeforeTheStartAndReadOnlyOnce(t *testing.T) {
	m := listing(listed(namesPart, nil))
	m.SetBookmark(namesPart, meta.Bookmark{At: 30, Count: 2})
	f := open(m)
	check := func(when string, want ...int64) {
		t.Helper()
		at, count, committedAt := f.Bookmark(names)
		equal(t, when, []int64{*at, *count, *committedAt}, want)
	}
	check("before the start", 30, -1, 30)
	f.Start(orders, 10, &m)
	f.CommitNumbers()
	at, count, _ := f.Bookmark(names)
	*at, *count = 40, 1
	check("after a step", 40, 1, 30)
	f.Rollback()
	check("after a rollback", 30, 2, 30)
	*at, *count = -1, -1
	f.CommitNumbers()
	check("when nothing is left", -1, -1, -1)
	equal(t, "saved clocks", len(save(t, f, orders).Clocks), 0)
}

func TestOnlyKeepTimeAsksForACommit(t *testing.T) {
	key := meta.RestoredClock()
	for name, end := range map[string]func(*Facts){"commit": (*Facts).Committed, "rollback": (*Facts).Rollback} {
		f := open()
		equal(t, "time at first", f.KeptTime(key), -1)
		equal(t, "asking has made a clock", f.HasClock(key), false)
		f.SetTime(key, 5)
		*f.OperatorClock("free") = 1
		equal(t, "uncommitted after SetTime", f.HasUncommitted(), false)
		f.KeepTime(key, 3)
		equal(t, "uncommitted after KeepTime", f.HasUncommitted(), true)
		end(f)
		equal(t, "uncommitted after a "+name, f.HasUncommitted(), false)
		equal(t, "time after a "+name, f.KeptTime(key), 3)
	}
}

func TestAMarkIsSavedOnlyIfItsAbsenceWouldNotImplyIt(t *testing.T) {
	f, usual, key := open(), int64(20), meta.ClockTime.Of("totals")
	f.Mark(meta.NodeHold.Of("unused"))
	f.MarkIn(nudged)
	at := f.MarkLike(key, &usual)
	usual++
	for value, want := range map[int64]meta.Number{21: {}, 20: meta.Some(20), -1: meta.Some(-1)} {
		var marks meta.Marks
		*at = value
		f.SaveMarks(&marks)
		equal(t, "mark", marks.Get(key), want)
		equal(t, "has numbers", marks.HasNumbers(), want.IsSet)
	}
}

func TestMarksThatAreStoredAsOneShareANumber(t *testing.T) {
	f := open()
	*f.Mark(meta.ClockLag.Of("newest:time")) = 5
	equal(t, "the other mark", *f.Mark(meta.NewestLag.Of("time")), 5)
}

func TestAClockBelongsToTheStoreThatItsNameBeginsWith(t *testing.T) {
	for clock, want := range map[string][2]int{"totals": {totals, 0}, "totals:time": {totals, meta.TimeClock},
		"names/time": {names, meta.DelayClock}, "total:time": {-1, -1}, "/time": {-1, -1}, "": {-1, -1}} {
		slot, index := StoreOf(newSub(), clock)
		equal(t, clock, [2]int{slot, index}, want)
	}
}
