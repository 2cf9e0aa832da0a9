package jsonplan

import "reflect"

// MayLoseFields reports whether a type without pointers has a field that JSON skips. Marshalers are
// trusted, like a user's serde. It is false for a nil plan.
func (p *Plan) MayLoseFields() bool { return p != nil && skipsFields(p.typ) }

func skipsFields(t reflect.Type) bool {
	switch {
	case implements(t, marshalers...):
	case t.Kind() == reflect.Array:
		return skipsFields(t.Elem())
	case t.Kind() == reflect.Struct:
		for f := range t.Fields() {
			isHidden := !f.IsExported() && !f.Anonymous
			if isHidden || f.Tag.Get("json") == "-" || skipsFields(f.Type) {
				return true
			}
		}
	}
	return false
}
