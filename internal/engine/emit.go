package engine

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// Emit sends a record to a topic. If the record cannot be written, the policy of the node that
// writes the topic decides.
func (t *Context) Emit(topic string, partition int32, key, value []byte, at int64, headers []Header) {
	t.hasUncommitted = true
	if e := t.current.Rec().Erasure; e != nil && t.isRepartition(topic) {
		headers = e.Mark(headers)
	}
	var place int64
	if t.env.Replays.HasDeferrals() {
		place = t.env.Replays.PlaceOf(t.env.App, topic, key, value, at)
	}
	headers = t.Clocks().Send(topic, at, place, headers)
	if err := t.env.Output.Emit(topic, partition, key, value, at, headers); err != nil {
		t.drops.Fail("produce", t.writer(topic), t.current.Rec(), err)
	}
}

// writer returns the node that writes a topic. If no node is declared for the topic, it is the node
// whose code runs.
func (t *Context) writer(topic string) *graph.Node {
	for _, out := range t.Sub.Outputs {
		if out.Full(t.env.App) == topic {
			return out.Node
		}
	}
	return t.current.Node()
}

// isRepartition reports whether the task writes a repartition topic with this full name.
func (t *Context) isRepartition(topic string) bool {
	return slices.ContainsFunc(t.Sub.Outputs, func(out *graph.Output) bool {
		return out.Repartition && out.Full(t.env.App) == topic
	})
}
