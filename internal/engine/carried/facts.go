package carried

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
)

// Config describes a task and what it inherits.
type Config struct {
	App     string
	Sub     *graph.Sub
	TopicID func(topic string) [16]byte // nil if ids are not known
	// Committed has the committed offsets, by index of the input; nil if there are none.
	Committed []meta.Committed
	// Former has the stores that other inputs fed in the version before: see upgrade.Starts.Clocks.
	Former meta.Meta
	// Reading returns a new one for an input that has none. If it is nil, none begins.
	Reading func(input int) meta.Reading
}

// Facts are what a task keeps in the metadata of its offsets.
type Facts struct {
	sub    *graph.Sub
	past   Past
	parts  []part // the stores by slot, and then the repartition topics
	inputs []inputParts
	hashes []uint32 // meta.NameHash of each input topic, without those that a pattern has matched

	sorting sortingTopic
	reading func(input int) meta.Reading // see Config

	clocks  map[meta.Clock]*number
	marks   map[meta.Mark]*number
	fields  []markedField
	numbers []*number // all of clocks, marks and fields

	hasUncommitted bool
}

// part describes a store or a repartition topic of the task.
type part struct {
	// listed is the part as a commit lists it, except for Since and Clocks: see saved.
	listed      meta.Part
	store       string                          // name of the store; empty for a topic
	topic       *graph.Output                   // nil for a store
	clocks      [len(meta.ClockSuffixes)]*int64 // by suffix; nil if the store has no such clock
	retention   int64                           // as declared, in ms; listed.Retention may be longer
	hasBookmark bool
}

// New returns the facts of a task before its first Start.
func New(c Config) Facts {
	f := Facts{sub: c.Sub, past: Past{sub: c.Sub, committed: c.Committed, former: c.Former}, reading: c.Reading,
		sorting: sortingTopicOf(c.Sub), clocks: make(map[meta.Clock]*number), marks: make(map[meta.Mark]*number)}
	for slot, d := range c.Sub.Stores {
		p := part{store: d.Name, listed: meta.Part{Name: nameOf(d), Format: meta.FormatHash(meta.StoreFormat(d))}}
		if c.TopicID != nil {
			p.listed.Log = meta.LogHash(c.TopicID(graph.LogTopic(c.App, d)))
		}
		if d.HasRetention() {
			// A shorter retention applies only after the results that it makes due are committed.
			p.retention = d.Retention + d.Beyond
			p.listed.Retention = max(p.retention, f.past.LongerRetention(slot))
		}
		f.parts = append(f.parts, p)
	}
	partOfOutput := make(map[int]int)
	for i, o := range c.Sub.Outputs {
		if o.Repartition {
			partOfOutput[i] = len(f.parts)
			f.parts = append(f.parts, part{listed: meta.Part{Name: meta.NameHash(o.Full(""))}, topic: o})
		}
	}
	for _, in := range c.Sub.Inputs {
		f.inputs = append(f.inputs, partsOf(c.Sub, in, partOfOutput))
		if !in.IsMatch() {
			f.hashes = append(f.hashes, meta.NameHash(in.Full(c.App)))
		}
	}
	return f
}

func nameOf(d *state.Decl) uint32 { return meta.NameHash(d.Full()) }

// Past returns the offsets that the task has inherited.
func (f *Facts) Past() *Past { return &f.past }

// Start takes over the metadata of the offset next, from which an input continues. Numbers only
// rise, because the inputs of a task may have been committed at different times. StartMarks does
// the rest.
func (f *Facts) Start(input int, next int64, m *meta.Meta) {
	in := &f.inputs[input]
	in.formerParts, in.from, in.hasNewRecords, in.source, in.forgot = nil, next, false, m.Source, m.Forgot
	f.beginReading(input)
	f.sorting.start(m.Sorting)
	committed := meta.Committed{Next: next, Meta: *m}
	for k, i := range in.parts {
		p := &f.parts[i]
		switch {
		case p.topic != nil:
			in.since[k] = committed.TopicSince(p.topic)
		case f.sub.Stores[i].Layout.HasContributions: // a fill makes up for what it lacks
			in.since[k] = -1
		default:
			in.since[k] = committed.Since(p.listed.Name, f.sub.Stores[i].Own)
		}
		if previous := m.Part(p.listed.Name); previous != nil {
			f.raiseClocksOf(p, previous)
		}
	}
	for _, previous := range m.Parts {
		isFed := slices.ContainsFunc(in.parts, func(i int) bool { return f.parts[i].listed.Name == previous.Name })
		if !isFed {
			in.formerParts = append(in.formerParts, previous)
		}
	}
	if m.Foreign {
		for name, at := range m.Finals {
			if slotOf(f.sub, name) >= 0 { // Kafka Streams also lists stores that no longer exist
				f.raise(meta.OperatorClock(name), at)
			}
		}
	}
	for key, at := range m.Clocks {
		if key.IsCarried() {
			f.raise(key, at)
		}
	}
}

// Inherit takes over the clocks of a store for which Past.Former is not nil.
func (f *Facts) Inherit(slot int) { f.raiseClocksOf(&f.parts[slot], f.past.Former(slot)) }

func (f *Facts) raiseClocksOf(p *part, previous *meta.Part) {
	for suffix, at := range previous.Clocks {
		if at != -1 {
			f.raise(meta.OperatorClock(p.store+meta.ClockSuffixes[suffix]), at)
		}
	}
}

// Save writes the parts, the clocks and the source into the metadata of an input's offset next.
// SaveMarks does the rest.
func (f *Facts) Save(input int, next int64, m *meta.Meta) {
	in := &f.inputs[input]
	m.Inputs, m.Forgot, m.Source = f.hashes, in.forgot, in.source
	m.Sorting = in.sorting
	m.Sorting.Waits = f.sorting.waitsAfter(f.hasNewRecords())
	m.Parts = make([]meta.Part, 0, len(in.parts)+len(in.formerParts))
	for k, i := range in.parts {
		p := &f.parts[i]
		saved := p.saved(in.since[k])
		if sent := saved.Clocks[0]; sent != -1 {
			m.SetFinal(p.store, sent) // where Kafka Streams looks for it
		}
		m.Parts = append(m.Parts, saved)
	}
	m.Parts = append(m.Parts, in.listFormerParts()...)
	for key, n := range f.clocks {
		if !n.isOfPart && *n.at != -1 {
			m.SetClock(key, *n.at)
		}
	}

	m.Source.Offset, m.Source.Anchor, m.Source.TopicID = meta.Some(next), meta.Number{}, meta.Number{}
	switch decl := f.sub.Inputs[input]; {
	case decl.Pattern != nil:
		m.Source.Anchor = meta.Some(1)
	case decl.IsMatch():
		m.Source.TopicID = meta.Some(meta.ShortID(decl.Match.ID))
		// The task may run without the topic for a while, so only the anchor says where a step is.
		m.DropBookmarks()
	}
}

// saved returns the part as a commit lists it.
func (p *part) saved(since int64) meta.Part {
	out := p.listed
	out.Since, out.Left = since, -1
	for index, c := range p.clocks {
		out.Clocks[index] = -1
		if c != nil {
			out.Clocks[index] = *c
		}
	}
	// The received time is needed only while a watermark holds the operator back.
	received := &out.Clocks[receivedClock]
	if *received <= max(out.Clocks[0], out.Clocks[meta.TimeClock], out.Clocks[meta.DelayClock]) {
		*received = -1
	}
	return out
}

// HasUncommitted reports whether KeepTime or NoteDrained has left something to commit. Other
// numbers need no commit of their own: their users know when a change matters.
func (f *Facts) HasUncommitted() bool { return f.hasUncommitted || f.sorting.isUnsaved }

// Committed is called after each commit, except one that only lists the parts before the first
// record: see engine.Task.CommitFirst. The numbers need CommitNumbers.
func (f *Facts) Committed() {
	f.sorting.committed(f.hasNewRecords())
	for i := range f.inputs {
		in := &f.inputs[i]
		in.formerParts, in.hasNewRecords = in.listFormerParts(), false
	}
	for i := range f.parts {
		f.parts[i].listed.Retention = f.parts[i].retention
	}
	f.hasUncommitted = false
}

// Rollback returns to the last commit.
func (f *Facts) Rollback() {
	for _, n := range f.numbers {
		*n.at = n.committed
	}
	for i := range f.inputs {
		f.inputs[i].hasNewRecords = false
	}
	f.hasUncommitted = false
}
