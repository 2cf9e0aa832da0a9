package cluster

import (
	"encoding/binary"
	"slices"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// A deploy may replace all inputs of a store. Only the offsets of the new inputs then account for
// its changes, and brokers delete offsets with their topic. After that, a rollback would look
// exactly like old offsets. So such changes name their inputs in a header.

// InputsHeader is the header of a changelog record with the meta.NameHash of its task's inputs.
const InputsHeader = "kolk.in"

func (c *Cluster) inputHashes(inputs []*graph.Input) (hashes []uint32) {
	for _, in := range inputs {
		if !in.IsMatch() { // its anchor stands for it
			hashes = append(hashes, meta.NameHash(in.Full(c.Application)))
		}
	}
	return hashes
}

// InputsHeaderFor returns the value of InputsHeader for a changelog of s. It is nil unless one of
// the offsets has a position of that changelog, from a task whose inputs were all removed.
func (c *Cluster) InputsHeaderFor(s *graph.Sub, log changelog.Range, offsets []Offset) (value []byte) {
	key, read := meta.PositionKey(log.Topic, log.ID), c.inputHashes(c.Graph.Inputs())
	isRead := func(input uint32) bool { return slices.Contains(read, input) }
	isReplaced := func(o Offset) bool {
		_, hasPosition := o.Meta.Position(key)
		return hasPosition && !isRead(meta.NameHash(o.Topic)) && !slices.ContainsFunc(o.Meta.Inputs, isRead)
	}
	if !slices.ContainsFunc(offsets, isReplaced) {
		return nil
	}
	for _, input := range c.inputHashes(s.Inputs) {
		value = binary.BigEndian.AppendUint32(value, input)
	}
	return value
}

// isFromOtherInputs reports whether a record has an InputsHeader with none of these inputs.
func isFromOtherInputs(r changelog.Record, inputs []uint32) bool {
	for _, h := range r.Headers {
		if h.Key != InputsHeader {
			continue
		}
		for rest := h.Value; len(rest) >= 4; rest = rest[4:] {
			if slices.Contains(inputs, binary.BigEndian.Uint32(rest)) {
				return false
			}
		}
		return true
	}
	return false
}
