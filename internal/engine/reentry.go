package engine

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/state"
)

// ReplayHeader has the ID of the letter in a replayed record.
const ReplayHeader = input.ReplayHeader

// MayReenter reports whether a record of the task can have a Reentry.
func (t *Context) MayReenter() bool {
	return slices.ContainsFunc(t.Sub.Stores, func(d *state.Decl) bool { return d.Layout.IsByID })
}

// reenter moves the ReentryHeader of the present record to its Reentry, so that the header does not
// pass downstream. It returns false if the record has failed.
func (t *Task) reenter(source *graph.Node) bool {
	r := t.current.Rec()
	last := len(r.Headers) - 1
	header := r.Headers[last]
	r.Headers = r.Headers[:last:last]
	_, name, _ := strings.Cut(string(header.Value), " ")
	if !slices.ContainsFunc(t.Sub.Stores, func(d *state.Decl) bool {
		id := t.current.TopicID(graph.LogTopic(t.env.App, d))
		return d.Layout.IsByID && id != [16]byte{} && current.ReentryValue(id, name) == string(header.Value)
	}) {
		return true
	}
	var node *graph.Node
	if i := slices.IndexFunc(t.Sub.Nodes, func(n *graph.Node) bool { return n.Name == name }); i >= 0 {
		node = t.Sub.Nodes[i]
	}
	r.Reentry = current.NewReentry(header, node)
	isOnTheWay := r.Reentry.IsBefore(source)
	if !isOnTheWay {
		t.drops.Fail("process", source, r, fmt.Errorf("the record is a replay for node %q, to which this build "+
			"does not send it; run the build that has the node", name))
	}
	return isOnTheWay
}
