package engine

import (
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
)

// part describes a store or a repartition topic of the task. The metadata of each committed offset
// lists the parts that hold the results of the records before this offset.
type part struct {
	// Since and Clocks of Part are not used here: see inputParts.since and clocks.
	meta.Part
	store     string                          // name of the store; empty for a topic
	topic     *graph.Output                   // nil for a store
	clocks    [len(meta.ClockSuffixes)]*int64 // by suffix; nil if the store's operator has no such clock
	retention int64                           // as declared, in ms; see also state.Keep.Retention
}

// inputParts describes one input: the parts that its committed offset lists.
type inputParts struct {
	parts []int   // indexes into Task.parts of the parts that the input's records change
	since []int64 // Part.Since for each index in parts
	// formerParts are parts in the committed metadata that the input no longer changes in this
	// version of the application. They lack the records from the offset from on. Once this version
	// has taken a record, its commits note the offset in Part.Left.
	formerParts   []meta.Part
	from          int64 // the offset from which this version of the application went on
	hasNewRecords bool  // a record was taken since the last commit
	forgot        bool  // Meta.Forgot of the committed offset

	source meta.Source // as Start has got it
}

// listParts fills parts and inputParts. Call it when the stores are open and before the operators
// are built: the operators' clocks belong to the parts.
func (t *Task) listParts() {
	for slot, d := range t.Sub.Stores {
		p := part{store: d.Name, Part: meta.Part{Name: meta.NameHash(d.Full()), Format: meta.FormatHash(meta.StoreFormat(d))}}
		if t.env.TopicID != nil {
			p.Log = meta.LogHash(t.env.TopicID(graph.LogTopic(t.env.App, d)))
		}
		if d.HasRetention() {
			p.retention = d.Retention + d.Beyond
			p.Retention = max(p.retention, t.keeps[slot].Retention)
			p.clocks[slices.Index(meta.ClockSuffixes[:], meta.FloorSuffix)] = &t.keeps[slot].Floor
		}
		t.parts = append(t.parts, p)
	}
	topics := make(map[int]int)
	for i, o := range t.Sub.Outputs {
		if o.Repartition {
			topics[i] = len(t.parts)
			t.parts = append(t.parts, part{Part: meta.Part{Name: meta.NameHash(o.Full(""))}, topic: o})
		}
	}
	t.inputParts = make([]inputParts, len(t.Sub.Inputs))
	for i, in := range t.Sub.Inputs {
		f := &t.inputParts[i]
		for slot := range t.Sub.Stores {
			if in.Feeds(slot) {
				f.parts = append(f.parts, slot)
			}
		}
		for o := range t.Sub.Outputs {
			if at, ok := topics[o]; ok && (in.Outputs == nil || slices.Contains(in.Outputs, o)) {
				f.parts = append(f.parts, at)
			}
		}
		f.since = slices.Repeat([]int64{-1}, len(f.parts))
	}
}

// owner returns the part that has a clock, and the clock's index in meta.ClockSuffixes. The index
// is -1 if the clock belongs to no store. The name of a clock is the store's name and a suffix, as
// in "totals:time". Names of stores contain neither ':' nor '/'.
func (t *Task) owner(clock string) (p *part, index int) {
	end := strings.IndexAny(clock, ":/")
	if end < 0 {
		end = len(clock)
	}
	if slot, ok := t.byName[clock[:end]]; ok {
		return &t.parts[slot], slices.Index(meta.ClockSuffixes[:], clock[end:])
	}
	return nil, -1
}

// applyMeta takes over what the committed offset of an input lists: since when each part is
// complete, its clocks and its retention. The input goes on from the offset next.
func (t *Task) applyMeta(input int, next int64, m meta.Meta) {
	f := &t.inputParts[input]
	f.formerParts, f.from, f.hasNewRecords, f.source = nil, next, false, m.Source
	committed := meta.Committed{Next: next, Meta: m}
	for k, i := range f.parts {
		p := &t.parts[i]
		if p.topic != nil {
			f.since[k] = committed.TopicSince(p.topic)
		} else {
			f.since[k] = committed.Since(p.Name, t.Sub.Stores[i].Own)
		}
		if previous := m.Part(p.Name); previous != nil {
			t.applyPart(i, previous)
		}
	}
	if m.Foreign {
		for name, at := range m.Finals {
			if _, ok := t.byName[name]; ok { // Kafka Streams also lists stores that no longer exist
				c := t.context().Clock(name)
				*c = max(*c, at)
			}
		}
	}
	f.forgot = m.Forgot
	for _, previous := range m.Parts {
		if !slices.ContainsFunc(f.parts, func(i int) bool { return t.parts[i].Name == previous.Name }) {
			f.formerParts = append(f.formerParts, previous)
		}
	}
}

// applyPart takes over the clocks and the retention that a committed offset lists for a part. index
// is that of Task.parts.
func (t *Task) applyPart(index int, previous *meta.Part) {
	p := &t.parts[index]
	for suffix, at := range previous.Clocks {
		if at != -1 {
			c := t.context().Clock(p.store + meta.ClockSuffixes[suffix])
			*c = max(*c, at)
		}
	}
	// The retention is longer now. Entries that had expired before must not come back.
	if previous.Retention > 0 && previous.Retention < p.retention {
		if s, ok := t.stores[index].(state.Ageing); ok && s.Observed() >= 0 {
			keep := t.keeps[index]
			if t.expiresByOperator() {
				t.expireByCommit(index) // the Start of another input has set a clock that knows nothing yet
			}
			keep.Floor = max(keep.Floor, keep.Horizon(s.Observed(), previous.Retention))
		}
	}
}

// Listed reports whether the committed offset of an input lists every part that the input changes,
// with its present format and retention. If not, call CommitFirst.
func (t *Task) Listed(input int, m meta.Meta) bool {
	for _, i := range t.inputParts[input].parts {
		p := &t.parts[i]
		if previous := m.Part(p.Name); previous == nil || previous.Left >= 0 || !meta.SameFormat(previous.Format, p.Format) ||
			previous.Retention < p.Retention {
			return false
		}
	}
	return !m.Foreign && !m.V1 && !t.isSwitched(input, &m)
}

// meta returns the metadata for the next commit of an input's offset.
func (t *Task) meta(input int) meta.Meta {
	f := &t.inputParts[input]
	m := meta.Meta{PartitionTime: t.queues.PartitionTime(input), TransactionalID: t.env.TransactionalID, Inputs: t.hashes,
		Parts: make([]meta.Part, 0, len(f.parts)+len(f.formerParts)), Forgot: f.forgot, Source: f.source}
	for k, i := range f.parts {
		p := &t.parts[i]
		out := p.Part
		out.Since, out.Left = f.since[k], -1
		for index, c := range p.clocks {
			out.Clocks[index] = -1
			if c != nil {
				out.Clocks[index] = *c
			}
		}
		if last := len(out.Clocks) - 1; out.Clocks[last] <= max(out.Clocks[0], out.Clocks[meta.TimeClock],
			out.Clocks[meta.DelayClock]) {
			out.Clocks[last] = -1 // no watermark holds the operator back
		}
		if sent := out.Clocks[0]; sent != -1 {
			m.SetFinal(p.store, sent)
		}
		m.Parts = append(m.Parts, out)
	}
	m.Parts = append(m.Parts, f.listFormerParts()...)
	for key, c := range t.clocks {
		if c.owner == nil && *c.at != -1 {
			m.SetClock(key, *c.at)
		}
	}
	if t.streamTime != t.newest {
		m.Times.Stream = meta.Some(t.streamTime)
	}
	t.writeMarks(input, &m)
	hadMarks := m.Marks != nil
	t.queues.Save(input, &m)
	if m.Marks != nil && !hadMarks { // marks without this flag would say that the task has no timers
		m.Marks.HasTimers = t.hasTimers(nil)
	}
	t.addTrust(input, &m)
	t.addSource(input, &m)
	return m
}

// MetaSize returns the length in bytes of the metadata that the next commit writes for an input.
// With Ordered, it has the longest cursor and places, which are never left out.
func (t *Task) MetaSize(i int) int {
	m := t.meta(i)
	if t.order != nil {
		// The padding stands in for their growth. It is added before encoding, which expands it too.
		m.TransactionalID += strings.Repeat(" ", input.SavedSize)
	}
	return len(m.Encode())
}

// listFormerParts returns formerParts as the next commit lists them.
func (f *inputParts) listFormerParts() []meta.Part {
	out := slices.Clone(f.formerParts)
	for i := range out {
		if f.hasNewRecords && out[i].Left < 0 {
			out[i].Left = f.from
		}
	}
	return out
}

// Since returns the event time, in ms, from which on a store has every record of its inputs. It
// returns -1 if no record is missing.
func (t *Task) Since(slot int) int64 {
	since := int64(-1)
	for i := range t.inputParts {
		f := &t.inputParts[i]
		if k := slices.Index(f.parts, slot); k >= 0 {
			since = max(since, f.since[k])
		}
	}
	return since
}

// followMatches brings the anchors as far as their topics have come.
func (t *Task) followMatches() {
	t.queues.FollowMatches()
	for i, in := range t.Sub.Inputs {
		if in.IsMatch() {
			a := slices.Index(t.Sub.Inputs, in.Match.Anchor)
			t.inputParts[a].hasNewRecords = t.inputParts[a].hasNewRecords || t.inputParts[i].hasNewRecords
		}
	}
}

// addSource adds to the metadata of an offset what it belongs to.
func (t *Task) addSource(input int, m *meta.Meta) {
	m.Source.Offset, m.Source.Anchor, m.Source.TopicID = meta.Some(t.queues.Next(input)), meta.Number{}, meta.Number{}
	switch in := t.Sub.Inputs[input]; {
	case in.Pattern != nil:
		m.Source.Anchor = meta.Some(1)
	case in.IsMatch():
		m.Source.TopicID = meta.Some(meta.ShortID(in.Match.ID))
		// The task may go on without the topic for a while, so only the anchor says where a step is.
		m.DropBookmarks()
	}
}
