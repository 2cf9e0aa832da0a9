package reconcile

import (
	"encoding/json/jsontext"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/tools/sheet"
)

// field is a part of the application's rows: "key", "start", "end", "value", or a member such as
// "value.cents".
type field struct {
	path   string
	kind   byte   // as jsontext.Kind, or a kind below; 'n' while only nulls were seen
	column string // of the file; empty if it has none
}

// decimalKind is a number in a string, as decimal types and Protobuf write it.
const timeKind, boolKind, decimalKind = 'T', 't', 'D'

func kindOf(c sheet.Cell) byte {
	if _, err := time.Parse(time.RFC3339, c.Text); err == nil {
		return timeKind
	}
	if v := jsontext.Value(c.Text); c.Kind == '"' && v.Kind() == '0' && v.IsValid() {
		return decimalKind
	}
	if c.Kind == 'f' {
		return boolKind
	}
	return c.Kind
}

func (f *field) isValue() bool  { return strings.HasPrefix(f.path, "value") }
func (f *field) isNeeded() bool { return !f.isValue() && f.path != "end" }

func (f *field) kindInFile() byte {
	if f.kind == decimalKind {
		return '0'
	}
	return f.kind
}

func (f *field) isNamed(name string) bool {
	_, member, isMember := strings.Cut(f.path, ".")
	name = sheet.Name(name)
	return name == sheet.Name(f.path) || name == "window"+f.path || isMember && name == sheet.Name(member)
}

// canonical returns a cell as JSON that is the same for all ways to write it.
func (f *field) canonical(c sheet.Cell, format *sheet.Format) (string, error) {
	s := c.Text
	switch {
	case c.IsNull() && (f.kind != '"' || c.Kind == 'n' || s == ""):
		return "null", nil
	case f.kindInFile() == '0':
		return format.Number(c)
	case f.kind == boolKind:
		is, err := c.Bool()
		return strconv.FormatBool(is), err
	case f.kind == timeKind:
		t, err := format.Time(c)
		return t.Format(`"2006-01-02T15:04:05.999Z"`), err
	case f.kind != '"' && jsontext.Value(s).IsValid():
		return s, nil
	case f.kind == '[':
		return "", fmt.Errorf("%.60q is no JSON array", s)
	}
	quoted, err := jsontext.AppendQuote(nil, s)
	return string(quoted), err
}

type fields []*field

func (all fields) where(is func(*field) bool) fields {
	return slices.DeleteFunc(slices.Clone(all), func(f *field) bool { return !is(f) })
}

func (all fields) String() string {
	var paths []string
	for _, f := range all {
		paths = append(paths, f.path)
	}
	return strings.Join(paths, ", ")
}

// mapping gives the fields their columns.
type mapping struct {
	fields
	sheet *sheet.Sheet
	free  []string // columns without a field
}

func (m *mapping) assign(f *field, column string) {
	f.column = column
	m.free = slices.DeleteFunc(m.free, func(c string) bool { return c == column })
}

func (m *mapping) open(is func(*field) bool) fields {
	return m.where(func(f *field) bool { return f.column == "" && is(f) })
}

// hasMembers reports whether values are objects. These may leave out members that are empty.
func (m *mapping) hasMembers() bool {
	return !slices.ContainsFunc(m.fields, func(f *field) bool { return f.path == "value" && f.kind != 'n' })
}

// byName maps the columns that the user names, and those that are named like a field.
func (m *mapping) byName(given map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(given)) {
		i := slices.IndexFunc(m.free, func(c string) bool { return sheet.Name(c) == sheet.Name(name) })
		to := m.open(func(f *field) bool { return f.isNamed(given[name]) })
		switch {
		case i < 0:
			return fmt.Errorf("it has no column %q, only %q", name, m.sheet.Columns)
		case given[name] == "":
			m.assign(new(field), m.free[i])
		case len(to) == 0 && m.hasMembers() && strings.HasPrefix(given[name], "value."):
			f := &field{path: given[name], kind: m.kindOf(m.free[i])}
			m.fields = append(m.fields, f)
			m.assign(f, m.free[i])
		case len(to) == 0:
			return fmt.Errorf("--column %s: the rows have no free field %q; they have %v", name, given[name], m.fields)
		default:
			m.assign(to[0], m.free[i])
		}
	}
	for _, column := range slices.Clone(m.free) {
		if to := m.open(func(f *field) bool { return f.isNamed(column) }); len(to) > 0 {
			m.assign(to[0], column)
		}
	}
	return nil
}

// kindOf returns whether the first cells of a column are times, numbers or texts.
func (m *mapping) kindOf(column string) byte {
	counts := make(map[byte]int)
	for _, row := range m.sheet.Sample[:min(len(m.sheet.Sample), 50)] {
		switch c := row.Cells[column]; {
		case c.IsNull():
		case c.IsNumber():
			counts['0']++
		case c.IsTime():
			counts[timeKind]++
		default:
			counts['"']++
		}
	}
	return slices.MaxFunc([]byte{'n', '"', '0', timeKind}, func(a, b byte) int { return counts[a] - counts[b] })
}

var timeNames = []string{"minute", "hour", "day", "date", "time", "timestamp", "ts", "window", "bucket"}

// byKind maps key, start and value, which have no names of their own, where only one column fits.
func (m *mapping) byKind() {
	nameless := func(f *field) bool { return f.path != "end" && !strings.Contains(f.path, ".") }
	for range 2 {
		for _, f := range m.open(nameless) {
			fit := slices.DeleteFunc(slices.Clone(m.free), func(column string) bool {
				if slices.Contains(timeNames, sheet.Name(column)) {
					return f.kind != timeKind
				}
				return m.kindOf(column) != f.kindInFile()
			})
			rivals := m.open(func(other *field) bool { return nameless(other) && other.kindInFile() == f.kindInFile() })
			if len(fit) == 1 && len(rivals) == 1 {
				m.assign(f, fit[0])
			} else if len(m.free) == 1 && len(m.open(nameless)) == 1 {
				m.assign(f, m.free[0])
			}
		}
	}
}

// check refuses a mapping that leaves a question open.
func (m *mapping) check() error {
	missing, values := m.open((*field).isNeeded), m.open((*field).isValue)
	if len(m.free) > 0 || len(values) == len(m.where((*field).isValue)) {
		missing = append(missing, values...)
	}
	if len(missing) > 0 {
		return fmt.Errorf("it is not clear which of its columns %q has %v; give --column NAME=%s, "+
			"or --column NAME= to leave a column out", m.sheet.Columns, missing, missing[0].path)
	}
	if len(m.free) > 0 && m.hasMembers() {
		return fmt.Errorf("the first rows of the application have no field for its columns %q; give --column "+
			"NAME=value.MEMBER if values omit that member while it is empty, or --column NAME= to leave a column out", m.free)
	}
	return nil
}

// notes says what is compared.
func (m *mapping) notes() []string {
	var pairs []string
	for _, f := range m.fields {
		if f.column != "" {
			pairs = append(pairs, sheet.Name(f.column)+"="+f.path)
		}
	}
	notes := []string{"columns: " + strings.Join(pairs, ", ")}
	if rest := m.open((*field).isValue); len(rest) > 0 {
		notes = append(notes, fmt.Sprintf("the file has no column for %v", rest))
	}
	if len(m.free) > 0 {
		notes = append(notes, fmt.Sprintf("the application has no field for the columns %q", m.free))
	}
	return notes
}
