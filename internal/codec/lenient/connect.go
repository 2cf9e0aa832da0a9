package lenient

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"hash/maphash"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk/internal/codec/connect"
	"github.com/kolkstreams/kolk/internal/codec/fold"
	"github.com/kolkstreams/kolk/internal/codec/shape"
)

// deletedMember is how Debezium's flat rows can mark a delete.
const deletedMember = "__deleted"

const useDebezium = "read the topic with debezium.JSON, which also reads the rows of other connectors"

// column is a schema of Kafka Connect.
type column struct {
	Name   string   `json:"name"`  // of the logical type
	Field  string   `json:"field"` // its name in a struct
	Fields []column `json:"fields"`
	Items  *column  `json:"items"`  // of an array
	Values *column  `json:"values"` // of a map
}

// seenSchemas has hashes of schemas. A topic has few, and reading one costs more than its record.
type seenSchemas [32]atomic.Uint64

var seed = maphash.MakeSeed()

func (s *seenSchemas) isNew(schema []byte) bool {
	hash := maphash.Bytes(seed, schema)
	slot := &s[hash%uint64(len(s))]
	return slot.Load() != hash && slot.Swap(hash) != hash
}

// unapplied names the columns whose logical type a field would need, or returns "". The values stay
// as they are: programs may convert them, and state may be stored under them.
func (r *Reader) unapplied(p *repair) string {
	var schema column
	if p.schema == nil || p.payload.Kind() == 'n' || json.Unmarshal(p.schema, &schema) != nil {
		return ""
	}
	found := r.misread(nil, "", &schema, &r.nodes[0], p.payload)
	if len(found) == 0 {
		return ""
	}
	return "serde.JSON does not apply the logical types in Kafka Connect's schema: " + strings.Join(found, ", ")
}

// longestPath limits the levels of a search, because each level reads its text again.
const longestPath = 200

func (r *Reader) misread(found []string, path string, c *column, n *shape.Node, v jsontext.Value) []string {
	switch {
	case len(found) == listed || len(path) > longestPath:
	case r.needsSchema(c, n, v):
		if path == "" {
			return append(found, "the value is "+c.Name)
		}
		return append(found, fmt.Sprintf("the column %.100q is %s", path[1:], c.Name))
	case c.Items != nil && n.Elem != 0:
		return r.misread(found, path, c.Items, &r.nodes[n.Elem], nil)
	case c.Values != nil && n.Elem != 0:
		return r.misread(found, path, c.Values, &r.nodes[n.Elem], nil)
	case n.Kind == "object" || n.Kind == "any":
		var members map[string]jsontext.Value
		_ = json.Unmarshal(v, &members) // the schema alone is enough
		for _, f := range c.Fields {
			to := n
			if i := slices.IndexFunc(n.Members, func(m shape.Member) bool { return fold.Equal(m.Name, f.Field) }); i >= 0 {
				to = &r.nodes[n.Members[i].Node]
			} else if n.Elem != 0 {
				to = &r.nodes[n.Elem]
			} else if n.Kind != "any" {
				continue
			}
			found = r.misread(found, path+"."+f.Field, &f, to, members[f.Field])
			delete(members, f.Field) // a schema may repeat the name
		}
	}
	return found
}

// needsSchema is false for a field that asks for what was written: the bytes of a decimal, or the
// count of a time. v may be missing.
func (r *Reader) needsSchema(c *column, n *shape.Node, v jsontext.Value) bool {
	isNumber := n.Kind == "int" || n.Kind == "uint" || n.Kind == "float"
	switch t, _ := connect.TimeOf(c.Name); {
	case c.Name == connect.Decimal: // with decimal.format=NUMERIC it is a number
		return n.Kind != "bytes" && v.Kind() != '0' && (v.Kind() == '"' || !isNumber)
	case c.Name == connect.VariableScaleDecimal:
		return n.Kind != "object" && n.Kind != "custom"
	case t.Unit == 0 || r.hasOwn || n.Kind == "custom":
		return false
	case n.Go == durationType:
		return t.Unit != time.Nanosecond
	}
	return !isNumber
}
