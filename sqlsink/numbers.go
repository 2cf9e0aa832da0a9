package sqlsink

import (
	"database/sql"
	"errors"
	"fmt"
	"math"
	"math/big"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var (
	errRounded   = errors.New("the number would be rounded; round it in the topology, or give the column more digits")
	errNotFinite = errors.New("the number is NaN or infinite; replace it in the topology")
	errRespelled = errors.New("the key is no number in its plain form, so it could share the row of one; " +
		"use a text column")
)

func (t *columnType) floatBits() int {
	if t.kind == realColumn {
		return 32
	}
	return 64
}

// keepFloat gets its argument twice, so that it can return it without an allocation.
func (t *columnType) keepFloat(arg any, f float64) (any, error) {
	isFinite := !math.IsNaN(f) && !math.IsInf(f, 0)
	switch {
	case !isFinite && (t.dialect == mysql || t.kind == decimalColumn && t.scale <= 0):
		return nil, errNotFinite
	case !isFinite:
		return arg, nil
	case t.kind == realColumn:
		return t.keepReal(arg, f)
	case t.kind == decimalColumn && t.scale == 0:
		if f != math.Trunc(f) {
			return nil, errRounded
		}
		if math.Abs(f) < 1<<53 {
			return int64(f), nil
		}
		return strconv.FormatFloat(f, 'f', 0, 64), nil // pgx would let it overflow
	case t.kind == decimalColumn && !t.mayRound():
		return arg, t.checkNumber(floatText(f))
	case t.dialect == postgres && (t.kind == textColumn || t.kind == paddedColumn):
		return floatText(f), nil
	}
	return arg, nil
}

func floatText(f float64) string { return strconv.FormatFloat(f, 'f', -1, 64) }

func (t *columnType) keepReal(arg any, f float64) (any, error) {
	narrow := float32(f)
	switch {
	case math.IsInf(float64(narrow), 0):
		return nil, errors.New("the number is out of range; use DOUBLE PRECISION")
	case !t.isKey && narrow == 0: // PostgreSQL would refuse to round a tiny number to 0
		return float64(narrow), nil
	case !t.isKey:
		return arg, nil
	case float64(narrow) != f && widen(narrow) != f:
		return nil, errRounded
	}
	return float64(narrow), nil // MySQL compares 64 bits, so a delete would find no 19.99
}

// mayRound is for a column of numbers.
func (t *columnType) mayRound() bool { return !t.isKey && t.scale > 0 }

// checkFloatHolds returns an error if a float of that size would round an int64 or a uint64.
func checkFloatHolds(integer any, bits int) error {
	n, _ := integer.(uint64)
	if signed, ok := integer.(int64); ok {
		n = uint64(max(signed, -signed))
	}
	mantissa := uint64(1) << 53
	if bits == 32 {
		mantissa = 1 << 24
	}
	if lowestBit := n & -n; n > 0 && n/lowestBit >= mantissa {
		return errRounded
	}
	return nil
}

var (
	numberText = regexp.MustCompile(`^\s*[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d+)?\s*$`)
	plainText  = regexp.MustCompile(`^(0|-?[1-9]\d*|-?(0|[1-9]\d*)\.\d+)$`)
	codeText   = regexp.MustCompile(`^(\+|0\d)`) // as of a phone number or a postal code
)

// checkNumber returns an error if a column of numbers would change a text. It leaves a value that
// is no number to the database.
func (t *columnType) checkNumber(text string) error {
	switch {
	case t.mayRound():
		return nil
	case t.isKey && (!plainText.MatchString(text) || t.scale <= 0 && strings.Contains(text, ".")):
		return errRespelled
	case t.kind != decimalColumn:
		return checkFloatKeeps(text, t.floatBits())
	case t.scale == unlimited, t.scale >= 0 && !strings.ContainsAny(text, ".eE"), !numberText.MatchString(text):
		return nil
	}
	n, ok := new(big.Rat).SetString(strings.TrimSpace(text))
	unit, _ := new(big.Rat).SetString(fmt.Sprint("1e", -t.scale))
	if !ok || !n.Quo(n, unit).IsInt() {
		return errRounded
	}
	return nil
}

// checkFloatKeeps returns an error if a float of that size would be read as another number.
func checkFloatKeeps(text string, bits int) error {
	text = strings.TrimSpace(text)
	f, err := strconv.ParseFloat(text, bits)
	if err != nil {
		return errRounded
	}
	given, isNumber := new(big.Rat).SetString(text)
	kept, _ := new(big.Rat).SetString(strconv.FormatFloat(f, 'g', -1, bits))
	if !isNumber || given.Cmp(kept) != 0 {
		return errRounded
	}
	return nil
}

// parseSQLiteType gives a type the kind of its affinity, by which SQLite converts values. The kinds
// for times and JSON stay, because they choose the form of an argument.
func parseSQLiteType(declared string) columnType {
	t, name := sqlite.parseType(declared), strings.ToLower(declared)
	has := func(parts ...string) bool {
		return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(name, part) })
	}
	switch {
	case slices.Contains([]columnKind{jsonColumn, timeColumn, clockColumn, zonedClockColumn}, t.kind):
	case has("int"):
		t.kind, t.scale = decimalColumn, 0
	case has("char", "clob", "text"):
		t.kind = textColumn
	case has("blob"), name == "", name == "any":
		t.kind = binaryColumn
	case has("real", "floa", "doub"):
		t.kind = doubleColumn
	default:
		t.kind = decimalColumn
		if t.scale <= 0 { // SQLite keeps fractions even if the type declares no scale
			t.scale = unlimited
		}
	}
	return t
}

// keepInSQLite is keep for a database in which any column takes any value.
func (t *columnType) keepInSQLite(arg any) (any, error) {
	switch value := arg.(type) {
	case float64:
		if math.IsNaN(value) { // it would be NULL
			return nil, errNotFinite
		}
		const digitsOfSQLite = 15
		if t.kind != textColumn {
			break
		}
		if short, _ := strconv.ParseFloat(strconv.FormatFloat(value, 'g', digitsOfSQLite, 64), 64); short == value {
			break
		}
		if t.isKey { // with more digits, it would not find its old row
			return nil, errRounded
		}
		return strconv.FormatFloat(value, 'g', -1, 64), nil
	case int64, uint64:
		if t.kind == doubleColumn {
			return arg, checkFloatHolds(arg, 64)
		}
	case string:
		if t.kind == decimalColumn || t.kind == doubleColumn {
			return arg, t.checkNumberInSQLite(value)
		}
	}
	return arg, nil
}

// checkNumberInSQLite is for a column that turns the text of a number into an int64 or a float64.
func (t *columnType) checkNumberInSQLite(text string) error {
	hasScale := t.scale > 0 && t.scale != unlimited
	switch {
	case !numberText.MatchString(text):
		return nil
	case codeText.MatchString(text): // a type such as STRING or UUID has this affinity too
		return errors.New("SQLite would store the text as a number, without its first characters; use the type TEXT")
	case !t.isKey && (hasScale || t.kind == doubleColumn):
		return nil
	case t.isKey && (!plainText.MatchString(text) || t.scale == 0 && strings.Contains(text, ".")):
		return errRespelled
	}
	if _, err := strconv.ParseInt(text, 10, 64); err == nil && t.kind == decimalColumn {
		return nil
	}
	return checkFloatKeeps(text, 64)
}

// floatsAsText is for the user's own statement in PostgreSQL. By default, pgx cuts the fraction off
// a float for an integer parameter. It leaves a string to the server, which refuses that.
func floatsAsText(args []any) []any {
	out := slices.Clone(args) // the user may reuse the slice
	for i, arg := range args {
		v := reflect.Indirect(reflect.ValueOf(arg))
		switch {
		case !v.IsValid():
		case v.CanFloat() && reflect.TypeOf(arg).NumMethod() == 0: // a method may choose another form
			out[i] = strconv.FormatFloat(v.Float(), 'f', -1, v.Type().Bits())
		case slices.Contains(nullFloats, v.Type()) && v.FieldByName("Valid").Bool():
			out[i] = strconv.FormatFloat(v.Field(0).Float(), 'f', -1, 64)
		}
	}
	return out
}

var nullFloats = []reflect.Type{
	reflect.TypeFor[sql.NullFloat64](), reflect.TypeFor[sql.Null[float64]](), reflect.TypeFor[sql.Null[float32]](),
}
