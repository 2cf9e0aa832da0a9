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
	return (&JSON{Text: a}).Equal(&JSON{Text: b}, tolerance)
}

// JSON is a text that is parsed at most once, however many others it is compared with.
type JSON struct {
	Text []byte

	value             any
	isParsed, isValid bool
}

// Equal is EqualJSON.
func (j *JSON) Equal(other *JSON, tolerance float64) bool {
	if bytes.Equal(j.Text, other.Text) {
		return true
	}
	j.parse()
	other.parse()
	return j.isValid && other.isValid && within(tolerance).equal(j.value, other.value)
}

func (j *JSON) parse() {
	if j.isParsed {
		return
	}
	d := json.NewDecoder(bytes.NewReader(j.Text))
	d.UseNumber()
	err := d.Decode(&j.value)
	j.isParsed = true
	j.isValid = err == nil && utf8.Valid(j.Text) && len(bytes.TrimSpace(j.Text[d.InputOffset():])) == 0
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
	if w <= 0 || !strings.ContainsAny(string(a+b), ".eE") {
		return false
	}
	x, errX := a.Float64()
	y, errY := b.Float64()
	return errX == nil && errY == nil && math.Abs(x-y) <= float64(w)*max(math.Abs(x), math.Abs(y))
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
