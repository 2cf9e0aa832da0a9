package sheet

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"iter"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kolkstreams/kolk/internal/engine/text"
)

// decoration matches rows that only have psql's rule or count, a comment, or Excel's hint.
var decoration = regexp.MustCompile(`^([-+|= ]+|\(\d+ \pL+\)|# .*|sep=.?|\\\.|\x1a)$`)

// records returns the rows of CSV that have something. Empty cells at the end are left out.
func records(r io.Reader, comma rune) iter.Seq2[record, error] {
	return func(yield func(record, error) bool) {
		limited := &io.LimitedReader{R: &cellCounter{Reader: r, comma: byte(comma)}}
		c := csv.NewReader(limited)
		c.Comma, c.FieldsPerRecord, c.LazyQuotes, c.TrimLeadingSpace = comma, -1, true, comma != '\t'
		for line := 0; ; {
			limited.N = text.MaxLine
			cells, err := c.Read()
			if limited.N <= 0 {
				err = fmt.Errorf("the row after line %d is longer than %d MiB; is a quote open?", line, text.MaxLine>>20)
			} else if err == errCells {
				err = fmt.Errorf("the row after line %d has more than %d cells; check its line ends", line, mostCells)
			}
			if err != nil {
				_ = err == io.EOF || yield(record{}, err)
				return
			}
			rec := record{width: len(cells)}
			for i := range cells {
				if cells[i] = strings.TrimSpace(strings.TrimPrefix(cells[i], "\ufeff")); cells[i] != "" {
					rec.cells = cells[:i+1]
				}
			}
			line, _ = c.FieldPos(0)
			rec.line = line
			if n := len(rec.cells); (n > 1 || n == 1 && !decoration.MatchString(cells[0])) && !yield(rec, nil) {
				return
			}
		}
	}
}

// mostCells counts empty cells too, of which Excel may write 16,384.
const mostCells = 20_000

var errCells = errors.New("too many cells")

// cellCounter fails in a row with too many cells, before csv.Reader has allocated them. It finds
// the quotes as that does with LazyQuotes.
type cellCounter struct {
	io.Reader
	comma  byte
	commas int // in this row
	at     place
}

type place int

const (
	beforeCell place = iota
	inCell
	inQuotes
	afterQuote // which ends the cell if a separator follows
)

func (c *cellCounter) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	for i, b := range p[:n] {
		switch {
		case c.at == inQuotes:
			if b == '"' {
				c.at = afterQuote
			}
		case b == '\n':
			c.at, c.commas = beforeCell, 0
		case b == c.comma:
			if c.at, c.commas = beforeCell, c.commas+1; c.commas >= mostCells {
				return i, errCells
			}
		case c.at == afterQuote && b != '\r', c.at == beforeCell && b == '"':
			c.at = inQuotes
		case c.at == beforeCell && (b != ' ' && b != '\t' || c.comma == '\t'):
			c.at = inCell
		}
	}
	return n, err
}

type record struct {
	cells       []string
	line, width int
}

// sniff returns the separator that gives most rows the same number of cells, and these rows.
func sniff(head []byte) (comma rune, best []record) {
	for _, c := range "\t;|," {
		byWidth := make(map[int][]record)
		var all []record
		for rec := range records(bytes.NewReader(head), c) {
			if n := len(rec.cells); n > 1 {
				if all, byWidth[n] = append(all, rec), append(byWidth[n], rec); len(all) == 200 {
					break
				}
			}
		}
		usual := 0
		for n, rows := range byWidth {
			if most := len(byWidth[usual]); len(rows) > most || len(rows) == most && n > usual {
				usual = n
			}
		}
		// A decimal comma or a comma in a title must not outweigh a rarer separator.
		all = slices.DeleteFunc(all, func(r record) bool { return len(r.cells) < usual })
		// But a sign that begins only after the header is a part of cells, as in the key "eu|7".
		isInCells := len(best) > 0 && len(all) > len(best) && isNames(all[0]) &&
			strings.ContainsAny(strings.Join(best[0].cells, ""), "0123456789") &&
			slices.IndexFunc(all, func(r record) bool { return r.line == best[0].line }) > 0
		if len(all) > len(best)*2 || isInCells {
			comma, best = c, all
		}
	}
	return comma, best
}

// isNames reports whether a row has neither numbers nor times.
func isNames(r record) bool {
	return !slices.ContainsFunc(r.cells, func(s string) bool {
		return Cell{Text: s}.IsNumber() || Cell{Text: s}.IsTime()
	})
}

// findHeader returns the last row of names before the first row with numbers. A file of only texts
// has its header first.
func findHeader(rows []record) (record, error) {
	const mostTitles = 10
	first := slices.IndexFunc(rows, isNames)
	if first < 0 || first > mostTitles {
		return record{}, fmt.Errorf("line %d is no header; name the columns with --header, or export it with one",
			rows[0].line)
	}
	header := rows[first]
	for _, r := range rows[first+1 : min(len(rows), mostTitles)] {
		if !isNames(r) {
			return header, nil
		}
		if len(r.cells) < len(header.cells) || slices.ContainsFunc(r.cells, func(s string) bool {
			return Cell{Text: s}.IsNull()
		}) {
			break
		}
		header = r
	}
	return rows[first], nil
}

// macLines turns the line ends of old Macs into LF.
type macLines struct{ io.Reader }

func (m macLines) Read(p []byte) (int, error) {
	n, err := m.Reader.Read(p)
	copy(p, bytes.ReplaceAll(p[:n], []byte("\r"), []byte("\n")))
	return n, err
}

func (s *Sheet) csvRows(r io.Reader, head []byte) (iter.Seq2[Row, error], error) {
	if bytes.IndexByte(head, '\n') < 0 {
		r, head = macLines{r}, bytes.ReplaceAll(head, []byte("\r"), []byte("\n"))
	}
	comma, rows := sniff(head)
	if len(rows) == 0 {
		return nil, errors.New("it has no row with two columns; separate them by commas, semicolons, tabs or bars")
	}
	s.hasCommas = comma == ','
	header := record{cells: s.Columns}
	if s.Columns == nil {
		var err error
		if header, err = findHeader(rows); err != nil {
			return nil, err
		}
	}
	if len(header.cells) > mostColumns {
		return nil, fmt.Errorf("line %d has more than %d columns", header.line, mostColumns)
	}
	s.Columns = nil
	for _, name := range header.cells {
		if slices.Contains(s.Columns, name) {
			return nil, fmt.Errorf("line %d: two columns are named %q; rename one", header.line, name)
		}
		if name != "" && !strings.HasPrefix(name, "Unnamed: ") { // the index of pandas
			s.Columns = append(s.Columns, name)
		}
	}
	return func(yield func(Row, error) bool) {
		for rec, err := range records(r, comma) {
			var row Row
			if err == nil {
				if rec.line <= header.line || slices.Equal(rec.cells, header.cells) {
					continue
				}
				row, err = rec.row(header.cells, comma)
			}
			if !yield(row, err) || err != nil {
				return
			}
		}
	}, nil
}

func (r record) row(header []string, comma rune) (Row, error) {
	row := Row{r.line, make(map[string]Cell, len(header))}
	if len(r.cells) > len(header) || r.width < len(header) {
		return row, fmt.Errorf("line %d has %d cells, and the header has %d; remove it if it is no row, "+
			"and quote cells that have %q", r.line, r.width, len(header), comma)
	}
	for i, s := range r.cells {
		if !utf8.ValidString(s) {
			return row, fmt.Errorf("line %d: %.60q is not UTF-8; save the file as \"CSV UTF-8\"", r.line, s)
		}
		row.Cells[header[i]] = Cell{Text: s}
	}
	return row, nil
}
