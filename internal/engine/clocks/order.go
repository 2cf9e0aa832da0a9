package clocks

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// This file gives the results of an ordered topology their places: rule 2 of package order.
// orderclocks.go has rule 4, and package input the others.

// places answers which place in the order the results of a task get. It is idle without ordering.
type places struct {
	*host
	sources *sources
	agenda  *agenda

	// hasSetBack is 1 once user code here or upstream has given a record an earlier time.
	hasSetBack   *int64
	disorderedAt *int64 // see meta.Order.Disorder

	sorted         []string // the sorted topics that the task writes
	withLatePlaces []string // and those with graph.InputOrder.HasLatePlaces
	stamper        order.Stamper
	headers        []input.Header
	header         []byte
}

func (pl *places) open(h *host, s *sources, a *agenda) {
	*pl = places{host: h, sources: s, agenda: a}
	pl.disorderedAt = pl.carried.MarkIn(func(x *meta.Marks) *meta.Number { return &x.Order.Disorder })
	if !pl.isOrdered {
		return
	}
	pl.sorted = pl.env.Plan.SortedTopics(pl.sub, pl.env.App)
	pl.withLatePlaces = pl.env.Plan.TopicsWithLatePlaces(pl.sub, pl.env.App)
	pl.hasSetBack = pl.carried.MarkIn(func(x *meta.Marks) *meta.Number { return &x.Order.SetsBack })
}

// forgetPlace is called whenever the operators are built.
func (pl *places) forgetPlace() {
	none := order.Unordered()
	pl.stamper.Begin(&none.Place, none.Flags, 0)
}

// beginPlace gives the results from now on the place of an input's head.
func (pl *places) beginPlace(input int) { pl.queues.BeginResults(input, &pl.stamper) }

// noteSetBack says that user code has given a record an earlier time.
func (pl *places) noteSetBack() { *pl.hasSetBack = 1 }

// noteDisorder says that a record was not processed in the order of the log.
func (pl *places) noteDisorder() { *pl.disorderedAt = pl.env.Wall() }

// latePlace returns the present record's place if the event time at is more than the delay behind
// it, or else 0. No other record can be late in a topic that takes any order: Build sorts the
// topic if a grace period is shorter than the delay.
func (pl *places) latePlace(at int64) int64 {
	r := pl.current.Rec()
	if !r.IsInput() { // records that HotKeys has combined were in time
		return 0
	}
	place := max(r.LatePlace, pl.stamper.Watermark())
	if place-pl.sub.Inputs[r.Input].MaxDelay <= at {
		return 0
	}
	return place
}

// stamped returns the headers for a record to a topic, with a stamp if its reader needs one. They
// are valid until the next call.
func (pl *places) stamped(topic string, at, notBefore int64, headers []input.Header) []input.Header {
	if slices.Contains(pl.sorted, topic) {
		return pl.withStamp(headers, pl.sortedStamp(at, notBefore))
	}
	if notBefore > 0 || !slices.Contains(pl.withLatePlaces, topic) {
		return headers
	}
	place := pl.latePlace(at)
	if place == 0 {
		return headers
	}
	// After a deploy, the reader may sort the topic. The records around this one have no places.
	return pl.withStamp(headers, order.Stamp{Place: order.Place{Time: place}, Flags: order.Lagging | order.Inexact})
}

// sortedStamp returns the stamp for a record to a sorted topic.
func (pl *places) sortedStamp(at, notBefore int64) order.Stamp {
	var s order.Stamp
	switch reached := max(pl.agenda.streamTime, *pl.agenda.nudged); {
	case pl.current.Rec().Input >= 0:
		s = pl.stamper.OfRecord()
	case pl.sources.isFuture(span.Sub(reached, pl.env.Leeway)): // see order.Source.Next
		s = pl.stamper.OfClock(at, order.Beginning)
	default:
		s = pl.stamper.OfClock(at, reached)
	}
	// Without the flag, the reader's clocks would go there. With it, the deletes of a TTL would not
	// move them (TestTombstoneChangesNoWindowBehindATimerOrATTL).
	if pl.agenda.isTimeOfTombstone(pl.current.Node(), at) && !pl.agenda.isTimeOfExpiry(at) {
		if s.IsWatermark() && pl.current.Rec().Input >= 0 { // its timers still go to the place
			s.Flags |= order.Plausible
		}
		s.Flags |= order.OtherClock
	}
	if notBefore > 0 {
		s.Defer(notBefore)
	}
	if *pl.hasSetBack > 0 {
		s.Flags |= order.SetBack
		// Only the result of an input's record is Plausible. A clock at its place could make the next
		// records late (TestTombstoneLetsNoNudgePassAProcessor).
		if s.Flags&order.Plausible != 0 && pl.agenda.mayBeBehindItsPlace(pl.current.Node(), at) {
			s.Flags &^= order.Plausible
		}
	}
	return s
}

func (pl *places) withStamp(headers []input.Header, s order.Stamp) []input.Header {
	s.Writer = pl.env.Partition
	pl.header = s.Append(pl.header[:0])
	pl.headers = append(append(pl.headers[:0], headers...), input.Header{Key: order.Header, Value: pl.header})
	return pl.headers
}
