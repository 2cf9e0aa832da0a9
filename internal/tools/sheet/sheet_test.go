package sheet

import (
	"cmp"
	"encoding/json"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"
)

// read returns a file with the columns name, day and sum in one spelling.
func read(file string, header []string, f Format) (out string, _ error) {
	s, err := Open(strings.NewReader(file), header, f)
	if err != nil {
		return "", err
	}
	defer s.Close()
	columns := make(map[string]string)
	for _, c := range s.Columns {
		columns[Name(c)] = c
		for _, row := range s.Sample {
			s.Learn(row.Cells[c])
		}
	}
	for row, err := range s.Rows {
		day, dayErr := s.Time(row.Cells[columns["day"]])
		sum, sumErr := s.Number(row.Cells[columns["sum"]])
		if err = cmp.Or(err, dayErr, sumErr); err != nil {
			return "", err
		}
		out += fmt.Sprintf("%s %s %s|", row.Cells[columns["name"]].Text, day.Format("Jan 2 15:04"), sum)
	}
	return out, nil
}

const clean = "name,day,sum\nann,2026-02-01 10:00:00+00,1234.5\nbob,2026-02-13 00:00:00+00,-2\n"

var spellings = map[string]string{
	"clean":       clean,
	"Windows":     "\ufeff" + strings.ReplaceAll(clean, "\n", "\r\n"),
	"old Mac":     strings.ReplaceAll(clean, "\n", "\r"),
	"UTF-16":      "\xff\xfe" + strings.Join(strings.Split(clean, ""), "\x00") + "\x00",
	"empty rows":  strings.ReplaceAll(clean, "\n", "\n\n,,\n"),
	"titles":      "Sums,,\nSales, north, final\n\n" + clean,
	"two headers": strings.Replace(clean, "bob", "name,day,sum\nbob", 1),
	"German":      "sep=;\nSummen, Februar\nNAME;Day;Sum\nann;01.02.2026 10:00;1.234,50 €\nbob;13.02.26;-2,00\n",
	"American":    "Name,Day,Sum,\nann,2/1/2026 10:00 AM,\"$1,234.50\",\nbob,2/13/2026,(2),\n",
	"pandas":      ",name,day,sum\n0,ann,2026-02-01 15:30:00+05:30,1234.5\n1,bob,2026-02-13,-2.0\n",
	"tabs":        "name\tday\tsum\nann\t1769940000\t1 234,5\nbob\t46066\t−2\n",
	"psql": " name | day | sum\n-----+---+---\n ann | 2026-02-01 11:00:00+01 | 1234.5000\n" +
		" bob | 2026-02-13 | -2\n(2 rows)\n",
	"JSON Lines": `{"Name":"ann","day":1769940000000,"sum":1234.50,"x":NaN,"y\"NaN":[-Infinity,Infinity]}` + "\r\n\r\n" +
		`{"sum":"-2","Name":"bob","day":"2026-02-13T00:00:00.000"}`,
}

const want = "ann Feb 1 10:00 1234.5|bob Feb 13 00:00 -2|"

func TestAllSpellingsGiveTheSameRows(t *testing.T) {
	for name, file := range spellings {
		if got, err := read(file, nil, Format{}); got != want {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

func TestKeysMayHaveOtherSeparators(t *testing.T) {
	for _, sign := range []string{"|", ";"} {
		keys := strings.NewReplacer("ann", "eu"+sign+"ann", "bob", "us"+sign+"bob")
		if got, err := read(keys.Replace(clean), nil, Format{}); got != keys.Replace(want) {
			t.Errorf("%s: %q, %v", sign, got, err)
		}
	}
}

func TestAmbiguousFilesNameTheCause(t *testing.T) {
	const h = "name;day;sum\n"
	for _, c := range []struct {
		file, says string
		header     []string
		remedy     Format
		want       string
	}{
		{h + "a;2026-02-01;1.234", "--decimal", nil, Format{Decimal: ","}, "a Feb 1 00:00 1234|"},
		{h + "a;2026-02-01;1,234", "--decimal", nil, Format{Decimal: ","}, "a Feb 1 00:00 1.234|"},
		{h + "a;01/02/2026;1", "--dates", nil, Format{Dates: "mdy"}, "a Jan 2 00:00 1|"},
		{clean[13:], "--header", []string{"name", "day", "sum"}, Format{}, want},
		{file: h + "a;2026-02-01;1,5\nb;2026-02-01;1.5", says: "decimal mark"},
		{file: h + "a;2026-02-01;1,23457E+12", says: "cut the digits"},
		{file: h + "\xe4;2026-02-01;1", says: "line 2: \"\\xe4\" is not UTF-8"},
		{file: clean + "eve,2026-02-01,1,5", says: "line 4 has 4 cells"},
		{file: clean + "eve,2026-02", says: "line 4 has 2 cells"},
		{file: "sum,sum\n1,2", says: "two columns are named"},
		{file: `[{"name":"a"}]`, says: "one object on each line"},
		{file: "# sums\n" + `{"name":"a","sum":1}`, says: "line 1: it is not one JSON object"},
		{file: "PK\x03\x04", says: "workbook"},
		{file: clean + `"` + strings.Repeat("x", 17<<20), says: "longer than 16 MiB"},
	} {
		if _, err := read(c.file, nil, Format{}); err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%.90q: %v, want %q", c.file, err, c.says)
		}
		if got, err := read(c.file, c.header, c.remedy); got != c.want {
			t.Errorf("%.90q with the remedy: %q, %v", c.file, got, err)
		}
	}
}

func TestFilesPastALimitAreRefusedInLittleMemory(t *testing.T) {
	members := func(n int) string {
		var all []byte
		for i := range n {
			all = fmt.Appendf(all, `"%d":0,`, i)
		}
		return "{" + string(all) + `"":0}`
	}
	for _, c := range []struct{ file, says string }{
		{`{"` + strings.Repeat("a", 200_000) + `":` + members(1000) + "}", "line 1: the paths of its members have more than 16 MiB"},
		{members(500_000), "line 1: it has more than 100000 members"},
		{`{"a":NaN,"b":` + members(500_000) + "}", "line 1: it has more than 100000 members"},
		{clean + "eve" + strings.Repeat(",", 5_000_000), "the row after line 3 has more than 20000 cells"},
		{clean + `e"ve,"a""",` + strings.Repeat(`"",`, 2_000_000), "the row after line 3 has more than 20000 cells"},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := read(c.file, nil, Format{})
		runtime.ReadMemStats(&after)
		if used := after.TotalAlloc - before.TotalAlloc; !strings.Contains(fmt.Sprint(err), c.says) || used > 100e6 {
			t.Errorf("%.70q: %.200v after %d bytes, want %q", c.file, err, used, c.says)
		}
	}
	name := `a"` + strings.Repeat(",", 30_000) + "b"
	quoted := ` "` + strings.ReplaceAll(name, `"`, `""`) + `"`
	if got, err := read(strings.Replace(clean, "bob", quoted, 1), nil, Format{}); got != strings.Replace(want, "bob", name, 1) {
		t.Errorf("commas in quotes: %.70q, %v", got, err)
	}
}

func TestTimesWithoutAZone(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	f := Format{Zone: berlin}
	if got, err := f.Time(Cell{Text: "2026-07-01 12:00"}); got.Hour() != 10 || f.AssumedUTC {
		t.Errorf("noon in summer: %v, %v", got, err)
	}
	if got, err := f.Time(Cell{Text: "2026-10-25 02:00"}); err == nil {
		t.Errorf("the hour that occurs twice: %v", got)
	}
}

func FuzzFile(f *testing.F) {
	for _, file := range spellings {
		f.Add(file)
	}
	f.Fuzz(func(t *testing.T, file string) {
		s, err := Open(strings.NewReader(file), nil, Format{})
		if err != nil {
			return
		}
		defer s.Close()
		for row := range s.Rows {
			for _, c := range row.Cells {
				s.Learn(c)
				_, _ = s.Time(c)
				if n, err := s.Number(c); err == nil && !json.Valid([]byte(n)) {
					t.Errorf("%q is the number %q", c.Text, n)
				}
			}
		}
	})
}
