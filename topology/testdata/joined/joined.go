// Package joined is a small topology with a join and windows. A test counts the functions that it compiles.
package joined

import (
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// Build declares it.
func Build() (*topology.Topology, error) {
	b, hours := topology.NewUnordered(), window.Tumbling(time.Hour)
	add := func(x, y int64) int64 { return x + y }
	b.Stream(topology.NewTopic("orders", serde.String(), serde.Int64())).
		Join("charged", b.Stream(topology.NewTopic("fees", serde.String(), serde.Int64())), window.Within(time.Minute), add).
		GroupByKey().
		Windowed(hours).
		Reduce("revenue", add).
		Final().
		To(topology.NewTopic("revenue", window.KeySerde(serde.String(), hours), serde.Int64()))
	return b.Build()
}
