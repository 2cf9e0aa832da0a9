// Package sheet reads the rows of a CSV or JSON Lines file as databases, pandas and spreadsheets
// write it, and the numbers and times in its cells. It does not guess where a file is ambiguous.
package sheet

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"iter"
	"regexp"
	"strings"
	"unicode"

	"github.com/kolkstreams/kolk/internal/engine/text"
)

// Row is a row that is not empty.
type Row struct {
	Line  int
	Cells map[string]Cell // by column; the members of a JSON object are named "a.b"
}

// Cell is the text of a value, without space at its ends.
type Cell struct {
	Text string
	// Kind is 0 in CSV. In JSON it is as jsontext.Kind, and Text has a string without its quotes.
	Kind byte
}

// Sheet is an open file.
type Sheet struct {
	Columns []string // in their order
	Sample  []Row    // the first rows
	Format
	next func() (Row, error, bool)
	// Close ends the read. It does not close the reader.
	Close func()
}

const sampleRows, sampleBytes = 1000, 256 << 10

// startsJSON also matches an array, and objects after a comment, so that the error is about JSON.
var startsJSON = regexp.MustCompile(`^([#/\x60].*\n)*[\[\s]*\{`)

var otherFormats = map[string]string{
	"PK\x03\x04": "a workbook or a zip archive", "\xd0\xcf\x11\xe0": "an Excel workbook",
	"\x1f\x8b": "compressed with gzip", "PAR1": "Parquet", "PGCOPY\n": "in PostgreSQL's binary format",
}

// Open reads the first rows, and completes the format from them. header names the columns of a CSV
// file that does not.
func Open(r io.Reader, header []string, f Format) (*Sheet, error) {
	in := bufio.NewReaderSize(text.UTF8(r), sampleBytes)
	head, err := in.Peek(sampleBytes)
	if err != nil && err != io.EOF {
		return nil, err
	}
	for magic, what := range otherFormats {
		if bytes.HasPrefix(head, []byte(magic)) {
			return nil, fmt.Errorf("it is %s; save it as CSV", what)
		}
	}
	s := &Sheet{Format: f, Columns: header}
	var rows iter.Seq2[Row, error]
	switch {
	case bytes.IndexByte(head, 0) >= 0:
		return nil, errors.New("it is binary, or UTF-16 without a byte order mark; save it as UTF-8")
	case startsJSON.Match(head):
		rows = s.jsonRows(in)
	default:
		if rows, err = s.csvRows(in, head); err != nil {
			return nil, err
		}
	}
	s.next, s.Close = iter.Pull2(rows)
	for len(s.Sample) < sampleRows {
		row, err, ok := s.next()
		if err != nil {
			s.Close()
			return nil, err
		}
		if !ok {
			break
		}
		s.Sample = append(s.Sample, row)
	}
	return s, nil
}

// Rows visits all rows, once. An error is the last element.
func (s *Sheet) Rows(visit func(Row, error) bool) {
	for _, row := range s.Sample {
		if !visit(row, nil) {
			return
		}
	}
	for {
		if row, err, ok := s.next(); !ok || !visit(row, err) {
			return
		}
	}
}

// Name returns the letters and digits of a column's name, in lower case.
func Name(column string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}, column)
}
