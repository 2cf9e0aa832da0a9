package shape

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"slices"
)

// Unknown adds the paths of the members that t would drop from a row to found.
//
// Each kind of store, and each wrapping serde, puts other bytes around its JSON. So Unknown takes
// every JSON object and array in the row for a value of t. That is good enough for a notice, but
// not for a refusal: a row may also have JSON in a record header.
func (t *Type) Unknown(row []byte, found map[string]bool) {
	for failures := 0; failures < 16; {
		i := bytes.IndexAny(row, "{[")
		if i < 0 {
			return
		}
		var v any
		text, err := jsontext.NewDecoder(bytes.NewBuffer(row[i:])).ReadValue()
		if err != nil || json.Unmarshal(text, &v) != nil {
			row, failures = row[i+1:], failures+1
			continue
		}
		reader := t
		for reader.old != nil && reader.IsOld(text) {
			reader = reader.old
		}
		reader.unknown(0, v, "", found)
		row = row[i+len(text):]
	}
}

func (t *Type) unknown(node int, v any, path string, found map[string]bool) {
	n := &t.Nodes[node]
	if list, ok := v.([]any); ok && n.Kind == kindList {
		for _, element := range list {
			t.unknown(n.Elem, element, path, found)
		}
	}
	if object, ok := v.(map[string]any); ok && n.Kind == kindObject {
		for name, value := range object {
			switch reader := n.reader(name); {
			case reader != 0 && reader == n.Elem && n.member(name) == nil:
				t.unknown(reader, value, path, found)
			case reader != 0:
				t.unknown(reader, value, join(path, name), found)
			case !slices.Contains(t.Removed, join(path, name)):
				found[join(path, name)] = true
			}
		}
	}
}
