package savepoint

import (
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// isOfRemovedBranch reports whether a restore can do without the unread records of a repartition
// topic. They stay after a deploy has removed their reader, and must not block every restore.
// restored has the saved topics that the topology continues, and outputs those that it writes.
func (m *Manifest) isOfRemovedBranch(t *Topic, restored map[*Topic]bool, outputs []string) bool {
	// A build has already run without the topic.
	for _, input := range m.Topics {
		for _, c := range input.offsets() {
			if part := c.Meta.Part(m.partName(t)); part != nil && c.Behind(part) {
				return true
			}
		}
	}
	// Or all state and outputs that the records would change are left out too.
	var changed, written []uint32
	for _, c := range t.offsets() {
		written = append(written, c.Meta.Writes...)
		for _, part := range c.Meta.Parts {
			changed = append(changed, part.Name)
		}
	}
	isKept := func(other *Topic) bool { return restored[other] && slices.Contains(changed, m.partName(other)) }
	isStillWritten := func(output string) bool { return slices.Contains(written, meta.NameHash(output)) }
	knowsOutputs := len(written) > 0 // long metadata leaves them out
	return knowsOutputs && !slices.ContainsFunc(outputs, isStillWritten) && !slices.ContainsFunc(m.Topics, isKept)
}

// partName returns the name under which offsets list a changelog's store, or a repartition topic.
func (m *Manifest) partName(t *Topic) uint32 {
	if t.Role == Changelog {
		return meta.NameHash(t.Store)
	}
	return meta.NameHash(strings.TrimPrefix(t.Name, m.Application))
}
