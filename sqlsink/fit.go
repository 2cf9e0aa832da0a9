package sqlsink

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// Drivers and databases refuse most values that do not fit, but change some in silence. An upsert
// gives those a form that arrives whole, or refuses the record itself. A value outside the key may
// be rounded to the scale of its column. A key may not, or two keys could share a row.

// fitToColumns replaces the arguments of an upsert or a delete by what their columns take.
func (b *batch) fitToColumns(ctx context.Context, tx session, args []any) (err error) {
	for i, arg := range args {
		t := &b.types.columns[i]
		if arg, err = t.form(arg); err != nil {
			return b.refusal(i, err)
		}
		shift, err := b.askAbout(ctx, tx, i, arg)
		if err != nil {
			return err
		}
		if args[i], err = t.keep(arg, shift); err != nil {
			return b.refusal(i, err)
		}
	}
	return nil
}

func (b *batch) refusal(i int, cause error) error {
	return badData{fmt.Errorf("column %q of type %s: %w", b.upsert.columns[i].name, b.types.columns[i].declared, cause)}
}

// errTypeQuery marks a failed question about columns, which may have ended the transaction.
var errTypeQuery = errors.New("read the type")

// askAbout makes those checks of an argument for column i that need the database. For a time, it
// returns by how much the driver's zone is ahead of UTC.
func (b *batch) askAbout(ctx context.Context, tx session, i int, arg any) (shift time.Duration, err error) {
	t := &b.types.columns[i]
	at, isTime := timeOf(arg)
	var isRepeated bool
	switch bytes, isBytes := arg.([]byte); {
	case isBytes && t.isKey && t.dialect == postgres && t.kind != binaryColumn:
		err = b.checkHexKeys(ctx, tx, i, bytes)
	case !isTime || t.dialect != mysql:
	case t.isInstant():
		b.types.useUTC(b.upsert)
		if t.isKey {
			err = b.checkShiftedKeys(ctx, tx, i)
		}
	default:
		shift, isRepeated, err = b.zone.lookUp(ctx, tx, at)
	}
	if err != nil {
		if _, isProblem := errors.AsType[problem](err); !isProblem {
			err = fmt.Errorf("%w of column %q: %w", errTypeQuery, b.upsert.columns[i].name, err)
		}
		return 0, err
	}
	if isRepeated && t.kind != dateColumn {
		return 0, b.refusal(i, errRepeatedHour)
	}
	return shift, nil
}

// form resolves a fitter.
func (t *columnType) form(arg any) (any, error) {
	if c, ok := arg.(convertible); ok && t.dialect == sqlite {
		return c.usual, nil // any column takes that, so the rows of 0.5.0 have it
	}
	if f, ok := arg.(fitter); ok {
		return f.fit(t)
	}
	return arg, nil
}

// keep returns the argument in a form that the column keeps, or an error if there is none. shift
// is that of askAbout.
func (t *columnType) keep(arg any, shift time.Duration) (any, error) {
	if at, isTime := timeOf(arg); isTime {
		return t.keepTime(arg, at, shift)
	}
	if t.dialect == sqlite {
		return t.keepInSQLite(arg)
	}
	if t.isArray { // arrayText has checked the elements
		return arg, nil
	}
	switch value := arg.(type) {
	case string:
		return arg, t.checkText(value)
	case []byte:
		return t.keepBytes(value)
	case float64:
		return t.keepFloat(arg, value)
	case int64, uint64:
		return t.keepInteger(arg)
	}
	return arg, nil
}

// keepBytes sends text as a string. If pgx does not know the column, it takes bytes for a bytea,
// and a text column would get their hexadecimal digits.
func (t *columnType) keepBytes(value []byte) (any, error) {
	switch {
	case value == nil:
		return nil, nil
	case t.kind == binaryColumn:
		return value, nil
	case t.kind == uuidColumn && len(value) == 16 && t.dialect == postgres:
		return uuidText((*[16]byte)(value)), nil
	case t.isBinaryPadded():
		return value, t.checkText(string(value))
	}
	isForText := slices.Contains([]columnKind{textColumn, paddedColumn, jsonColumn}, t.kind)
	isText := utf8.Valid(value) && !slices.Contains(value, 0)
	if isText || isForText && t.dialect == postgres { // which refuses what is no text
		return string(value), t.checkText(string(value))
	}
	return value, nil
}

func uuidText(p *[16]byte) string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", p[:4], p[4:6], p[6:8], p[8:10], p[10:])
}

func (t *columnType) isBinaryPadded() bool {
	return t.kind == paddedColumn && strings.HasPrefix(t.declared, "binary")
}

// checkText returns an error if the column would change a string.
func (t *columnType) checkText(text string) error {
	switch t.kind {
	case textColumn: // the database itself refuses to cut anything else
		if strings.HasSuffix(text, " ") && utf8.RuneCountInString(text) > t.length {
			return errors.New("the text is too long; widen the column")
		}
	case paddedColumn:
		return t.checkPadding(text)
	case enumColumn:
		if !t.mayList(text) {
			return errors.New("the text is none of its members; add it, or spell it as the column does")
		}
	case decimalColumn, realColumn, doubleColumn:
		return t.checkNumber(text)
	case dateColumn, timeColumn, clockColumn, zonedClockColumn, intervalColumn:
		return t.checkTimeText(text)
	}
	return nil
}

func (t *columnType) checkPadding(text string) error {
	if t.isBinaryPadded() {
		if len(text) < t.length {
			return errors.New("the value would be padded with zero bytes; use VARBINARY")
		}
		return nil
	}
	if !strings.HasSuffix(text, " ") {
		return nil
	}
	// PostgreSQL returns the padding, but ignores it in a key.
	if t.dialect == postgres && !t.isKey && utf8.RuneCountInString(text) == t.length {
		return nil
	}
	return errors.New("the spaces at the end of the text would be lost; use VARCHAR")
}

// mayList reports whether a text may be a member of an ENUM. MySQL would also take another case of
// its letters, or a member's number. Where it prints an escape or a "?", the members are unknown.
func (t *columnType) mayList(text string) bool {
	members := strings.TrimSuffix(strings.TrimPrefix(t.declared, "enum("), ")")
	return strings.ContainsAny(members, `\?`) ||
		strings.Contains(","+members+",", ",'"+strings.ReplaceAll(text, "'", "''")+"',")
}

// keepInteger takes an int64 or a uint64.
func (t *columnType) keepInteger(arg any) (any, error) {
	switch t.kind {
	case textColumn, paddedColumn: // pgx has no such conversion, and MySQL would compare numbers
		return integerText(arg), t.checkText(integerText(arg))
	case binaryColumn:
		if t.dialect == mysql {
			return integerText(arg), nil
		}
	case realColumn, doubleColumn:
		return arg, checkFloatHolds(arg, t.floatBits())
	case decimalColumn:
		if t.scale < 0 {
			return arg, t.checkNumber(integerText(arg))
		}
	}
	return arg, nil
}

func integerText(arg any) string {
	if n, ok := arg.(int64); ok {
		return strconv.FormatInt(n, 10)
	}
	return strconv.FormatUint(arg.(uint64), 10)
}
