package topology

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// Topics are the names of the topics that an application uses, each list sorted.
type Topics struct {
	// Inputs are read, as streams, tables or global tables. Topics that patterns match are missing.
	Inputs []string
	// Outputs are written, those for dead letters included. Topics that records choose are missing.
	Outputs []string
	// Internal are changelogs, repartition topics, anchors of patterns, the topic for dropped records,
	// and a topic for the JSON types of stores if there are any. App.Run creates them.
	Internal []string
}

// Topics returns the topics that an application of the given name uses if it runs the topology. Use
// them for permissions, or to create topics; see also kolk.CreateTopics. Topics that only the
// configuration of the application names are missing.
func (t *Topology) Topics(application string) Topics {
	g := graph.GraphOf(t)
	var out Topics
	out.Inputs, out.Outputs = g.UserTopics()
	for _, in := range g.Inputs() {
		if in.IsInternal() {
			out.Internal = append(out.Internal, in.Full(application))
		}
	}
	for _, d := range g.Stores() {
		if d.Source == "" {
			out.Internal = append(out.Internal, graph.Changelog(application, d))
		}
	}
	if len(g.Subs) > 0 {
		out.Internal = append(out.Internal, graph.DroppedTopic(application))
	}
	if g.HasShapes() {
		out.Internal = append(out.Internal, graph.ShapesTopic(application))
	}
	for _, names := range []*[]string{&out.Inputs, &out.Outputs, &out.Internal} {
		slices.Sort(*names)
		*names = slices.Compact(*names)
	}
	return out
}
