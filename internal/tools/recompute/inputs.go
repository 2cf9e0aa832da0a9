package recompute

import (
	"cmp"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
)

// Inputs is the part of a Reach that says which topics lack records, whatever results these reach.
// It sends no request.
type Inputs struct {
	partitions map[string]map[int32]*inputPartition // by topic
	// afterGap sees the records from the first gap of a partition on, by topic.
	afterGap map[string]func(rec *engine.Record, followsGap bool)
}

// Missing says why a recomputation may not get the records of a topic that the application has got.
type Missing struct {
	IsCut bool // retention or compaction has removed the first ones
	// MayBeThinned is set if the topic may be compacted, and offsets have no record. Transaction
	// markers look the same. It is valid once a watched pass is at the end of the span.
	MayBeThinned bool
	// HasUnknownStart is set if a start position may have skipped records, and the offsets do not
	// say which. The topology may no longer declare that position.
	HasUnknownStart bool
}

type inputPartition struct {
	isCut, hasUnknownStart bool
	mayCompact, hasGap     bool
	next, end              int64 // without a gap, the next record has the offset next
	wholeTo                int64 // see Reach.IsThinned
}

// FindInputs returns the Inputs of a span. Job.Reach does that too.
func (j *Job) FindInputs(span Span) *Inputs {
	all := &Inputs{partitions: make(map[string]map[int32]*inputPartition),
		afterGap: make(map[string]func(*engine.Record, bool))}
	for p, read := range span.Ranges {
		settings, start := j.Settings(p.Topic), j.StartOf(p)
		x := &inputPartition{isCut: read.From > start, hasUnknownStart: j.hasUnknownStart(p, span.at),
			mayCompact: settings.MayCompact(), next: read.From, end: read.End, wholeTo: read.From}
		if x.isCut && settings.OnlyCompacts() { // else retention may have removed the first records
			x.next = start
		}
		if all.partitions[p.Topic] == nil {
			all.partitions[p.Topic] = make(map[int32]*inputPartition)
		}
		all.partitions[p.Topic][p.Number] = x
	}
	return all
}

func (j *Job) hasUnknownStart(p local.Partition, at Position) bool {
	in := j.Inputs[p.Topic]
	_, isKnown := at.Began(p)
	if in == nil || isKnown || j.Start != nil {
		return false
	}
	declared := cmp.Or(in.Match.Anchor, in)
	c := at[local.Partition{Topic: declared.Full(j.Env.App), Number: p.Number}]
	return declared.Start != graph.Start{} || c.HadStartPosition()
}

// MissingOf returns what a user's topic lacks in any partition.
func (all *Inputs) MissingOf(topic string) (m Missing) {
	for _, x := range all.partitions[topic] {
		hasGap := x.hasGap || x.next < x.end
		m.IsCut = m.IsCut || x.isCut
		m.MayBeThinned = m.MayBeThinned || x.mayCompact && hasGap
		m.HasUnknownStart = m.HasUnknownStart || x.hasUnknownStart
	}
	return m
}

// IsThinned tells compaction from transaction markers, which a run cannot. It reads a topic up to a
// position, as far as no earlier call has.
func (r *Reach) IsThinned(topic string, at Position) (bool, error) {
	c := r.job.c
	for number, x := range r.partitions[topic] {
		log := changelog.Range{Topic: topic, Partition: number, ID: c.Topics.ID(topic), From: x.wholeTo,
			End: at[local.Partition{Topic: topic, Number: number}].Next}
		if x.isCut {
			return true, nil
		}
		if log.From >= log.End {
			continue
		}
		hasGap, err := c.HasGap(r.job.ctx, log, engine.Never)
		if hasGap || err != nil {
			return hasGap, UnlessDeleted(err)
		}
		x.wholeTo = log.End
	}
	return false, nil
}

func (all *Inputs) isCut(p local.Partition) bool {
	x := all.partitions[p.Topic][p.Number]
	return x != nil && x.isCut
}

// watchGaps makes see get the records of a topic, from the first gap of each partition on.
func (all *Inputs) watchGaps(topic string, see func(rec *engine.Record, followsGap bool)) {
	all.afterGap[topic] = see
}

// Watch adds the Inputs to a pass. They watch only one.
func (all *Inputs) Watch(pass *Pass) {
	inner := pass.Fetched
	pass.Fetched = func(p local.Partition, recs []engine.Record) {
		if x := all.partitions[p.Topic][p.Number]; x != nil && x.mayCompact {
			x.see(recs, all.afterGap[p.Topic])
		}
		if inner != nil {
			inner(p, recs)
		}
	}
}

// see looks for gaps. afterGap may be nil.
func (x *inputPartition) see(recs []engine.Record, afterGap func(*engine.Record, bool)) {
	for i := range recs {
		followsGap := recs[i].Offset > x.next
		x.next, x.hasGap = recs[i].Offset+1, x.hasGap || followsGap
		if x.hasGap && afterGap != nil {
			afterGap(&recs[i], followsGap)
		}
	}
}
