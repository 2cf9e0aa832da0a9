package meta

import (
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/order"
)

// Restore describes the partition for which the restore of a savepoint commits an offset. It may be
// in another topic, and of another application.
type Restore struct {
	App     string
	Sub     *graph.Sub
	Input   *graph.Input
	TopicID func(topic string) [16]byte

	Next, End int64 // the offset to commit, and the end of the partition
	Waiting   int64 // how many records right before Next wait in a sorting topic
	// KeepsOffsets is set if the records of the topic are at the same offsets as in the saved one.
	KeepsOffsets bool
	IsNew        bool // the saved topic does not have the partition
	// ForgetsPlaces is set if other records follow the offset than at its commit.
	ForgetsPlaces bool
	// Refilled are the full names of the stores with contributions whose tables or aggregates were
	// changed or placed by functions or files of the user.
	Refilled []string

	Stamp int64 // for Command.Restore
	Now   int64 // the wall clock, in ms
	// IsRepair is set if the state is a recomputation up to the offsets that the application had.
	IsRepair bool
}

// rule is what a restore does with a number.
type rule struct {
	text string // for internal/stored-formats.md
	// apply returns the new number; nil if it stays. saved is the offset that it comes from.
	apply func(was Number, saved int64, to *Restore) Number
}

// The rules of the table.
var (
	kept = rule{text: "keeps it"}
	// The topic may have fewer partitions, and another record may be the next.
	dropped = rule{"drops it", func(Number, int64, *Restore) Number { return Number{} }}
	// The offsets may be those of another topic.
	droppedIfMoved = rule{"drops it if the offset changes", func(was Number, saved int64, to *Restore) Number {
		if to.Next != saved {
			return Number{}
		}
		return was
	}}
	droppedIfRewritten = rule{text: "drops it if rows are rewritten"} // see Restore.Refilled

	newOffset = rule{"sets the new offset", func(_ Number, _ int64, to *Restore) Number { return Some(to.Next) }}
	newStamp  = rule{"sets its stamp", func(_ Number, _ int64, to *Restore) Number { return Some(to.Stamp) }}
	newTime   = rule{"sets the wall clock, except after `backfill --all`", func(was Number, _ int64, to *Restore) Number {
		if to.IsRepair {
			return was
		}
		return Some(to.Now)
	}}
	newTopicID = rule{"sets that of the new match", func(was Number, _ int64, to *Restore) Number {
		if to.Input.IsMatch() {
			return Some(ShortID(to.Input.Match.ID))
		}
		return was
	}}
	// The partition may get other rows, so its task must look.
	unknownHold = rule{"sets those of outputs to -1", func(was Number, _ int64, _ *Restore) Number {
		if was.IsSet {
			return Some(-1)
		}
		return was
	}}
	placeForgotten = rule{"sets it back if other records follow", func(was Number, _ int64, to *Restore) Number {
		if was.IsSet && to.ForgetsPlaces {
			return Some(order.Beginning)
		}
		return was
	}}
	loadMoved = rule{"fits it to the new offsets", moveLoad}
	passSaved = rule{text: "makes the present pass the saved one"} // see Readings.restored
)

func moveLoad(was Number, saved int64, to *Restore) Number {
	switch {
	case !was.IsSet, to.KeepsOffsets && !to.IsNew:
		return was
	case !to.KeepsOffsets && saved < was.Value: // the rest of the load is at unknown offsets
		return Some(to.End)
	}
	return Some(0)
}

// outputs returns the names of the topics that a sub-topology writes, as owners of marks.
func outputs(s *graph.Sub) (names []string) {
	for _, o := range s.Outputs {
		names = append(names, o.Full(""))
	}
	return names
}

// contributions returns the owners of WholeStore.
func contributions(s *graph.Sub) (names []string) {
	for _, d := range s.Stores {
		if d.Layout.HasContributions {
			names = append(names, d.Full())
		}
	}
	return names
}

// Restored returns the metadata that a restore commits in place of c. Numbers follow their rules in
// the table, the parts are listed as a first commit would, and there are no remarks.
func (c *Committed) Restored(to Restore) Meta {
	was := &c.Meta
	m := Meta{PartitionTime: was.PartitionTime, Finals: maps.Clone(was.Finals), Unknown: maps.Clone(was.Unknown),
		Clocks: maps.Clone(was.Clocks), Marks: was.Marks.clone(), Parts: c.restoredParts(&to)}
	for _, r := range rows {
		if r.field != nil {
			*r.field(&m) = *r.field(was)
		}
		if r.restore.apply != nil {
			m.change(r, to.Sub, func(n Number) Number { return r.restore.apply(n, c.Next, &to) })
		}
	}
	m.Source.Readings = was.Source.Readings.restored(&to)
	if m.HasMarks() {
		m.Marks.keepsLoad = true // the next owner would take an unfinished load for finished
		for _, store := range to.Refilled {
			m.Marks.Delete(WholeStore.Of(store))
		}
	}
	for _, in := range to.Sub.Declared().Inputs {
		m.Inputs = append(m.Inputs, NameHash(in.Full(to.App)))
	}
	if to.Input.IsSorted {
		m.Cursor = new(order.Cursor)
	}
	m.Sorting = SortingOf(to.Input)
	m.Sorting.Waits = to.Input.SortedBy != nil // the restore may write records there
	return m
}

// change replaces the numbers of a row.
func (m *Meta) change(r *row, s *graph.Sub, to func(Number) Number) {
	switch {
	case r.field != nil:
		*r.field(m) = to(*r.field(m))
	case r.clock != 0:
		for _, c := range m.clocksOf(r) {
			at, ok := m.Clocks[c]
			delete(m.Clocks, c)
			if n := to(Number{at, ok}); n.IsSet {
				m.SetClock(c, n.Value)
			}
		}
	case !m.HasMarks():
	case r.markField != nil:
		*r.markField(m.Marks) = to(*r.markField(m.Marks))
	default:
		for _, owner := range r.owners(s) {
			k := r.markOf(owner)
			n := to(m.Marks.Get(k))
			m.Marks.Delete(k)
			if n.IsSet {
				m.Marks.Set(k, n.Value)
			}
		}
	}
}

// clocksOf returns the only clock of a row, or those of its owners that m has.
func (m *Meta) clocksOf(r *row) []Clock {
	if !r.hasOwner {
		return []Clock{{r.name}}
	}
	return slices.DeleteFunc(slices.Collect(maps.Keys(m.Clocks)), func(c Clock) bool { return c.row() != r })
}

func (c *Committed) restoredParts(to *Restore) (parts []Part) {
	keep := func(name string, format uint64, log uint16) {
		p := Part{Name: NameHash(name), Clocks: noClocks}
		if was := c.Meta.Part(p.Name); was != nil && !c.Behind(was) {
			p = *was
		}
		p.Format, p.Log, p.Since, p.Left = format, log, c.Since(p.Name, false), -1
		parts = append(parts, p)
	}
	for slot, d := range to.Sub.Stores {
		if to.Input.Feeds(slot) {
			keep(d.Full(), FormatHash(StoreFormat(d)), LogHash(to.TopicID(graph.LogTopic(to.App, d))))
		}
	}
	for i, o := range to.Sub.Outputs {
		if o.Repartition && (to.Input.Outputs == nil || slices.Contains(to.Input.Outputs, i)) {
			keep(o.Full(""), 0, 0)
			if since, isInserted := c.InsertedSince(o); isInserted {
				parts[len(parts)-1].Since = since
			}
		}
	}
	return parts
}
