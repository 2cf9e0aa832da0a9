package sheet

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"io"
	"iter"
	"regexp"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/text"
)

// Flatten visits the members of a JSON value that are no objects, with their paths.
func Flatten(path string, v []byte, visit func(path string, c Cell)) error {
	d := jsontext.NewDecoder(bytes.NewBuffer(v))
	err := flatten(d, path, visit)
	if err == nil && len(bytes.TrimSpace(d.UnreadBuffer())) > 0 {
		return errors.New("something follows the first value")
	}
	return err
}

const mostDepth = 32

func flatten(d *jsontext.Decoder, path string, visit func(string, Cell)) error {
	if d.PeekKind() != '{' || d.StackDepth() >= mostDepth {
		v, err := d.ReadValue()
		if err == nil {
			visit(path, Cell{strings.TrimSpace(text.Plain(v)), byte(v.Kind())})
		}
		return err
	}
	_, err := d.ReadToken()
	for err == nil {
		var name jsontext.Token
		if name, err = d.ReadToken(); err != nil || name.Kind() == '}' {
			break
		}
		err = flatten(d, strings.TrimPrefix(path+"."+name.String(), "."), visit)
	}
	return err
}

// pythonFloats matches strings, and the numbers that only Python takes for JSON.
var pythonFloats = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|NaN|-?Infinity`)

func quoteFloats(line []byte) []byte {
	return pythonFloats.ReplaceAllFunc(line, func(m []byte) []byte {
		if m[0] == '"' {
			return m
		}
		return []byte(`"` + string(m) + `"`)
	})
}

const mostColumns = 2000

func (s *Sheet) jsonRows(r io.Reader) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		for line, err := range text.Lines(r) {
			row := Row{line.Number, make(map[string]Cell)}
			set := func(path string, c Cell) {
				row.Cells[path] = c
				if len(s.Sample) < sampleRows && len(s.Columns) < mostColumns && !slices.Contains(s.Columns, path) {
					s.Columns = append(s.Columns, path)
				}
			}
			if err == nil && (line.Text[0] != '{' ||
				Flatten("", line.Text, set) != nil && Flatten("", quoteFloats(line.Text), set) != nil) {
				err = line.Wrap(errors.New("it is not one JSON object; write one object on each line, " +
					"as pandas does with lines=True, and psql with -At"))
			}
			if !yield(row, err) || err != nil {
				return
			}
		}
	}
}
