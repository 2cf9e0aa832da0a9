package registry

import "github.com/kolkstreams/kolk/internal/codec/shape"

// DerivedFormat is for shape.DerivedOf. A schema that the user has given says what is to be kept.
func (u unbound[T]) DerivedFormat() shape.Derived {
	if d, ok := u.format.(shape.Derived); ok && u.set.schema == "" {
		return d
	}
	return nil
}
