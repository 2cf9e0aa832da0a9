// Package fold compares the names of fields as the option case:ignore of encoding/json/v2 does:
// without letter case, underscores and hyphens. So user_id is UserID.
package fold

import (
	"strings"
	"unicode/utf8"
)

// IsDelimiter reports whether Equal ignores a byte.
func IsDelimiter(c byte) bool { return c == '_' || c == '-' }

// Equal reports whether two names are spellings of the same one. It does not allocate.
func Equal(a, b string) bool {
	for {
		for a != "" && IsDelimiter(a[0]) {
			a = a[1:]
		}
		for b != "" && IsDelimiter(b[0]) {
			b = b[1:]
		}
		if a == "" || b == "" {
			return a == b
		}
		if x, y := a[0]|0x20, b[0]|0x20; x == y && 'a' <= x && x <= 'z' { // most names have only such letters
			a, b = a[1:], b[1:]
			continue
		}
		_, i := utf8.DecodeRuneInString(a)
		_, j := utf8.DecodeRuneInString(b)
		if !strings.EqualFold(a[:i], b[:j]) {
			return false
		}
		a, b = a[i:], b[j:]
	}
}
