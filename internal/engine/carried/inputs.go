package carried

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// inputParts describes one input: the parts that its committed offset lists.
type inputParts struct {
	parts []int   // indexes into Facts.parts of the parts that the input's records change
	since []int64 // meta.Part.Since for each index in parts
	// formerParts are parts in the committed metadata that the input no longer changes in this
	// version of the application. They lack the records from the offset from on. Once this version
	// has taken a record, its commits note the offset in meta.Part.Left.
	formerParts   []meta.Part
	from          int64 // the offset from which this version of the application continued
	hasNewRecords bool  // a record was taken since the last commit
	forgot        bool  // Meta.Forgot of the committed offset

	source  meta.Source  // as Start has got it
	sorting meta.Sorting // without Waits
}

func partsOf(sub *graph.Sub, in *graph.Input, partOfOutput map[int]int) inputParts {
	var parts []int
	for slot := range sub.Stores {
		if in.Feeds(slot) {
			parts = append(parts, slot)
		}
	}
	for o := range sub.Outputs {
		index, isRepartition := partOfOutput[o]
		isReached := in.Outputs == nil || slices.Contains(in.Outputs, o)
		if isRepartition && isReached {
			parts = append(parts, index)
		}
	}
	return inputParts{parts: parts, since: slices.Repeat([]int64{-1}, len(parts)), sorting: meta.SortingOf(in)}
}

// listFormerParts returns formerParts as the next commit lists them.
func (in *inputParts) listFormerParts() []meta.Part {
	out := slices.Clone(in.formerParts)
	for i := range out {
		if in.hasNewRecords && out[i].Left < 0 {
			out[i].Left = in.from
		}
	}
	return out
}

// beginReading gives a user's topic a present meta.Reading, unless its offset has had one.
func (f *Facts) beginReading(input int) {
	in, decl := &f.inputs[input], f.sub.Inputs[input]
	present := &in.source.Readings.Present
	if f.reading != nil && !decl.IsInternal() && decl.Pattern == nil && !present.ID.IsSet {
		next := f.reading(input)
		next.From = meta.Some(max(next.From.Or(0), min(present.From.Or(in.from), in.from)))
		*present = next
	}
}

// Readings returns those of an input.
func (f *Facts) Readings(input int) meta.Readings { return f.inputs[input].source.Readings }

// NoteRecord says that the task has processed or dropped a record of an input.
func (f *Facts) NoteRecord(input int) { f.inputs[input].hasNewRecords = true }

// FollowMatches counts the records of the topics that a pattern has matched for the pattern's
// anchor topic too. Call it before the Save of a commit.
func (f *Facts) FollowMatches() {
	for i, in := range f.sub.Inputs {
		if in.IsMatch() && f.inputs[i].hasNewRecords {
			f.NoteRecord(slices.Index(f.sub.Inputs, in.Match.Anchor))
		}
	}
}

// IsListed reports whether the committed offset of an input lists every part that the input
// changes, with its present format and retention.
func (f *Facts) IsListed(input int, m *meta.Meta) bool {
	for _, i := range f.inputs[input].parts {
		p := &f.parts[i]
		previous := m.Part(p.listed.Name)
		if previous == nil || previous.Left >= 0 { // it is new, or an earlier version has left it
			return false
		}
		if !meta.SameFormat(previous.Format, p.listed.Format) || previous.Retention < p.listed.Retention {
			return false
		}
	}
	sorting := m.Sorting
	sorting.Waits = false
	return !m.Foreign && !m.V1 && sorting == f.inputs[input].sorting
}

// PartOf returns what the metadata of an offset lists for a store, or nil.
func (f *Facts) PartOf(slot int, m *meta.Meta) *meta.Part { return m.Part(f.parts[slot].listed.Name) }

// Since returns the event time, in ms, from which on a store has every record of its inputs. It
// returns -1 if no record is missing.
func (f *Facts) Since(slot int) int64 {
	since := int64(-1)
	for i := range f.inputs {
		in := &f.inputs[i]
		if k := slices.Index(in.parts, slot); k >= 0 {
			since = max(since, in.since[k])
		}
	}
	return since
}

// DoubtInput says that records of an input up to an event time may be missing or doubled in all
// that the input feeds: see Since.
func (f *Facts) DoubtInput(input int, upTo int64) {
	in := &f.inputs[input]
	for k := range in.since {
		in.since[k] = max(in.since[k], upTo)
	}
}

// WholeStore returns the mark meta.WholeStore of a store.
func (f *Facts) WholeStore(slot int) *int64 { return f.wholeStore(slot).at }

func (f *Facts) wholeStore(slot int) *number {
	return f.mark(meta.WholeStore.Of(f.sub.Stores[slot].Full()))
}

func (f *Facts) doubtWhole(slot int) {
	if f.sub.Stores[slot].Layout.HasContributions {
		n := f.wholeStore(slot)
		*n.at, n.committed = -1, -1
	}
}

// DoubtStore says that a store lacks the records up to an event time: see Since.
func (f *Facts) DoubtStore(slot int, upTo int64) {
	f.doubtWhole(slot)
	for i := range f.inputs {
		in := &f.inputs[i]
		if k := slices.Index(in.parts, slot); k >= 0 {
			in.since[k] = max(in.since[k], upTo)
		}
	}
}
