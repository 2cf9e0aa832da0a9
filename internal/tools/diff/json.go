package diff

import (
	"bytes"
	"encoding/json"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// EqualJSON reports whether two JSON texts have the same value, whatever their spacing, escapes,
// order of members and spelling of numbers. Numbers are compared with all their digits. Unless both
// are written as integers, they may differ by tolerance, as a part of the larger one. Other text is
// equal only to itself.
func EqualJSON(a, b []byte, tolerance float64) bool {
	if bytes.Equal(a, b) {
		return true
	}
	var values [2]any
	for i, text := range [][]byte{a, b} {
		d := json.NewDecoder(bytes.NewReader(text))
		d.UseNumber()
		if !utf8.Valid(text) || d.Decode(&values[i]) != nil || len(bytes.TrimSpace(text[d.InputOffset():])) > 0 {
			return false
		}
	}
	return within(tolerance).equal(values[0], values[1])
}

type within float64

func (w within) equal(a, b any) bool {
	switch a := a.(type) {
	case map[string]any:
		b, ok := b.(map[string]any)
		return ok && maps.EqualFunc(a, b, w.equal)
	case []any:
		b, ok := b.([]any)
		return ok && slices.EqualFunc(a, b, w.equal)
	case json.Number:
		b, ok := b.(json.Number)
		return ok && (a == b || decimalOf(a) == decimalOf(b) || w.isNear(a, b))
	}
	return a == b
}

func (w within) isNear(a, b json.Number) bool {
	x, errX := a.Float64()
	y, errY := b.Float64()
	return w > 0 && errX == nil && errY == nil && strings.ContainsAny(string(a+b), ".eE") &&
		math.Abs(x-y) <= float64(w)*max(math.Abs(x), math.Abs(y))
}

// decimal is the one spelling of a number. A big.Rat would take long for 1e999999.
type decimal struct {
	isNegative bool
	digits     string
	exponent   int64
}

func decimalOf(n json.Number) decimal {
	text, isNegative := strings.CutPrefix(strings.ToLower(string(n)), "-")
	mantissa, power, hasPower := strings.Cut(text, "e")
	whole, fraction, _ := strings.Cut(mantissa, ".")
	digits := strings.TrimRight(whole+fraction, "0")
	if digits == "" {
		return decimal{}
	}
	exponent, err := strconv.ParseInt(power, 10, 32)
	if hasPower && err != nil {
		return decimal{digits: string(n)}
	}
	return decimal{isNegative, strings.TrimLeft(digits, "0"), exponent + int64(len(whole)-len(digits))}
}
