package jsonschema

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// comparison compares the schema of a Go type with one of the registry.
type comparison struct {
	own, other *outline // the root schemas
	writes     bool     // values of the Go type must also be valid in the other schema
	seen       map[[2]*outline]bool
}

// parts compares a part of one schema with the same part of the other. A property may be missing in
// the producer's schema: its field then keeps the zero value.
func (c *comparison) parts(own, other *outline, path string) error {
	own, other = follow(c.own, own), follow(c.other, other)
	pair := [2]*outline{own, other}
	if c.seen[pair] {
		return nil // compared before, because schemas may refer to themselves
	}
	c.seen[pair] = true
	if a, b := own.Types, other.Types; !overlap(a, b) {
		what := "the value"
		if path != "" {
			what = fmt.Sprintf("property %q", path)
		}
		return fmt.Errorf("%s is %s in the registered schema, and %s in the Go type",
			what, strings.Join(b, " or "), strings.Join(a, " or "))
	}
	if c.writes && len(own.Properties) > 0 && len(other.Properties) > 0 {
		for _, name := range slices.Sorted(maps.Keys(own.Properties)) {
			if other.Properties[name] == nil {
				return fmt.Errorf("property %q is not in the registered schema", path+"/"+name)
			}
		}
		for _, name := range other.Required {
			if !slices.Contains(own.Required, name) {
				return fmt.Errorf("property %q is required by the registered schema, and the Go type may leave it out",
					path+"/"+name)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(own.Properties)) {
		if p := other.Properties[name]; p != nil {
			if err := c.parts(own.Properties[name], p, path+"/"+name); err != nil {
				return err
			}
		}
	}
	if own.Items != nil && other.Items != nil {
		return c.parts(own.Items, other.Items, path+"/items")
	}
	return nil
}

// follow returns the schema that a reference within the same document points to. It does not follow
// other references; they match any type.
func follow(root, s *outline) *outline {
	for range 10 { // a reference may point to another reference
		name, isDefinition := strings.CutPrefix(s.Ref, "#/definitions/")
		from := root.Definitions
		if !isDefinition {
			name, from = strings.TrimPrefix(s.Ref, "#/$defs/"), root.Defs
		}
		if from[name] == nil {
			break
		}
		s = from[name]
	}
	return s
}

// overlap reports whether the two lists have a type in common, other than null. It treats integer
// and number as the same type. An empty list allows all types.
func overlap(a, b []string) bool {
	return len(a) == 0 || len(b) == 0 || slices.ContainsFunc(a, func(x string) bool {
		return slices.ContainsFunc(b, func(y string) bool { return x == y && x != "null" || isNumber(x) && isNumber(y) })
	})
}

func isNumber(s string) bool { return s == "integer" || s == "number" }
