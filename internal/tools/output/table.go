package output

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"

	"github.com/kolkstreams/kolk/internal/tools/shell"
)

// pageRows is how many rows are aligned together, so that a long table needs little memory.
const pageRows = 1000

var (
	// Spreadsheets of some locales also begin a cell after a semicolon.
	formula = regexp.MustCompile(`(^|;)([\s"]*[-+=@])`)
	number  = regexp.MustCompile(`^-[0-9]+(\.[0-9]+)?([eE][-+]?[0-9]+)?$`)

	snakeCase = strings.NewReplacer(" ", "_", "-", "_", "/s", "_per_second")
)

// Table prints rows in columns, or as CSV.
type Table struct {
	p     *Printer
	rows  [][]string // not printed yet
	count int
}

// Table begins a table. Without rows, only CSV has the header.
func (p *Printer) Table(header ...string) *Table {
	t := &Table{p: p, rows: [][]string{nil}}
	for _, name := range header {
		if p.Format == CSV {
			name = snakeCase.Replace(strings.ToLower(name))
		} else {
			name = strings.ToUpper(name)
		}
		t.rows[0] = append(t.rows[0], t.cell(name))
	}
	return t
}

// Row adds a row. Times are shown in UTC, and JSON strings without their quotes.
func (t *Table) Row(cells ...any) {
	row := make([]string, len(cells))
	for i, c := range cells {
		row[i] = t.cell(c)
	}
	t.count++
	if t.rows = append(t.rows, row); len(t.rows) == pageRows {
		t.End()
	}
}

func (t *Table) cell(c any) (s string) {
	switch c := c.(type) {
	case nil:
	case time.Time:
		if !c.IsZero() {
			s = c.UTC().Format("2006-01-02T15:04:05.999Z")
		}
	case json.RawMessage:
		s = string(c)
		_ = json.Unmarshal(c, &s) // other JSON stays as it is
	default:
		s = fmt.Sprint(c)
	}
	if s = shell.Line(s); t.p.Format == CSV && !number.MatchString(s) {
		return formula.ReplaceAllString(s, "$1'$2")
	}
	return s
}

// End prints the rows that are left.
func (t *Table) End() {
	rows := t.rows
	t.rows = nil
	if t.p.Format == CSV {
		var b strings.Builder
		_ = csv.NewWriter(&b).WriteAll(rows) // a Builder does not fail
		t.p.Raw(b.String())
		return
	}
	if t.count == 0 || len(rows) == 0 {
		return
	}
	w := table.NewWriter()
	w.SetStyle(table.Style{Box: table.BoxStyle{PaddingRight: "  "}})
	w.SuppressTrailingSpaces()
	for _, row := range rows {
		cells := make(table.Row, len(row))
		for i, c := range row {
			cells[i] = c
		}
		w.AppendRow(cells)
	}
	t.p.Raw(w.Render() + "\n")
}
