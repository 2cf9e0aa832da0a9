package meta

import (
	"encoding/binary"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// Sorting says whether records may wait that are not in the order of their writer. Such records are
// in a sorting topic, or in a repartition topic that sorts for a source. It is never left out.
type Sorting struct {
	// IsSorted is set in the offsets of a user's topic that the build sorts.
	IsSorted bool
	// Topic is the sorting topic to which the input is copied, without the name of the application. It
	// is empty if there is none.
	Topic string
	// Waits makes 0.7.0 refuse the offset. That release would not read a sorting topic, and would
	// misread the cursor of a repartition topic.
	Waits bool
}

// The tags of Sorting, without Waits and with it.
const drainedTag, waitingTag = 21, 22

func (s Sorting) append(b []byte) []byte {
	switch {
	case s.Waits:
		b = append(b, waitingTag)
	case s.IsSorted:
		b = append(b, drainedTag)
	default:
		return b
	}
	return append(binary.AppendUvarint(b, uint64(len(s.Topic))), s.Topic...)
}

func decodeSorting(tag byte, field []byte) Sorting {
	// Without a topic, only the reader of a repartition topic says that records wait.
	return Sorting{IsSorted: tag == drainedTag || len(field) > 0, Topic: string(field), Waits: tag == waitingTag}
}

// SortingOf returns the Sorting of an input while no record waits.
func SortingOf(in *graph.Input) Sorting {
	if in.SortedBy == nil {
		return Sorting{IsSorted: in.Disorder > 0}
	}
	return Sorting{IsSorted: true, Topic: in.SortedBy.Full("")}
}

// HandBack updates the parts of an input whose sorting topic is drained. c is the offset of that
// topic. A part that is complete there has the results of all records of the input, so a build that
// reads the input directly can continue with it.
//
// The clocks stay as they were, so that such a build takes those of c, with their bookmarks.
func (c *Committed) HandBack(parts []Part) {
	for i, was := range parts {
		if p := c.Meta.Part(was.Name); p != nil && !c.Behind(p) {
			parts[i] = *p
			parts[i].Left, parts[i].Clocks = -1, was.Clocks
		}
	}
}

// WithoutSorting returns the metadata of an input for a build that no longer has its sorting topic.
// drained is the offset at the end of that topic.
func (m Meta) WithoutSorting(drained *Committed) Meta {
	m.Parts, m.Sorting.Waits = slices.Clone(m.Parts), false
	for _, p := range drained.Meta.Parts {
		if m.Part(p.Name) == nil && !drained.Behind(&p) { // it was added when the input was sorted already
			m.Parts = append(m.Parts, Part{Name: p.Name, Clocks: noClocks})
		}
	}
	drained.HandBack(m.Parts)
	return m
}
