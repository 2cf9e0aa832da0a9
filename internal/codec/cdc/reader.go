// Package cdc decodes Debezium's keys, change events and flat rows into Go values. Avro and text
// are first turned into Connect's JSON, so one set of rules holds for all formats.
package cdc

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync/atomic"
)

// Reader decodes the keys or the values of a topic. It is safe for concurrent use.
type Reader struct {
	isKey   bool
	row     reflect.Type // of the key, or of the rows in an event
	structs map[reflect.Type]*layout
	notice  func(word, problem, remedy string)
	last    atomic.Pointer[wrapper]

	wasUnsigned atomic.Bool // see unsigned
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

// JSON decodes what Connect's JsonConverter wrote, or a key of its StringConverter. to points to a
// zero value of the Reader's type.
func (r *Reader) JSON(src []byte, to any) error {
	if len(src) > 0 && src[0] == 0 {
		return errors.New("the record begins with a schema id, not with JSON: " +
			"if the keys or the values are Avro, read the topic with debezium.Avro")
	}
	if r.isKey && isText(src) {
		return r.textKey(src, reflect.ValueOf(to).Elem())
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

// check reads a made-up record, and returns the errors that do not depend on its values.
func (r *Reader) check(s *schema) (err error) {
	v, raw := reflect.New(r.row).Elem(), s.sample(2)
	if r.isKey {
		err = r.key(raw, s, v)
	} else {
		e, _ := eventOf(raw)
		if strings.HasPrefix(s.field("source").Name, "io.debezium.connector.mongo") {
			e.database = mongoDB
		}
		if !e.isFlat && e.op == nil {
			return errNoEvent
		}
		if err := r.checkRow(&e, raw); err != nil {
			return err
		}
		_, after := e.rows(s)
		err = reading{Reader: r}.columns(after.sample(2), after, v)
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
