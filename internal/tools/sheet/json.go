package sheet

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/text"
)

// Flatten visits the members of a JSON value that are no objects, with their paths.
func Flatten(path string, v []byte, visit func(path string, c Cell)) error {
	return room{math.MaxInt, math.MaxInt}.read(path, v, visit)
}

// room is what a value may still have. The path of each member repeats the names of its parents,
// so a short line can have paths of gigabytes.
type room struct{ members, paths int }

const mostMembers = 100_000

var (
	errMembers = fmt.Errorf("it has more than %d members; write each row on a line of its own", mostMembers)
	errPaths   = fmt.Errorf("the paths of its members have more than %d MiB together; shorten the names of objects",
		text.MaxLine>>20)
)

func (r room) read(path string, v []byte, visit func(string, Cell)) error {
	d := jsontext.NewDecoder(bytes.NewBuffer(v))
	err := r.flatten(d, path, visit)
	if err == nil && len(bytes.TrimSpace(d.UnreadBuffer())) > 0 {
		return errors.New("something follows the first value")
	}
	return err
}

const mostDepth = 32

func (r *room) flatten(d *jsontext.Decoder, path string, visit func(string, Cell)) error {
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
		member := strings.TrimPrefix(path+"."+name.String(), ".")
		if r.members--; r.members < 0 {
			return errMembers
		}
		if r.paths -= len(member); r.paths < 0 {
			return errPaths
		}
		err = r.flatten(d, member, visit)
	}
	return err
}

// quoteFloats makes strings of the numbers that only Python takes for JSON.
func quoteFloats(line []byte) []byte {
	out, isInString := make([]byte, 0, len(line)), false
	for len(line) > 0 {
		n, quote := 1, ""
		switch {
		case line[0] == '"':
			isInString = !isInString
		case line[0] == '\\':
			n = min(2, len(line))
		case !isInString:
			for _, word := range [...]string{"NaN", "Infinity", "-Infinity"} {
				if bytes.HasPrefix(line, []byte(word)) {
					n, quote = len(word), `"`
				}
			}
		}
		out, line = append(append(append(out, quote...), line[:n]...), quote...), line[n:]
	}
	return out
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
			if err == nil {
				err = line.Wrap(readObject(line.Text, set))
			}
			if !yield(row, err) || err != nil {
				return
			}
		}
	}
}

func readObject(line []byte, visit func(string, Cell)) error {
	if r := (room{mostMembers, text.MaxLine}); line[0] == '{' {
		isFinal := func(err error) bool { return err == nil || err == errMembers || err == errPaths }
		if err := r.read("", line, visit); isFinal(err) {
			return err
		}
		if err := r.read("", quoteFloats(line), visit); isFinal(err) {
			return err
		}
	}
	return errors.New("it is not one JSON object; write one object on each line, " +
		"as pandas does with lines=True, and psql with -At")
}
