package cdc

import (
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"time"
)

// Flat is the operation of a flat row from a connector that does not mark both operations and
// deletes. The row may be new or not, and a delete may be only a tombstone.
const Flat = "flat"

var (
	errNoEvent = errors.New(`it is no change event of a table, with "op" and the columns in "after", and no flat row: ` +
		"read the topic with topology.NewTopic and serde.JSON or avro.For, or skip this record")
	errCloudEvent = errors.New("it is an event of Debezium's CloudEventsConverter, which this package does not read: " +
		"let the connector write to a new topic with the JSON or Avro converter")
	errMongoDB = errors.New("it is an event of MongoDB, whose documents this package does not read: " +
		"let the connector's transformation ExtractNewDocumentState write flat rows to a new topic")
)

// cloudEventData has the member that a type reads if it is meant for a whole CloudEvent.
var cloudEventData = value(`{"data":null}`)

// event has the members of a value that say what happened.
type event struct {
	op, before, after, time value
	database                database
	isFlat                  bool
	marksDeletes            bool // a flat row has __deleted
	isCloudEvent            bool
}

// eventOf tells an envelope from a flat row, which may have columns such as op and after.
func eventOf(raw value) (event, error) {
	var e event
	var source, deleted value
	flat, others := event{isFlat: true}, 0
	err := each(raw, func(name []byte, x value) {
		switch string(name) {
		case "op":
			e.op = x
		case "before":
			e.before = x
		case "after":
			e.after = x
		case "source":
			source = x
		case "ts_ms", "ts_us", "ts_ns", "transaction":
		case "iodebeziumop", "iodebeziumconnector":
			flat.isCloudEvent = true
			others++
		case "__op":
			flat.op = x
		case "__deleted":
			deleted = x
		case "__source_ts_ms":
			flat.time = x
		case "__connector", "__source_connector":
			flat.database = databaseOf(x)
		default:
			others++
		}
	})
	if err != nil {
		return e, err
	}
	err = each(source, func(name []byte, x value) {
		switch string(name) {
		case "ts_ms":
			e.time = x
		case "connector":
			e.database = databaseOf(x)
		}
	})
	if raw.Kind() != '{' || e.before.Kind() == '{' || e.after.Kind() == '{' || e.database != unnamed ||
		e.op != nil && (source.Kind() == '{' || others == 0 && deleted == nil) {
		return e, err
	}
	if flat.marksDeletes = deleted != nil; string(unquote(deleted)) == "true" && string(flat.op) != `"t"` {
		flat.op = value(`"d"`)
	}
	if string(flat.op) == `"d"` {
		flat.before = raw
	} else {
		flat.after = raw
	}
	return flat, nil
}

// rows returns the schemas of the old and the new row.
func (e *event) rows(s *schema) (before, after *schema) {
	if e.isFlat {
		return s, s
	}
	return s.field("before"), s.field("after")
}

// checkRow returns an error if the event lacks a new row. Any object could pass for a flat row of
// NULLs, such as a heartbeat, so it must have a column that the Reader knows.
func (r *Reader) checkRow(e *event, raw value) error {
	switch l := r.structs[r.row]; {
	case e.after.Kind() != '{' && e.database == mongoDB:
		return errMongoDB
	case e.after.Kind() != '{':
		return errNoEvent
	case e.isCloudEvent && len(l.fields) > 0 && !l.readsAny(cloudEventData):
		return errCloudEvent
	case e.isFlat && !e.marksDeletes && len(l.fields) > 0 && !l.readsAny(raw):
		return fmt.Errorf("%v has no field for any of the members %s: name the columns in json tags, or else %w",
			r.row, names(raw), errNoEvent)
	}
	return nil
}

func (r *Reader) event(raw value, s *schema, v reflect.Value) error {
	e, err := eventOf(raw)
	if err != nil {
		return err
	}
	row, op := reading{r, e.database}, ""
	before, after := e.rows(s)
	switch string(e.op) {
	case `"r"`, `"c"`, `"u"`, `"d"`, `"t"`:
		op = string(e.op[1:2])
	default:
		if !e.isFlat || e.op != nil {
			return fmt.Errorf("the value has the members %s: %w", names(raw), errNoEvent)
		}
	}
	if op != "d" && op != "t" {
		if err := r.checkRow(&e, raw); err != nil {
			return err
		}
		if err := row.set(e.after, after, tag{}, v.Field(afterField)); err != nil {
			return err
		}
		if (op == "u" || op == "") && e.before.Kind() != '{' {
			row.checkArrays(v.Field(afterField).Elem())
		}
		if e.isFlat && (op == "" || !e.marksDeletes) {
			op = Flat
		}
	}
	v.Field(opField).SetString(op)
	// The old row may have only its key, or the bad value that this event corrects.
	if old := v.Field(beforeField); e.before.Kind() == '{' && row.set(e.before, before, tag{}, old) != nil {
		old.SetZero()
	}
	if e.time.Kind() == '0' {
		if ms, err := strconv.ParseInt(string(e.time), 10, 64); err == nil {
			*v.Field(timeField).Addr().Interface().(*time.Time) = time.UnixMilli(ms).UTC()
		}
	}
	return nil
}
