package carried

import (
	"math"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// Past has what the earlier owners of a task have committed.
//
// Usually that is in the offsets of the task's inputs. But if a deploy has put a repartition topic
// in front of a store, the offsets of another task fed it before. The store is then a former one.
type Past struct {
	sub       *graph.Sub
	committed []meta.Committed
	former    meta.Meta
}

// Follow replaces the offsets with later ones. A standby calls it as the task's owner commits.
func (p *Past) Follow(committed []meta.Committed) { p.committed = committed }

// Former returns what the former input of a store has listed for it; nil if it has none.
func (p *Past) Former(slot int) *meta.Part { return p.former.Part(nameOf(p.sub.Stores[slot])) }

// FedElsewhere returns a number that grows whenever a topic upstream of the task's inputs has fed
// its stores directly. It is 0 if none has, and after the restore of a savepoint.
func (p *Past) FedElsewhere() int64 { return max(p.former.Source.Offset.Or(0), 0) }

// Parts returns all that is listed for a store: by the inputs that feed it, and then by Former.
func (p *Past) Parts(slot int) (all []*meta.Part) {
	name := nameOf(p.sub.Stores[slot])
	for i := range p.committed {
		if part := p.committed[i].Meta.Part(name); part != nil && p.sub.Inputs[i].Feeds(slot) {
			all = append(all, part)
		}
	}
	if part := p.Former(slot); part != nil {
		all = append(all, part)
	}
	return all
}

// LongerRetention returns the retention that a store had, in ms, if it now declares a shorter one.
// Otherwise it returns 0.
func (p *Past) LongerRetention(slot int) (longer int64) {
	d := p.sub.Stores[slot]
	for _, part := range p.Parts(slot) {
		if part.Retention > d.Retention+d.Beyond {
			longer = part.Retention
		}
	}
	return longer
}

// Retention returns the longest retention and the latest floor that are listed for a store: see
// state.Keep. They are 0 and -1 if there is none.
func (p *Past) Retention(slot int) (retention, floor int64) {
	floor = -1
	for _, part := range p.Parts(slot) {
		retention, floor = max(retention, part.Retention), max(floor, part.Clocks[floorClock])
	}
	return retention, floor
}

// Bookmark returns the bookmark of the latest commit that has fed a store.
func (p *Past) Bookmark(slot int) meta.Bookmark {
	latest := p.former.Standing(nameOf(p.sub.Stores[slot]))
	for i := range p.committed {
		if s := p.committed[i].Meta.Standing(latest.Name); s.Compare(latest) > 0 {
			latest = s
		}
	}
	return latest.Bookmark
}

// MovedClock returns the time of a clock that has moved here with a new repartition topic.
func (p *Past) MovedClock(name string, topic graph.Topic) (at int64, ok bool) {
	at, ok = p.former.Clocks[meta.InheritedClock(name, topic)]
	return at, ok
}

// HasLostClocks reports whether the clocks of a store must be rebuilt from its rows.
func (p *Past) HasLostClocks(slot int) bool { return meta.ClocksLost(p.sub, slot, p.committed) }

// LacksRecords reports whether a store has missed records, because a deploy has added it or a build
// has run without it. Unlike Facts.Since, it can be asked before Start.
func (p *Past) LacksRecords(slot int) bool {
	for i, c := range p.committed {
		if p.sub.Inputs[i].Feeds(slot) && c.Lacks(p.sub.Stores[slot]) {
			return true
		}
	}
	return false
}

// IsBackfilled reports whether a backfill has written a store.
func (p *Past) IsBackfilled(slot int) bool { return meta.IsBackfilled(p.sub.Stores[slot], p.committed) }

// PredatesWrites reports whether the task has run before offsets listed its outputs.
func (p *Past) PredatesWrites() bool { return meta.PredatesWrites(p.committed) }

// StreamTime returns the latest committed stream time, or -1.
func (p *Past) StreamTime() int64 {
	at := int64(-1)
	for _, c := range p.committed {
		if c.Known {
			at = max(at, c.Meta.StreamTime())
		}
	}
	return at
}

// Watermark returns the time at which a watermark held the task, by the first offset that has one.
// Without any, it returns the largest time.
func (p *Past) Watermark() int64 {
	for _, c := range p.committed {
		if at, ok := c.Meta.Times.Stream.Get(); ok {
			return at
		}
	}
	return math.MaxInt64
}

// WasHeldBack reports whether a clock was committed behind the records that it had received.
func (p *Past) WasHeldBack() bool {
	for _, c := range p.committed {
		if c.Meta.ResumedTime() < c.Meta.PartitionTime || c.Meta.Marked().Overtaken.IsSet {
			return true
		}
	}
	hasReceivedMore := func(part *meta.Part) bool { return part.Clocks[receivedClock] >= 0 }
	for slot := range p.sub.Stores {
		if slices.ContainsFunc(p.Parts(slot), hasReceivedMore) {
			return true
		}
	}
	return false
}

// ExpiryTimes returns the committed times by which a store may expire entries during its restore.
// operator names the clock of the operator that writes the store, and is empty if there is none.
//
// at is the time of that clock, or else that of the store's own clock, which is ofStore. isKnown is
// false if no offset says anything about at.
func (p *Past) ExpiryTimes(slot int, operator string) (at, ofStore int64, isKnown bool) {
	var all []*meta.Meta
	for i := range p.committed {
		if c := &p.committed[i]; c.Known && !c.Meta.Foreign {
			all = append(all, &c.Meta)
		}
	}
	if operator != "" {
		all = append(all, &p.former)
	}
	ofStore = -1
	for _, m := range all {
		ofStore = max(ofStore, m.TimeOf(p.sub.Stores[slot].Name))
	}
	if operator == "" {
		// Only the offsets of a former input had the store's clock, which may be far behind. Without
		// isKnown, the entries would expire by the latest one instead.
		return ofStore, ofStore, len(all) > 0 || p.Former(slot) != nil
	}
	at, isKnown = ClockIn(p.sub, operator, all...)
	return at, ofStore, isKnown
}

// ClockIn returns the latest time that the metadata of some offsets has for the clock of a store's
// operator, or -1. isListed is false if none of them lists the store.
func ClockIn(sub *graph.Sub, clock string, all ...*meta.Meta) (at int64, isListed bool) {
	slot, index := StoreOf(sub, clock)
	if slot < 0 {
		return -1, false
	}
	at = -1
	for _, m := range all {
		if part := m.Part(nameOf(sub.Stores[slot])); part != nil {
			at, isListed = max(at, part.Clocks[index]), true
		}
	}
	return at, isListed
}
