package avro

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/avro"

	"github.com/kolkstreams/kolk/internal/codec/connect"
)

// anyName accepts all names, as a registry does.
var anyName = avro.WithLaxNames(func(string) error { return nil })

type object = map[string]any

// edit changes the text of a schema that a parser refuses.
type edit struct {
	name func(string) string // replaces the names of types, also in references; may be nil
	each func(object)        // changes a type, after the types within it; may be nil
}

// apply returns the changed text, or the same one if it is no JSON.
func (e edit) apply(text string) string {
	var root any
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	if !json.Valid([]byte(text)) || d.Decode(&root) != nil {
		return text
	}
	return textOf(e.walk(root, 0))
}

func (e edit) walk(node any, depth int) any {
	if depth > deepest {
		return node // the parser refuses it
	}
	switch n := node.(type) {
	case string:
		if e.name != nil {
			return e.name(n)
		}
	case []any:
		for i := range n {
			n[i] = e.walk(n[i], depth+1)
		}
	case object:
		for _, key := range []string{"name", "namespace", "type", "items", "values"} {
			if part, ok := n[key]; ok {
				n[key] = e.walk(part, depth+1)
			}
		}
		for _, f := range fieldsOf(n) {
			f["type"] = e.walk(f["type"], depth+1)
		}
		if e.each != nil {
			e.each(n)
		}
	}
	return node
}

func textOf(node any) string {
	b, _ := json.Marshal(node) // it was decoded from JSON
	return string(b)
}

func fieldsOf(n object) (fields []object) {
	all, _ := n["fields"].([]any)
	for _, f := range all {
		if f, ok := f.(object); ok {
			fields = append(fields, f)
		}
	}
	return fields
}

// mostTried is how many bytes of one schema are parsed to find its valid defaults. Nested types
// are parsed once for each level.
const mostTried = 1 << 20

// relax returns a function that removes from a type what a registry accepts, but parse does not.
// None of it matters for the bytes of a value.
func relax(parse func(text string) error) func(object) {
	tried := 0
	valid := func(field object) bool {
		if tried > mostTried {
			return false
		}
		text := textOf(object{"type": "record", "name": "_", "fields": []any{field}})
		tried += len(text)
		return parse(text) == nil
	}
	return func(n object) {
		if n["logicalType"] == "decimal" && !valid(object{"name": "_", "type": n}) {
			delete(n, "logicalType") // Connect's form keeps the scale, and has no rules for it
			if scale, ok := n["scale"]; ok {
				n[connectName], n[connectParameters] = connect.Decimal, object{"scale": scale}
			}
		}
		if n["type"] == "enum" && !valid(object{"name": "_", "type": n}) {
			delete(n, "default")
		}
		taken := make(map[string]bool)
		take := func(name any) (was bool) {
			was, taken[textOf(name)] = taken[textOf(name)], true
			return was
		}
		for _, f := range fieldsOf(n) {
			take(f["name"])
		}
		for _, f := range fieldsOf(n) {
			delete(f, "order")
			aliases, _ := f["aliases"].([]any)
			f["aliases"] = append([]any{}, slices.DeleteFunc(aliases, take)...)
			union, _ := f["type"].([]any)
			optional := len(union) > 0 && union[0] == "null"
			switch value, ok := f["default"]; {
			case !ok || optional && value == nil || valid(f):
			case optional && value == "null":
				f["default"] = nil
			default:
				delete(f, "default")
			}
		}
	}
}

var (
	illegal      = regexp.MustCompile(`[^\w.]`)
	leadingDigit = regexp.MustCompile(`(^|\.)(\d)`)
	qualifier    = regexp.MustCompile(`[^\[\],* ]*\.|·\d+|\]`)
)

// legalName returns a name or namespace that Avro's specification allows.
func legalName(name string) string {
	return leadingDigit.ReplaceAllString(illegal.ReplaceAllString(name, "_"), "${1}_$2")
}

// schemaFor returns the schema of a struct. A generic type within it, such as Change[shop.Row],
// gets a name such as Change_Row.
func schemaFor[T any](name avro.SchemaOpt) (*avro.Schema, error) {
	s, err := avro.SchemaFor[T](name)
	if err == nil {
		return s, nil
	}
	// The dot in a type argument opens a namespace. Without one of their own, the types within would
	// inherit it.
	s, err = avro.SchemaFor[T](name, anyName, avro.WithNamespace("_"))
	if err != nil {
		return nil, err
	}
	return avro.Parse(edit{
		name: func(name string) string { return legalName(qualifier.ReplaceAllString(name, "")) },
		each: func(n object) { delete(n, "namespace") },
	}.apply(s.String()), anyName)
}
