package graph

import (
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/codec/shape"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
)

// HasShape reports whether a store has JSON types to record, or a serde whose name FormatHash cuts
// short. A store that restores from its source topic has none: no type changes the records of that
// topic.
func HasShape(d *state.Decl) bool {
	return d.Source == "" && slices.ContainsFunc(slices.Concat(d.KeySerdes, d.ValueSerdes), func(s any) bool {
		return len(shape.In(s)) > 0 || strings.Contains(serde.Name(s), " ")
	})
}

// SourceShape identifies the JSON types of a store that restores from its source topic. Its local
// rows have only the members of these types, so other types must read the topic again. The result
// is empty for other stores.
func SourceShape(d *state.Decl) string {
	if d.Source == "" {
		return ""
	}
	keys, values := shape.In(d.KeySerdes...), shape.In(d.ValueSerdes...)
	if len(keys)+len(values) == 0 {
		return ""
	}
	return shape.ID(keys, values)
}

// HasShapes reports whether the graph uses the ShapesTopic.
func (g *Graph) HasShapes() bool {
	return slices.ContainsFunc(g.Stores(), HasShape)
}
