package shape

import "reflect"

// Derived is a format other than JSON whose schema is derived from a Go type.
type Derived interface {
	GoType() reflect.Type
	// Forgets returns the first part of a value that would not come back. A time.Time that is kept
	// in milliseconds counts only if hasFineTimes is set.
	Forgets(hasFineTimes bool) Forgotten
	// HasFineTimes reports whether it reads a time with more digits than milliseconds.
	HasFineTimes() bool
}

// Forgotten says what a format leaves out of a value, and what to change. Problem is empty if it
// leaves out nothing.
type Forgotten struct{ Problem, Remedy string }

// DerivedOf returns the format of a serde, or nil if that is not Derived.
func DerivedOf(s any) Derived {
	if s, ok := s.(interface{ DerivedFormat() Derived }); ok {
		return s.DerivedFormat()
	}
	return nil
}
