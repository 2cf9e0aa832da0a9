package jsonschema

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"strings"

	"github.com/kolkstreams/kolk/internal/codec/lenient"
	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/serde/registry"
)

// parse returns a schema as a map or a bool.
func parse(s registry.Schema) (doc any, err error) {
	text := []byte(strings.TrimPrefix(s.Text, lenient.ByteOrderMark))
	if err := json.Unmarshal(text, &doc, jsontext.AllowDuplicateNames(true)); err != nil {
		return nil, fmt.Errorf("%w: %w", usertopic.ErrSchema, err)
	}
	switch doc.(type) {
	case map[string]any, bool:
		return doc, nil
	}
	return nil, fmt.Errorf("%w: it is no JSON object", usertopic.ErrSchema)
}

// outline has the keywords that the start compares. Others may have any form, as drafts differ.
type outline struct {
	Title, Ref                    string
	Types, Required               []string
	Properties, Definitions, Defs map[string]*outline
	Items                         *outline
}

func outlineOf(doc any) *outline {
	m, _ := doc.(map[string]any)
	o := &outline{Types: texts(m["type"]), Required: texts(m["required"]),
		Properties: outlines(m["properties"]), Definitions: outlines(m["definitions"]), Defs: outlines(m["$defs"])}
	o.Title, _ = m["title"].(string)
	o.Ref, _ = m["$ref"].(string)
	if items := m["items"]; items != nil {
		o.Items = outlineOf(items)
	}
	return o
}

func outlines(v any) map[string]*outline {
	docs, _ := v.(map[string]any)
	all := make(map[string]*outline)
	for name, doc := range docs {
		all[name] = outlineOf(doc)
	}
	return all
}

func texts(v any) (all []string) {
	switch v := v.(type) {
	case string:
		return []string{v}
	case []any:
		for _, element := range v {
			all = append(all, texts(element)...)
		}
	}
	return all
}
