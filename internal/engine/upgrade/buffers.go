package upgrade

import (
	"reflect"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/serde"
)

// IsBuffer reports whether records, results or timers wait in a store that g no longer has.
//
// All that is left of the store's declaration is the hash of its format. So IsBuffer tries the
// formats of such stores, with the built-in serdes and those of g. These texts are stored, and
// never change. TestRemovedOperatorIsRefusedUntilItIsDrained has a case for each.
func IsBuffer(g *graph.Graph, format uint64) bool {
	has := func(field, value string) bool { return meta.HasField(format, field, value) }
	if has("kind", "suppress") || has("kind", "unmatched") || has("kind", "timers") {
		return true
	}
	return has("kind", "keyvalue") && slices.ContainsFunc(serdeNames(g), func(name string) bool {
		of := "(" + name + ")"
		return has("value", "buffer"+of) || slices.ContainsFunc([]string{"buffer", "awaiting", "calls", "sequence"},
			func(layout string) bool { return has("key", layout+of) || has("key", "placed("+name+",0)"+layout+of) })
	})
}

func serdeNames(g *graph.Graph) []string {
	names := []string{"string", "bytes", "int64", "int32", "uuid", "json", "json schema", "avro", "protobuf"}
	for _, s := range g.Subs {
		for _, n := range s.Nodes {
			if n.Serdes == nil {
				continue
			}
			for _, pointer := range []any{n.Serdes.Key, n.Serdes.Value} {
				if v := reflect.Indirect(reflect.ValueOf(pointer)); v.IsValid() && !v.IsZero() {
					names = append(names, serde.Name(v.Interface()))
				}
			}
		}
	}
	return names
}
