package meta

import "github.com/kolkstreams/kolk/internal/engine/graph"

// InheritedClock has the time that one of graph.Output.Clocks had when a deploy added the
// repartition topic.
func InheritedClock(clock string, topic graph.Topic) Clock {
	return inheritedClock.of(hashText(clock + "/" + topic.Full("")))
}

// IsInserted reports whether a repartition topic is new to the offsets of a task, and feeds only
// parts that the task has fed directly so far.
func IsInserted(t *graph.Output, task []Committed) (isInserted bool) {
	for _, c := range task {
		mayOmitParts := c.Meta.Foreign || c.Meta.V1 || c.Meta.Forgot
		if mayOmitParts || c.Meta.Part(NameHash(t.Full(""))) != nil {
			return false
		}
		_, hasFed := c.insertedSince(t)
		isInserted = isInserted || c.Known && (hasFed || len(t.Fills) == 0)
	}
	return isInserted
}
