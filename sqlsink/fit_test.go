package sqlsink

import (
	"database/sql"
	"fmt"
	"math"
	"math/big"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/window"
)

// sent returns the argument that a column gets for a value, or why it gets none. The type may end
// with " KEY" or " SESSION".
func sent(d dialect, declared string, value any) string {
	declared, isKey := strings.CutSuffix(declared, " KEY")
	declared, isSession := strings.CutSuffix(declared, " SESSION")
	declared, isArray := strings.CutSuffix(declared, "[]")
	t := d.parseType(declared)
	if d == sqlite {
		t = parseSQLiteType(declared)
	}
	t.isKey, t.isSessionBound, t.isArray, t.roundsTimes = isKey || isSession, isSession, isArray, d == postgres
	var c column
	if _, isWindow := value.(windowed); isWindow {
		c.bound = windowed.Start
	}
	pointer := reflect.New(reflect.TypeOf(value))
	pointer.Elem().Set(reflect.ValueOf(value))
	arg, err := c.argument(nil, pointer.Interface())
	if err == nil {
		arg, err = t.form(arg)
	}
	if err == nil {
		arg, err = t.keep(arg, 0)
	}
	if err != nil {
		return "refused: " + err.Error()
	}
	return fmt.Sprintf("%T %[1]v", arg)
}

// Each refusal is followed by the nearest value that the column keeps.
func TestColumnGetsOnlyWhatItKeeps(t *testing.T) {
	at := func(hour, zone int) time.Time {
		return time.Date(2026, 3, 1, hour, 0, 0, 0, time.FixedZone("", zone*3600))
	}
	span := func(from time.Time, length time.Duration) any { return window.Of("a", from, from.Add(length)) }
	const rounded, otherDay = "refused: the number would be rounded", "refused: the time is a local midnight"
	late := at(9, 0).Add(600 * time.Millisecond)
	for _, c := range []struct {
		dialect
		declared string
		value    any
		want     string
	}{
		{postgres, "bigint", 1998.9999999999998, rounded},
		{postgres, "bigint", math.NaN(), "refused: the number is NaN"},
		{postgres, "bigint", 1999.0, "int64 1999"},
		{postgres, "bigint", -1e19, "string -10000000000000000000"}, // for the server to refuse
		{postgres, "numeric(5,-2)", 1250, rounded},
		{postgres, "numeric(5,-2)", 1200, "int64 1200"},
		{postgres, "numeric(5,0)[]", []float64{1, 1.5}, "refused: element 1: the number would be rounded"},
		{postgres, "numeric(5,0)[]", []float64{1, 2}, `string {"1","2"}`},
		{postgres, "numeric(5,1) KEY", 19.99, rounded},
		{postgres, "numeric(5,1) KEY", 19.9, "float64 19.9"},
		{postgres, "numeric(5,1)", 19.99, "float64 19.99"},
		{postgres, "numeric KEY", 19.99, "float64 19.99"},
		{postgres, "real", 1e300, "refused: the number is out of range"},
		{postgres, "real", 1.0 / 3, "float64 0.333"},
		{postgres, "real KEY", 1e-50, rounded},
		{postgres, "real", 1e-50, "float64 0"}, // as of a score that decays
		{mysql, "float", 1e-50, "float64 0"},
		{postgres, "real", 1<<24 + 1, rounded},
		{postgres, "real", 1 << 30, "int64 1073741824"},
		{postgres, "double precision", math.NaN(), "float64 NaN"},
		{mysql, "double", math.Inf(1), "refused: the number is NaN"},
		{mysql, "double", math.MaxFloat64, "float64 1.797"},
		{mysql, "float KEY", 1.0 / 3, rounded},
		{mysql, "float KEY", float32(19.99), "float64 19.989999771118164"},
		{mysql, "decimal(10,0)", big.NewRat(1999, 100), rounded},
		{mysql, "decimal(10,0)", "20.00", "string 20.00"},
		{mysql, "int(11) KEY", "007", "refused: the key is no number in its plain form"},
		{mysql, "int(11) KEY", "7", "string 7"},
		{postgres, "double precision KEY", "0.12345678901234567891", rounded},
		{postgres, "double precision KEY", "0.1", "string 0.1"},

		{postgres, "text", []byte("hi"), "string hi"},
		{postgres, "bytea", []byte("hi"), "[]uint8 [104 105]"},
		{postgres, "uuid", make([]byte, 16), "string 00000000-0000-0000-0000-000000000000"},
		{postgres, "character varying(3)", "abc ", "refused: the text is too long"},
		{postgres, "character varying(3)", "äö ", "string äö "},
		{postgres, "character(3) KEY", "ab ", "refused: the spaces"},
		{postgres, "character(3) KEY", "ab", "string ab"},
		{postgres, "character(3)", "ab ", "string ab "},
		{mysql, "char(3)", "ab ", "refused: the spaces"},
		{mysql, "char(3)", "ab", "string ab"},
		{mysql, "binary(3)", []byte("ab"), "refused: the value would be padded"},
		{mysql, "binary(3)", []byte("ab "), "[]uint8 [97 98 32]"},
		{mysql, "enum('it''s','b')", "B", "refused: the text is none of its members"},
		{mysql, "enum('it''s','b')", "it's", "string it's"},
		{mysql, "varchar(9) KEY", 7, "string 7"},

		{mysql, "datetime KEY", late, "refused: the key has more digits"},
		{mysql, "datetime KEY", "2026-03-01 09:00:00.6", "refused: the key has more digits"},
		{mysql, "datetime(3) KEY", late, "time.Time 2026-03-01 09:00:00.6 "},
		{mysql, "datetime KEY", "2026-03-01 09:00:00.000", "string 2026-03-01 09:00:00.000"},
		{mysql, "datetime KEY", at(9, 0), "time.Time 2026-03-01 09:00:00 "},
		{postgres, "time without time zone KEY", at(9, 0), "refused: the key has a date"},
		{postgres, "time without time zone KEY", time.Date(0, 1, 1, 9, 0, 0, 0, time.UTC), "time.Time 0000-01-01 09:00:00 "},
		{postgres, "time without time zone", at(9, 0), "time.Time 2026-03-01 09:00:00 "},
		{mysql, "datetime", late, "time.Time 2026-03-01 09:00:00.6 "},
		{mysql, "datetime SESSION", late, "time.Time 2026-03-01 09:00:00 "},
		{postgres, "timestamp(0) without time zone SESSION", late, "time.Time 2026-03-01 09:00:01 "},
		{postgres, "timestamp with time zone KEY", late.Add(999), "time.Time 2026-03-01 09:00:00.6 "},
		{mysql, "timestamp", at(10, 1), "string 2026-03-01 09:00:00"},
		{postgres, "timestamp with time zone", at(0, 1), "time.Time 2026-02-28 23:00:00 +0000"},
		{postgres, "date", at(0, 1), "string 2026-03-01"},
		{postgres, "date", sql.NullTime{Time: at(0, 1), Valid: true}, "string 2026-03-01"},
		{postgres, "date[]", []time.Time{at(0, 1)}, `string {"2026-03-01"}`},
		{postgres, "date", at(3, 9), "string 2026-02-28"}, // no midnight, so its date is that in UTC
		{postgres, "date KEY", at(0, 1), otherDay},
		{postgres, "date KEY", at(0, -5), "string 2026-03-01"},
		{postgres, "date KEY", span(at(0, 1), 23*time.Hour), otherDay},
		{postgres, "date KEY", span(at(0, 13), 7*day), otherDay},
		{postgres, "date KEY", span(at(0, -10), day), "string 2026-03-01"},
		{postgres, "date KEY", span(at(1, 0), time.Hour), "refused: the key has a time of day"},
		{postgres, "date KEY", span(at(0, 0), day), "string 2026-03-01"},
		{postgres, "date KEY", "2026-03-01 09:00:00", "refused: the key has a time of day"},
		{postgres, "date KEY", "2026-03-01", "string 2026-03-01"},
		{postgres, "date KEY", struct{ time.Time }{at(9, 1)}, "refused: the key has a time of day"},
		{postgres, "date KEY", struct{ time.Time }{at(0, 1)}, "string 2026-03-01"},

		{sqlite, "REAL", math.NaN(), "refused: the number is NaN"},
		{sqlite, "REAL", 1<<53 + 1, rounded},
		{sqlite, "REAL", 1 << 53, "int64 9007199254740992"},
		{sqlite, "INTEGER", 19.99, "float64 19.99"},
		{sqlite, "TEXT", 0.30000000000000004, "string 0.30000000000000004"},
		{sqlite, "TEXT KEY", 0.30000000000000004, rounded},
		{sqlite, "TEXT KEY", 0.3, "float64 0.3"},
		{sqlite, "STRING", "007", "refused: SQLite would store the text as a number"},
		{sqlite, "TEXT", "007", "string 007"},
		{sqlite, "UUID KEY", "12e3", "refused: the key is no number in its plain form"},
		{sqlite, "UUID KEY", "12f3", "string 12f3"},
		{sqlite, "NUMERIC", "12345678901234567.89", rounded},
		{sqlite, "NUMERIC", "19.90", "string 19.90"},
		{sqlite, "DATE KEY", at(0, 1), "time.Time 2026-02-28 23:00:00 +0000"},
	} {
		if got := sent(c.dialect, c.declared, c.value); !strings.HasPrefix(got, c.want) {
			t.Errorf("%v in %s: got %s, want %s", c.value, c.declared, got, c.want)
		}
	}
}

func TestOwnStatementGetsFloatsAsText(t *testing.T) {
	args := []any{19.99, new(float32(0.1)), sql.NullFloat64{Float64: 1.5, Valid: true}, sql.NullFloat64{}, nil, 7}
	got := fmt.Sprintf("%#v", floatsAsText(args))
	const want = `[]interface {}{"19.99", "0.1", "1.5", sql.NullFloat64{Float64:0, Valid:false}, interface {}(nil), 7}`
	if got != want || args[0] != 19.99 {
		t.Errorf("got %s, and the user's slice has %#v", got, args[0])
	}
	if floatsAsText(nil) != nil {
		t.Error("a record that is left out gets a statement")
	}
}

func TestSessionKeepsItsRowAlthoughItsBoundsAreRounded(t *testing.T) {
	var sessions roundedSessions
	for _, c := range []struct {
		offset, start, end int64 // in ms
		isTombstone        bool
		want               string
	}{
		{0, 100, 100, false, "true <nil>"},
		{1, 100, 100, true, "true <nil>"},
		{2, 100, 200, false, "true <nil>"},
		{1, 100, 100, true, "true <nil>"}, // after a rollback
		{2, 100, 200, false, "true <nil>"},
		{3, 50, 200, false, "true <nil>"},
		{4, 100, 200, true, "false <nil>"}, // after its successor
		{5, 800, 800, false, "false its session would take the row of another"},
		{6, 50, 200, true, "true <nil>"},
		{7, 800, 800, false, "true <nil>"},
	} {
		exact := bounds{time.UnixMilli(c.start), time.UnixMilli(c.end)}
		if got := fmt.Sprint(sessions.add([]any{"ann", 0, 0}, exact, c.offset, c.isTombstone)); !strings.HasPrefix(got, c.want) {
			t.Errorf("offset %d: got %s, want %s", c.offset, got, c.want)
		}
	}
}
