package current

import (
	"strings"
	"unsafe"

	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/serde"
)

// apicurioNames are the headers in which Apicurio's serializers say how to read a key or a value.
// A program may write them for a serde of its own. Such a header has the map's copy of the name, so
// the mark needs no field in the Header of every record.
var apicurioNames = func() map[string]string {
	names := make(map[string]string)
	for _, what := range strings.Fields("globalId contentId contentHash groupId artifactId version encoding msgType") {
		for _, name := range []string{"apicurio.key." + what, "apicurio.value." + what} {
			names[name] = strings.Clone(name)
		}
	}
	return names
}()

// OwnHeader returns a header that the program adds to a record.
func OwnHeader(name string, value []byte) input.Header {
	if own, ok := apicurioNames[name]; ok {
		name = own
	}
	return input.Header{Key: name, Value: value}
}

// SchemaOf reports whether a header names the schema of the key or the value that came in.
func SchemaOf(h input.Header) (ofKey, ofValue bool) {
	if !strings.HasPrefix(h.Key, "apicurio.") {
		return h.Key == serde.KeySchemaHeader, h.Key == serde.ValueSchemaHeader
	}
	if own, ok := apicurioNames[h.Key]; !ok || unsafe.StringData(own) == unsafe.StringData(h.Key) {
		return false, false
	}
	ofKey = strings.HasPrefix(h.Key, "apicurio.key.")
	return ofKey, !ofKey
}

// Erasure marks the updates that follow from an erasure. Operators of tables then also delete rows
// that they seem never to have sent: they compute that with today's functions, and an earlier build
// may have sent the row.
type Erasure struct {
	// Outputs are the topics that may get such deletes. Any other would learn the key from them.
	Outputs []string
}

// erasureHeader carries Rec.Erasure through a repartition topic or a store. It is the first header,
// so that other records cost no search.
const erasureHeader = "kolk.erasure"

// Mark returns a copy of the headers of a record that follows from the erasure.
func (e *Erasure) Mark(headers []input.Header) []input.Header {
	return append([]input.Header{{Key: erasureHeader, Value: []byte(strings.Join(e.Outputs, " "))}}, headers...)
}

// CutErasure undoes Erasure.Mark. e is nil if the headers have no mark.
func CutErasure(headers []input.Header) (others []input.Header, e *Erasure) {
	if len(headers) == 0 || headers[0].Key != erasureHeader {
		return headers, nil
	}
	return headers[1:], &Erasure{Outputs: strings.Fields(string(headers[0].Value))}
}
