package engine

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/state"
)

// ReplayHeader has the ID of the letter in a replayed record.
const ReplayHeader = input.ReplayHeader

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
	header Header
	node   *graph.Node
	before []*graph.Node
}

// IsBefore reports whether the record only passes a node on its way. e may be nil.
func (e *Reentry) IsBefore(n *graph.Node) bool { return e != nil && slices.Contains(e.before, n) }

// Skips reports whether the step from a node to its child leaves the way.
func (e *Reentry) Skips(parent, child *graph.Node) bool {
	return e.IsBefore(parent) && child != e.node && !e.IsBefore(child)
}

// MayReenter reports whether a record of the task can have a Reentry.
func (t *Context) MayReenter() bool {
	return slices.ContainsFunc(t.Sub.Stores, func(d *state.Decl) bool { return d.Layout.IsByID })
}

// reenter moves the ReentryHeader of the present record to its Reentry, so that the header does not
// pass downstream. It returns false if the record has failed.
func (t *Task) reenter(source *graph.Node) bool {
	r := &t.rec
	last := len(r.Headers) - 1
	e := &Reentry{header: r.Headers[last]}
	r.Headers = r.Headers[:last:last]
	_, name, _ := strings.Cut(string(e.header.Value), " ")
	if !slices.ContainsFunc(t.Sub.Stores, func(d *state.Decl) bool {
		id := t.topicID(graph.LogTopic(t.env.App, d))
		return d.Layout.IsByID && id != [16]byte{} && ReentryValue(id, name) == string(e.header.Value)
	}) {
		return true
	}
	r.Reentry = e
	if i := slices.IndexFunc(t.Sub.Nodes, func(n *graph.Node) bool { return n.Name == name }); i >= 0 {
		e.node, e.before = t.Sub.Nodes[i], t.Sub.Nodes[i].Upstream()
	}
	if !e.IsBefore(source) {
		t.context().Fail("process", source, r, fmt.Errorf("the record is a replay for node %q, to which this build "+
			"does not send it; run the build that has the node", name))
	}
	return e.IsBefore(source)
}
