package topology

import (
	"bytes"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/codec/lenient"
	"github.com/kolkstreams/kolk/internal/codec/shape"
	"github.com/kolkstreams/kolk/serde"
)

// partsRepairer returns a function that repairs the JSON within a value of the serde s, so that an
// older release decodes the row of a global table. The function returns nil if nothing changes.
func partsRepairer(s any, name string) func(value []byte) []byte {
	const header = 5 // of a schema registry
	types, list := shape.In(s), serde.List(serde.Bytes())
	name = strings.TrimRight(strings.ReplaceAll(name, "optional(", ""), ")")
	return func(value []byte) (out []byte) {
		switch {
		case len(types) != 1:
		case name == "json schema" && len(value) > header:
			out = slices.Concat(value[:header], lenient.Readable(types[0], value[header:]))
		case name == "list(json":
			texts, _ := list.Decode(value) // s has decoded it
			for i, text := range texts {
				texts[i] = lenient.Readable(types[0], text)
			}
			out, _ = list.Encode(nil, texts)
		}
		if bytes.Equal(out, value) {
			return nil
		}
		return out
	}
}
