package dlq

import (
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster/replayed"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// readingsOf returns the committed readings of the partition from which a letter's record is.
func (f *forecast) readingsOf(l *Letter) meta.Readings {
	return f.offsets.At(l.topic, l.partition).Meta.Source.Readings
}

// nameOriginal finds out how other passes over the input count the record of a letter once.
func (f *forecast) nameOriginal(l *Letter, r *route, g *ledger) {
	in, readings := f.inputs[l.topic], f.readingsOf(l)
	of := current.Copy{Topic: l.topic, TopicID: f.c.Topics.ID(l.topic), Partition: l.partition, Offset: l.offset,
		Reading: readings.Of(l.offset), Place: r.place}
	switch {
	case in.isInternal:
		l.isInternal = true
		if !l.isFutile && r.place > 0 { // else the original needs no other place to count
			l.deferral = f.deferralOf(l, r.place)
		}
	case !readings.AreKnown(): // the application itself might skip the copy
		return
	case l.to != l.partition: // a task of another partition does not know whether the original was read
		return
	case f.isTable(in): // the last record of a key holds, so all must take it
		return
	default:
		l.isCompacted = f.settings()[l.topic].Compacts
	}
	of.At = g.nextTime(time.Now().UnixMilli())
	l.copyOf = &of
}

func (f *forecast) deferralOf(l *Letter, place int64) *current.Deferral {
	d := &current.Deferral{Topic: strings.TrimPrefix(l.topic, f.c.Application), Key: current.Hash(l.record.Key),
		Time: l.record.Timestamp, Place: place}
	if !isMiss(l) {
		d.Value = current.Hash(l.record.Value)
	}
	return d
}

func (f *forecast) isTable(in input) bool {
	isTable := func(n *graph.Node) bool { return n.NeedsWholeTopic }
	return in.node != nil && slices.ContainsFunc(f.near.After[in.node], isTable)
}

// copyHeader returns the value of current.CopyHeader; nil if the copy gets none.
func (l *Letter) copyHeader() []byte {
	if l.copyOf == nil || l.isInternal {
		return nil
	}
	of := *l.copyOf
	if l.isCompacted {
		of.Offset = -1
	}
	return of.Bytes()
}

// replayEntry returns the entry of a letter whose copy was written at an offset.
func (l *Letter) replayEntry(copyOffset int64) replayed.Entry {
	e := replayed.Entry{Node: l.scope, HasEntered: l.reentry != "", Deferral: l.deferral}
	if l.copyOf == nil {
		return e
	}
	e.Of, e.Reason, e.IsInternal = string(l.copyOf.Bytes()), l.Reason, l.isInternal
	if !l.isFutile { // else only the original has a chance to count
		e.CopyOffset = &copyOffset
	}
	return e
}

// placeAfterRows returns the current.Copy.Place for a record that reaches some nodes.
func (f *forecast) placeAfterRows(nodes []*graph.Node) (place int64) {
	now := time.Now().UnixMilli()
	for _, n := range nodes {
		for _, table := range n.Lookups {
			for _, above := range f.near.Upstream(nil, f.near.Writers[table]...) {
				if in := f.near.Input[above]; in != nil && n.LooksUpRows {
					place = max(place, f.placeIn(in.Full(f.c.Application), now)+1)
				}
			}
		}
	}
	return place
}

// placeIn returns the time of the last record that tasks have taken of a topic, or 0.
func (f *forecast) placeIn(topic string, now int64) (at int64) {
	for _, o := range f.offsets {
		if o.Topic == topic {
			at = max(at, min(o.Meta.PartitionTime, now), o.Meta.Marked().Order.Place.Or(0))
		}
	}
	return at
}

// isSkipped reports whether the application skips the copy that an entry of the ledger stands for.
// It has then read the record again, so that entry does not settle a new letter.
func (f *forecast) isSkipped(l *Letter, m mark) bool {
	of, ok := m.Copy()
	return ok && f.readingsOf(l).Repeats(l.offset, of.Reading)
}

// warnIfReadAgain reports whether a letter is from before a reset or restore that reads its record
// again.
func (f *forecast) warnIfReadAgain(l *Letter) bool {
	isReadAgain := l.isBeforeReset && f.readingsOf(l).Repeats(l.offset, 0)
	if isReadAgain {
		l.warn("may count twice: its record is read again")
	}
	return isReadAgain
}
