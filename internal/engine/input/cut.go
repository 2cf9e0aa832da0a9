package input

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// A user may pause at any offsets. Clocks must follow the log up to the first record that stays
// unprocessed, or windows would count late records. They must not pass it, or the pause would make
// it late. So a source at its limit peeks at its next record. The time of that place is its cut,
// which it commits with Ordered. Until then, other records wait for the source as they do without a
// pause. Without Ordered they do not wait MaxIdle, and its last place stands in for the cut.

// mostPeeks is after how many fetches without a usable record a source takes its last place as the
// cut. Each causes a commit, so a steady flow of them would keep the pause from taking effect.
const mostPeeks = 100

// lookahead is what a source has fetched past its limit.
type lookahead struct {
	recs []Record // fetched, and not peeked at
	// The offsets up to which the source has fetched and peeked; 0 at first.
	fetched, peeked int64
	peeks           int
	cut             int64
	hasCut          bool
}

// add keeps the records of a fetch from an offset on.
func (a *lookahead) add(recs []Record, from, position int64) {
	from = max(from, a.fetched)
	if position <= from {
		return
	}
	first := slices.IndexFunc(recs, func(r Record) bool { return r.Offset >= from })
	if first >= 0 {
		a.recs = append(a.recs, recs[first:]...)
	}
	a.fetched = position
}

// isPending reports whether a fetch has not been peeked at.
func (a *lookahead) isPending() bool { return a.peeked < a.fetched }

// writeMarks adds what progress.Survey.Cut reads.
func (a *lookahead) writeMarks(x *meta.Order) {
	switch {
	case a.hasCut:
		x.Cut = meta.Some(a.cut)
	case a.peeked > 0:
		x.Peeked = meta.Some(a.peeked)
	}
}

// hasUnseen reports whether the broker has records that are neither in the queue nor peeked at.
func (q *queue) hasUnseen() bool { return max(q.position, q.pastLimit.peeked) < q.end }

// seeksCut reports whether an input needs the first record past its limit.
func (qs *Queues) seeksCut(input int) bool {
	q := &qs.all[input]
	return qs.MayBeOvertaken() && !qs.isSingle && q.started && !q.in.Repartition && !q.pastLimit.hasCut
}

// MayBeOvertaken reports whether records behind the limits count as unread. Without Ordered, the
// ends of one moment count as the end of the input.
func (qs *Queues) MayBeOvertaken() bool {
	return qs.halt.CutsAnywhere || qs.halt.CutsLog && qs.isOneLog
}

// Cut returns the cut of an input; -1 if it has none.
func (qs *Queues) Cut(input int) int64 {
	if a := &qs.all[input].pastLimit; a.hasCut {
		return a.cut
	}
	return -1
}

// LeastCut returns the time after which a place overtakes a record behind a limit, here or
// upstream. It is the largest time if there is no such record.
func (qs *Queues) LeastCut() int64 {
	least, skipsMaxIdle := qs.UpstreamCut(), !qs.isOneLog && qs.config.MaxIdle > 0
	for i := range qs.all {
		switch q := &qs.all[i]; {
		case q.pastLimit.hasCut:
			least = min(least, q.pastLimit.cut)
		case q.len() == 0 && qs.AtLimit(i) && qs.seeksCut(i) && (q.hasUnseen() || skipsMaxIdle):
			// No record has waited for its next one, which may be as early as this.
			least = min(least, qs.lastPlace(q))
		}
	}
	return least
}

// UpstreamCut is LeastCut for only the tasks upstream, by the surveys since the Halt.
func (qs *Queues) UpstreamCut() int64 { return qs.halt.upstream.least.Or(never) }

// lastPlace returns the time of the place that an input has come to.
func (qs *Queues) lastPlace(q *queue) int64 {
	if qs.isOneLog {
		return q.source.Time
	}
	return q.partitionTime
}

// upstreamCuts is what surveys have shown of the tasks upstream during a pause.
type upstreamCuts struct {
	least meta.Number // see progress.Survey.Overtaken
	known []int64     // by input: least holds for the records before this offset
}

// IsUnsurveyed reports whether the head of an input may have overtaken records upstream, in a
// commit that no survey has shown.
func (qs *Queues) IsUnsurveyed(input int) bool {
	head, known := qs.Head(input), qs.halt.upstream.known
	return qs.MayBeOvertaken() && head != nil && (known == nil || head.Offset >= known[input])
}

// noteCuts takes a survey with offsets, and reports whether a record may have waited for it.
func (qs *Queues) noteCuts(question Question, s *progress.Survey) (isNew bool) {
	if !qs.MayBeOvertaken() {
		return false
	}
	u := &qs.halt.upstream
	for i := range qs.all {
		if in := qs.all[i].in; in.HasUpstream() {
			u.least = meta.Some(min(u.least.Or(never), s.Overtaken(in.Node)))
			isNew = isNew || qs.IsUnsurveyed(i) && qs.Head(i).Offset < question.known[i]
		}
	}
	u.known = question.known
	return isNew
}

// isCutOff reports whether a pause has ended an input, so that no record waits for it.
func (qs *Queues) isCutOff(input int) bool { return qs.AtLimit(input) && !qs.seeksCut(input) }

// HasFetchedEnough reports whether a pause leaves nothing of an input to fetch for now.
func (qs *Queues) HasFetchedEnough(input int) bool {
	return qs.isCutOff(input) || qs.all[input].pastLimit.isPending()
}

// Fetched is like Position, but includes what was fetched past the limit to find the cut.
func (qs *Queues) Fetched(input int) int64 {
	return max(qs.all[input].position, qs.all[input].pastLimit.fetched)
}

// NextToPeek returns an input with a fetch to peek at, or -1. Call Unpeeked for it until that
// returns nil, and then EndPeek. Its queue is empty: a reader holds one decoded record, and a place
// depends on those before it.
func (qs *Queues) NextToPeek() int {
	for i := 0; qs.halt.CutsLog && i < len(qs.all); i++ {
		if q := &qs.all[i]; q.len() == 0 && q.pastLimit.isPending() {
			return i
		}
	}
	return -1
}

// Unpeeked returns the next record past the limit of an input; nil if there is none, or if the cut
// is known. Find its time, and then call CutAt, CutAtLastPlace or SkipUnpeeked.
func (qs *Queues) Unpeeked(input int) *Record {
	if a := &qs.all[input].pastLimit; len(a.recs) > 0 && !a.hasCut {
		return &a.recs[0]
	}
	return nil
}

// CutAt takes the place of the record from Unpeeked as the cut.
func (qs *Queues) CutAt(input int, t EventTime) {
	q := &qs.all[input]
	place := q.turnOf(&q.pastLimit.recs[0], t).Time
	q.pastLimit.cut, q.pastLimit.hasCut = max(place, qs.lastPlace(q)), true
}

// CutAtLastPlace is CutAt for a record that may get any time.
func (qs *Queues) CutAtLastPlace(input int) {
	q := &qs.all[input]
	q.pastLimit.cut, q.pastLimit.hasCut = qs.lastPlace(q), true
}

// SkipUnpeeked says that the record from Unpeeked will be dropped, and so gets no place.
func (qs *Queues) SkipUnpeeked(input int) {
	a := &qs.all[input].pastLimit
	a.recs = a.recs[1:]
}

// EndPeek says that what an input has fetched past its limit was peeked at.
func (qs *Queues) EndPeek(input int) {
	a := &qs.all[input].pastLimit
	a.recs, a.peeked = nil, a.fetched
	a.peeks++
	if !a.hasCut && a.peeks == mostPeeks {
		qs.CutAtLastPlace(input)
	}
	qs.hasUncommitted = true
}

// holdOfCut returns how far the cuts upstream of a sorted input let clocks go. Windows would close
// over the records behind the limits otherwise.
func (qs *Queues) holdOfCut(s *progress.Survey, in *graph.Input) int64 {
	if !qs.halt.CutsLog {
		return never
	}
	return max(s.Cut(in.Node).At, -1)
}

// frontierOfCut is progress.Cut.Frontier for a sorted input.
func (qs *Queues) frontierOfCut(s *progress.Survey, in *graph.Input, waitsForSources bool) progress.Mark {
	if !qs.halt.CutsLog {
		return progress.Mark{At: never}
	}
	return s.Cut(in.Node).Frontier(waitsForSources)
}
