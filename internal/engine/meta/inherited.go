package meta

import "github.com/kolkstreams/kolk/internal/engine/graph"

// InheritedClock has the time that one of graph.Output.Clocks had when a deploy added the
// repartition topic.
func InheritedClock(clock string, topic graph.Topic) Clock {
	return inheritedClock.of(hashText(clock + "/" + topic.Full("")))
}
