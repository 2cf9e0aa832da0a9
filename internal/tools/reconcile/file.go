package reconcile

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
	"github.com/kolkstreams/kolk/internal/tools/sheet"
)

// File is the result of a batch job.
type File struct {
	io.Reader
	Name    string
	Header  []string          // the columns, if the file does not name them
	Columns map[string]string // the field of a column; empty leaves the column out
	sheet.Format
}

// fileJob compares one target with a file. In its ledger, ids and values are canonical cells, each
// followed by a line feed. An id begins with the row's time.
type fileJob struct {
	*job
	t           *target
	sheet       *sheet.Sheet
	ids, values fields
	clock       *field // has the time of a row; may be nil
	first, last int64  // the times in the file
	ledger      *ledger
	rows        int64
}

// WithFile compares the only store or topic of o with a file. It calls no function of the topology.
func WithFile(ctx context.Context, c *admin.Client, o Options, file File) (out Result, err error) {
	s, err := sheet.Open(file, file.Header, file.Format)
	if err != nil {
		return out, misuse("read %s: %w", file.Name, err)
	}
	defer s.Close()
	if len(s.Sample) == 0 {
		return out, recompute.CannotTell("%s has no rows", file.Name)
	}
	err = withJob(ctx, c, o, withFile, func(j *job) (err error) {
		if err := j.readRole(); err != nil {
			return err
		}
		if err := j.choose(); err != nil {
			return err
		}
		f := &fileJob{job: j, t: j.targets[0], sheet: s, first: math.MaxInt64}
		m := mapping{sheet: s, free: slices.Clone(s.Columns)}
		if m.fields, err = f.findFields(); err != nil {
			return err
		}
		if err = m.byName(file.Columns); err == nil {
			m.byKind()
			err = m.check()
		}
		if err != nil {
			return misuse("read %s: %w", file.Name, err)
		}
		if f.ledger, err = j.newLedger(); err != nil {
			return err
		}
		defer f.ledger.Discard()
		f.use(m.fields)
		if err := f.readFile(); err != nil {
			return fmt.Errorf("read %s: %w", file.Name, err)
		}
		t, err := f.compare()
		if err == nil {
			t.Notes = append(m.notes(), t.Notes...)
			out = Result{Reports: []diff.Report{t.report()}, Records: f.rows}
		}
		return err
	})
	return out, err
}

// flatten visits the fields of one of the application's records.
func (f *fileJob) flatten(key, value []byte, visit func(string, sheet.Cell)) error {
	row := f.t.decode(key)
	err := sheet.Flatten("key", row.Key, visit)
	if f.t.hasWindows() {
		visit("start", sheet.Cell{Text: row.Start.Format(time.RFC3339Nano), Kind: '"'})
		visit("end", sheet.Cell{Text: row.End.Format(time.RFC3339Nano), Kind: '"'})
	}
	if value == nil {
		return err
	}
	decoded, valueErr := f.t.value.JSON(value)
	if err = cmp.Or(err, valueErr, sheet.Flatten("value", decoded, visit)); err != nil {
		return recompute.CannotTell("decode the row %s of %s: %w; use the build that has written it", row.Key, f.t.name, err)
	}
	return nil
}

// findFields returns the fields of the first rows.
func (f *fileJob) findFields() (all fields, _ error) {
	const mostRows, mostFields = 5000, 2000
	enough, rows, byPath := errors.New("enough"), 0, make(map[string]*field)
	visit := func(_ int32, key, value []byte, _ int64) error {
		if value == nil {
			return nil
		}
		if rows++; rows > mostRows || len(all) > mostFields {
			return enough
		}
		return f.flatten(key, value, func(path string, c sheet.Cell) {
			x, kind := byPath[path], kindOf(c)
			if x == nil {
				x = &field{path: path, kind: kind}
				all, byPath[path] = append(all, x), x
			}
			if x.kind == 'n' || kind == '0' {
				x.kind = kind
			} else if (x.kind == timeKind || x.kind == decimalKind) && c.Kind == '"' && kind != x.kind {
				x.kind = '"'
			}
		})
	}
	switch err := f.readTarget(f.newView(), f.t, func(side) visitor { return visit }); {
	case err != nil && !errors.Is(err, enough):
		return nil, err
	case rows == 0:
		return nil, recompute.CannotTell("%s has no rows yet", f.t.name)
	}
	for _, x := range all.where(func(x *field) bool { return x.kind == decimalKind && !x.isValue() }) {
		x.kind = '"'
	}
	return all, nil
}

// use divides the fields that have a column. Results that were sent without their window have it in
// the value.
func (f *fileJob) use(all fields) {
	for _, x := range all.where(func(x *field) bool { return x.column != "" }) {
		for _, row := range f.sheet.Sample {
			if x.kindInFile() == '0' || x.kind == timeKind {
				f.sheet.Learn(row.Cells[x.column])
			}
		}
		switch {
		case f.clock == nil && (x.path == "start" || x.kind == timeKind && f.t.HasEvents && !f.t.hasWindows()):
			f.clock = x
		case x.isValue() || x.path == "end":
			f.values = append(f.values, x)
		default:
			f.ids = append(f.ids, x)
		}
	}
}

// encode returns a row as the ledger has it. A member that the application leaves out is empty.
func (f *fileJob) encode(cell func(*field) (sheet.Cell, bool), format *sheet.Format) (
	at int64, id, value []byte, err error) {
	wrap := func(x *field, err error) error { return fmt.Errorf("column %q: %w", x.column, err) }
	if f.clock != nil {
		c, _ := cell(f.clock)
		t, err := format.Time(c)
		if err != nil {
			return 0, nil, nil, wrap(f.clock, err)
		}
		at = t.UnixMilli()
	}
	parts := [2][]byte{binary.BigEndian.AppendUint64(nil, uint64(at)), {}}
	for i, list := range []fields{f.ids, f.values} {
		for _, x := range list {
			s := ""
			if c, ok := cell(x); ok || i == 0 {
				if s, err = x.canonical(c, format); err != nil {
					return 0, nil, nil, wrap(x, err)
				}
			}
			parts[i] = append(append(parts[i], strings.ReplaceAll(s, "\n", " ")...), '\n')
		}
	}
	return at, parts[0], parts[1], nil
}

func (f *fileJob) readFile() error {
	for row, err := range f.sheet.Rows {
		if err != nil {
			return MisuseError{err}
		}
		at, id, value, err := f.encode(func(x *field) (sheet.Cell, bool) { return row.Cells[x.column], true },
			&f.sheet.Format)
		if err != nil {
			return misuse("line %d: %w", row.Line, err)
		}
		if f.rows++; f.clock == nil || f.inPeriod(at) {
			f.first, f.last = min(f.first, at), max(f.last, at)
			err = f.ledger.put(&target{}, want, id, uint64(row.Line), value) // so the place stays the line
		}
		if err = cmp.Or(err, context.Cause(f.ctx)); err != nil {
			return err
		}
	}
	return nil
}

// into returns the visitor of the application's records.
func (f *fileJob) into(s side) visitor {
	cells, seed := make(map[string]sheet.Cell), maphash.MakeSeed()
	return func(partition int32, key, raw []byte, written int64) error {
		clear(cells)
		if err := f.flatten(key, raw, func(path string, c sheet.Cell) { cells[path] = c }); err != nil ||
			raw == nil && f.t.HasEvents {
			return err
		}
		at, id, value, err := f.encode(func(x *field) (c sheet.Cell, ok bool) { c, ok = cells[x.path]; return c, ok },
			&sheet.Format{Decimal: "."})
		if err != nil {
			return recompute.CannotTell("the rows of %s are not all of one type: %w", f.t.name, err)
		}
		if raw == nil {
			value = nil
		}
		if f.clock == nil {
			at = written
		}
		if !f.inPeriod(at) {
			return nil
		}
		return f.ledger.put(f.t, s, id, maphash.Bytes(seed, key)+uint64(partition), value)
	}
}

// isNull reports whether canonical cells of the file may all be NULL. "NA" may be a text too.
func isNull(cells string) bool {
	return !slices.ContainsFunc(strings.Split(cells, "\n"), func(s string) bool {
		return !sheet.Cell{Text: text.Plain([]byte(s))}.IsNull()
	})
}

func (f *fileJob) same(file, own []byte) bool {
	wants, gots := strings.Split(string(file), "\n"), strings.Split(string(own), "\n")
	for i, x := range f.values {
		a, b, tolerance := wants[i], gots[i], f.Tolerance
		if x.kind == decimalKind { // it is not rounded
			tolerance = 0
		}
		isOmitted := b == "" && slices.Contains([]string{"0", "false", `"false"`, "[]"}, a)
		if !isOmitted && !(cmp.Or(b, "null") == "null" && isNull(a)) && !diff.EqualJSON([]byte(a), []byte(b), tolerance) {
			return false
		}
	}
	return true
}

// show returns canonical cells as one JSON value.
func (all fields) show(cells []byte) jsontext.Value {
	if cells == nil {
		return nil
	}
	parts := strings.Split(string(cells), "\n")[:len(all)]
	for i, x := range all {
		if parts[i] = cmp.Or(parts[i], "null"); len(all) == 1 && !strings.Contains(x.path, ".") {
			return jsontext.Value(parts[i])
		}
		name, _ := jsontext.AppendQuote(nil, x.path[strings.Index(x.path, ".")+1:])
		parts[i] = string(name) + ":" + parts[i]
	}
	return jsontext.Value("{" + strings.Join(parts, ",") + "}")
}

// isBehind reports whether the application has input left, or has taken some while it was read.
func (f *fileJob) isBehind(v *view) (bool, error) {
	if f.End != nil {
		return false, nil
	}
	topics := slices.DeleteFunc(recompute.UserInputs(f.graph), func(topic string) bool {
		return f.inputs[topic] == nil || !f.t.upstream[f.inputs[topic].Node]
	})
	ranges, err := f.c.Ranges(f.ctx, cluster.Stable, topics...)
	if err == nil {
		ranges, err = f.unread(ranges)
	}
	return len(ranges) > 0 || v.hasMoved(nil), err
}

func (f *fileJob) compare() (*tally, error) {
	v, err := f.look(func(v *view) error { return f.readTarget(v, f.t, f.into) })
	if err != nil {
		return nil, err
	}
	isBehind, err := f.isBehind(v)
	err = cmp.Or(err, f.readJournal(v))
	if err != nil {
		return nil, err
	}
	v.doubtCorrections()
	t := v.newTally(f.t, "file")
	err = f.ledger.groups(f.ctx, f.judge(v, t, isBehind))
	f.doubtColumns(t)
	return t, err
}
