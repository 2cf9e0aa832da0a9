package recompute

import (
	"math"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
)

// Position has the committed offsets of all inputs.
type Position map[local.Partition]meta.Committed

// PositionAt collects a position. at is usually the method At of the application's offsets.
func (j *Job) PositionAt(at func(topic string, n int32) meta.Committed) (Position, error) {
	p, hasRun := make(Position), false
	for topic, in := range j.Inputs {
		for n := range j.c.Topics.Count(topic) {
			c := at(topic, n)
			c.Meta = c.Meta.ForInput(j.flow.Sub[in.Node], in)
			p[local.Partition{Topic: topic, Number: n}], hasRun = c, hasRun || c.Next >= 0
		}
	}
	if !hasRun {
		return nil, CannotTell("application %s has committed no offsets; check --application", j.c.Application)
	}
	j.forgetReplayedLosses(p)
	return p, nil
}

// StartPosition returns the position of the savepoint at the start; nil without one.
func (j *Job) StartPosition() (Position, error) {
	if j.Start == nil {
		return nil, nil
	}
	return j.PositionAt(func(topic string, n int32) meta.Committed { return j.Saved(j.Start, topic).Committed(n) })
}

// Began returns the offset at which a start position has let the application begin a partition.
// It is not known if the input had none, or if 0.4.0 has committed since.
func (at Position) Began(p local.Partition) (offset int64, isKnown bool) {
	return at[p].Meta.Source.Began.Get()
}

// IsRestored reports whether a restore or the start of a dual run has set the offsets.
func (at Position) IsRestored() bool {
	for _, c := range at {
		if c.Meta.RestoredAt() > 0 {
			return true
		}
	}
	return false
}

// Clocks returns the earliest and the latest stream time of a store's operator in the tasks that
// have had records; -1 if none has. partition, unless it is nil, chooses one task.
func (at Position) Clocks(d *state.Decl, partition *int32) (earliest, latest int64) {
	earliest, latest = math.MaxInt64, -1
	for p, c := range at {
		if now := c.Meta.StoreTime(d); now >= 0 && (partition == nil || p.Number == *partition) {
			earliest, latest = min(earliest, now), max(latest, now)
		}
	}
	return min(earliest, latest), latest
}

// LoadOf returns the offset up to which a table was loaded first, or 0.
func LoadOf(m meta.Meta) int64 {
	return max(m.Marked().LoadEnd.Or(0), 0)
}

// Goal returns how far a recomputation must go to be at a position.
func (j *Job) Goal(at Position) local.Goal {
	g := local.Goal{Offsets: map[local.Partition]int64{}, Times: map[local.Partition]int64{},
		Clocks: map[string][]meta.Meta{}}
	for p, c := range at {
		task := j.flow.Sub[j.Inputs[p.Topic].Node].TaskID(p.Number)
		g.Offsets[p], g.Clocks[task] = c.Next, append(g.Clocks[task], c.Meta)
		g.Times[p] = c.Meta.PartitionTime
	}
	return g
}

// Span is the input of a recomputation: the partitions of the users' topics.
type Span struct {
	Ranges map[local.Partition]local.Range // what is read; all of a global table
	Ends   map[local.Partition]int64       // of the partitions
	// Waiting says which records of the ranges stay unprocessed. The caller may set it.
	Waiting Waiting
	at      Position
}

// Span returns the retained input from the start up to a position. With isToEnd, it also has the
// records beyond that.
func (j *Job) Span(at Position, isToEnd bool) (Span, error) {
	j.spanned = at
	j.readClock()
	if j.Reset != nil && at.IsRestored() {
		j.Reset.AtEnd = nil // the restore has set all offsets again
	}
	all, err := j.c.Ranges(j.ctx, cluster.Written, UserInputs(j.Graph)...)
	s := Span{Ranges: make(map[local.Partition]local.Range), Ends: make(map[local.Partition]int64), at: at}
	for _, r := range all {
		p := local.Partition{Topic: r.Topic, Number: r.Partition}
		s.Ends[p] = r.End
		if c, isInput := at[p]; isInput {
			if c.Next > r.End {
				return s, CannotTell("%s ends at offset %d, but the application has read it up to %d", p, r.End, c.Next)
			}
			if !isToEnd {
				r.End = max(0, c.Next)
			}
			r.From = min(max(r.From, j.StartOf(p)), r.End)
		}
		s.Ranges[p] = local.Range{From: r.From, End: r.End}
	}
	return s, err
}

// Size returns the number of offsets in the ranges.
func (s Span) Size() (n int64) {
	for _, r := range s.Ranges {
		n += r.End - r.From
	}
	return n
}
