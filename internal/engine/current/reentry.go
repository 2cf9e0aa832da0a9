package current

import (
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
)

// ReentryHeader is the last header of a replayed dead letter that is meant for one node.
//
// Its value names that node, and the changelog of a deduplication that has seen the record. Whoever
// has no changelog with this id takes the record for an ordinary one: another application, or this
// one after a reset, when it reads the original again.
const ReentryHeader = "kolk.replay.node"

// ReentryValue returns the value of a ReentryHeader.
func ReentryValue(changelog [16]byte, node string) string {
	return fmt.Sprintf("%x %s", changelog, node)
}

// Reentry is the way of a record to the node at which it has failed. All other branches have had
// the record, and the deduplications on the way know its id.
type Reentry struct {
	header input.Header
	node   *graph.Node
	before []*graph.Node
}

// IsBefore reports whether the record only passes a node on its way. e may be nil.
func (e *Reentry) IsBefore(n *graph.Node) bool { return e != nil && slices.Contains(e.before, n) }

// Skips reports whether the step from a node to its child leaves the way.
func (e *Reentry) Skips(parent, child *graph.Node) bool {
	return e.IsBefore(parent) && child != e.node && !e.IsBefore(child)
}

// NewReentry returns the way that a ReentryHeader names. node is nil if this build lacks the node,
// and then no node is on the way.
func NewReentry(header input.Header, node *graph.Node) *Reentry {
	e := &Reentry{header: header, node: node}
	if node != nil {
		e.before = node.Upstream()
	}
	return e
}

// Header returns the ReentryHeader, which the record needs again if it fails again.
func (e *Reentry) Header() input.Header { return e.header }
