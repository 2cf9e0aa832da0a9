package meta

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// Route has the repartition topics, by NameHash, that now lead from an input to some parts. It
// answers whether a deploy has inserted them: the offset of the input then lists a part that the
// input has fed directly.
type Route []uint32

// RouteOver returns the Route of one repartition topic.
func RouteOver(t graph.Topic) Route { return Route{NameHash(t.Full(""))} }

// Stage says how far an input has come in handing a part over to a Route.
type Stage uint8

const (
	// Unrelated means that the offset does not list the part.
	Unrelated Stage = iota
	// Direct means that the part is complete, and that the input does not write to the route.
	Direct
	// Switching means that both are complete. The writer has committed but taken no record, or its
	// build has fed both.
	Switching
	// HandedOver means that the part was left behind, and that the route has what it lacks.
	HandedOver
	// Abandoned means that the part was left behind, and that the route lacks records too.
	Abandoned
)

// Stage returns the stage of a part at an offset.
func (r Route) Stage(c *Committed, name uint32) Stage {
	part := c.Meta.Part(name)
	if part == nil {
		return Unrelated
	}
	switch isBehind, isWritten := c.Behind(part), r.IsWritten(c); {
	case isBehind && isWritten:
		return HandedOver
	case isBehind:
		return Abandoned
	case isWritten:
		return Switching
	}
	return Direct
}

// IsWritten reports whether a topic of the route has all results up to an offset.
func (r Route) IsWritten(c *Committed) bool {
	return slices.ContainsFunc(r, func(name uint32) bool {
		topic := c.Meta.Part(name)
		return topic != nil && !c.Behind(topic)
	})
}

// IsNewTo reports whether none of some offsets was ever committed with a topic of the route.
func (r Route) IsNewTo(offsets ...Committed) bool {
	return !slices.ContainsFunc(offsets, func(c Committed) bool {
		return slices.ContainsFunc(r, func(name uint32) bool { return c.Meta.Part(name) != nil })
	})
}

// InsertedSince reports whether a new repartition topic feeds only parts that the input has fed
// directly so far. The topic then lacks no more records than they do.
func (c *Committed) InsertedSince(t *graph.Output) (since int64, isInserted bool) {
	route := RouteOver(t.Topic)
	isNew := len(t.Fills) > 0 && route.IsNewTo(*c)
	if t.IsSorting { // it may feed only operators without state, and may come back after a rollback
		isNew = !route.IsWritten(c)
	}
	if !isNew {
		return 0, false
	}
	since = -1
	for _, part := range t.Fills {
		name := NameHash(part)
		if route.Stage(c, name) != Direct {
			return 0, false
		}
		since = max(since, c.Meta.Part(name).Since)
	}
	return since, true
}
