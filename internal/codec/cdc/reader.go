// Package cdc decodes Debezium's keys and change events into Go values. Avro is first turned into
// Connect's JSON, so one set of rules holds for all formats.
package cdc

import (
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"sync/atomic"
	"time"
)

// Reader decodes the keys or the values of a topic. It is safe for concurrent use.
type Reader struct {
	isKey   bool
	row     reflect.Type // of the key, or of the rows in an event
	structs map[reflect.Type]*layout
	notice  func(word, problem, remedy string)
	last    atomic.Pointer[wrapper]
}

// The fields of debezium.Change.
const (
	opField = iota
	beforeField
	afterField
	timeField
)

// NewReader returns a Reader for t, which is a key or a debezium.Change.
func NewReader(t reflect.Type, isKey bool, notice func(word, problem, remedy string)) (*Reader, error) {
	if !isKey {
		if t = t.Field(afterField).Type.Elem(); !hasColumns(t) {
			return nil, fmt.Errorf("%v cannot hold a row: use a struct with a field for each column that you need", t)
		}
	}
	r := &Reader{isKey: isKey, row: t, structs: make(map[reflect.Type]*layout), notice: notice}
	return r, r.addLayouts(t)
}

// JSON decodes what Connect's JsonConverter wrote. to points to a zero value of the Reader's type.
func (r *Reader) JSON(src []byte, to any) error {
	if len(src) > 0 && src[0] == 0 {
		return errors.New("the record begins with a schema id, not with JSON: read Avro with debezium.Avro")
	}
	payload, s, err := r.unwrap(src)
	if err != nil {
		return err
	}
	return r.read(payload, s, to)
}

// Avro returns a function like JSON for values of the last schema, which may refer to the others.
// It fails if the schema shows that they do not fit.
func (r *Reader) Avro(schemas ...string) (func(src []byte, to any) error, error) {
	s, err := parseAvro(schemas)
	if err != nil {
		return nil, err
	}
	return func(src []byte, to any) error {
		text, err := avroToJSON(src, s)
		if err != nil {
			return err
		}
		return r.read(text, s, to)
	}, r.check(s)
}

// check reads a made-up row, and returns the errors that do not depend on its values.
func (r *Reader) check(s *schema) (err error) {
	v := reflect.New(r.row).Elem()
	switch after := s.field("after"); {
	case r.isKey:
		err = r.key(s.sample(2), s, v)
	case s.field("op") == unknown || after.Type != "struct":
		return errNoEvent
	default:
		err = r.columns(after.sample(2), after, v)
	}
	if m, ok := errors.AsType[misfit](err); ok {
		return m
	}
	return nil
}

func (r *Reader) read(raw value, s *schema, to any) error {
	v := reflect.ValueOf(to).Elem()
	switch {
	case r.isKey:
		return r.key(raw, s, v)
	case raw.Kind() == 'n': // a tombstone that has passed another converter
		return nil
	}
	return r.event(raw, s, v)
}

func (r *Reader) key(raw value, s *schema, v reflect.Value) error {
	if raw.Kind() != '{' { // the transformation ExtractField leaves the bare value
		return inColumn("of the key", r.set(raw, s, tag{}, v))
	}
	if r.structs[r.row] != nil {
		return r.columns(raw, s, v)
	}
	var name, only []byte
	count := 0
	if err := each(raw, func(n []byte, x value) { name, only, count = n, x, count+1 }); err != nil {
		return err
	}
	if count != 1 {
		return misfitf("the key has the columns %s: use a struct with all of them in place of %v", names(raw), r.row)
	}
	return inColumn(string(name), r.set(only, s.field(string(name)), tag{}, v))
}

var errNoEvent = errors.New(`it is no change event of a table, with "op" and the columns in "after": ` +
	"take ExtractNewRecordState out of the connector's transforms, or read the topic with topology.NewTopic")

func (r *Reader) event(raw value, s *schema, v reflect.Value) error {
	var op, before, after, source value
	err := each(raw, func(name []byte, x value) {
		switch string(name) {
		case "op":
			op = x
		case "before":
			before = x
		case "after":
			after = x
		case "source":
			source = x
		}
	})
	if err != nil {
		return err
	}
	switch string(op) {
	case `"r"`, `"c"`, `"u"`:
		if after.Kind() != '{' {
			return errNoEvent
		}
		if err := r.set(after, s.field("after"), tag{}, v.Field(afterField)); err != nil {
			return err
		}
		if op[1] == 'u' && before.Kind() != '{' {
			r.checkArrays(v.Field(afterField).Elem())
		}
	case `"d"`, `"t"`:
	default:
		return fmt.Errorf("the value has the members %s: %w", names(raw), errNoEvent)
	}
	v.Field(opField).SetString(string(op[1:2]))
	// The old row may have only its key, or the bad value that this event corrects.
	if old := v.Field(beforeField); before.Kind() == '{' && r.set(before, s.field("before"), tag{}, old) != nil {
		old.SetZero()
	}
	return each(source, func(name []byte, x value) {
		if string(name) != "ts_ms" {
			return
		}
		if ms, err := strconv.ParseInt(string(x), 10, 64); err == nil {
			*v.Field(timeField).Addr().Interface().(*time.Time) = time.UnixMilli(ms).UTC()
		}
	})
}

// misfit is an error that the types cause, whatever the values are.
type misfit struct{ error }

func misfitf(format string, args ...any) error { return misfit{fmt.Errorf(format, args...)} }

func inColumn(name string, err error) error {
	if err == nil {
		return nil
	}
	if _, ok := errors.AsType[misfit](err); ok {
		return misfitf("column %s: %w", name, err)
	}
	return fmt.Errorf("column %s: %w", name, err)
}
