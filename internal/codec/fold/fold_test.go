package fold

import (
	"strings"
	"testing"
)

// The letters include the Kelvin sign, which is a k, and bytes that differ as upper and lower case do.
func TestEqualIsEqualFoldWithoutDelimiters(t *testing.T) {
	letters := []string{"", "k", "K", "\u212a", "z", "é", "É", "_", "-", "1", "\x11", "@", "`"}
	var names []string
	for _, a := range letters {
		for _, b := range letters {
			names = append(names, a+b, a+"_"+b+"x")
		}
	}
	strip := strings.NewReplacer("_", "", "-", "").Replace
	for _, a := range names {
		for _, b := range names {
			if got := Equal(a, b); got != strings.EqualFold(strip(a), strip(b)) {
				t.Errorf("Equal(%q, %q) is %v", a, b, got)
			}
		}
	}
}
