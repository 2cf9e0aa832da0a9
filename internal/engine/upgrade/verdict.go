package upgrade

import (
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/state"
)

// IsAbout reports whether a refusal names a store. Names have neither spaces nor quotes.
func IsAbout(refusal error, d *state.Decl) bool {
	return strings.Contains(refusal.Error(), StoreSubject(d))
}

// Converts reports whether the types convert rows of the stored types. If none are recorded, any
// row may be an old one.
func (s Shape) Converts(stored []Shape) bool {
	return len(stored) == 0 && s.conversions() > 0 ||
		slices.ContainsFunc(stored, func(old Shape) bool { return old.conversions() < s.conversions() })
}
