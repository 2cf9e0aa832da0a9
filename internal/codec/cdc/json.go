package cdc

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
)

type value = jsontext.Value

// schema is a schema of Kafka Connect.
type schema struct {
	Type       string `json:"type"`
	Name       string `json:"name"`  // of the logical type
	Field      string `json:"field"` // its name in a struct
	Parameters struct {
		Scale  string `json:"scale"`
		Column string `json:"__debezium.source.column.type"` // with column.propagate.source.type
	} `json:"parameters"`
	Fields []schema `json:"fields"`
	Items  *schema  `json:"items"` // of an array; in Avro also the values of a map

	isUnion    bool // in Avro, with null
	nullBranch int64
}

// unknown is the schema of JSON without schemas.
var unknown = new(schema)

func (s *schema) field(name string) *schema {
	if s == asText {
		return s
	}
	for i := range s.Fields {
		if s.Fields[i].Field == name {
			return &s.Fields[i]
		}
	}
	return unknown
}

// fieldAt is field for the member at a position. A converter writes the members in the order of
// the schema, so a wide row needs no search for each column.
func (s *schema) fieldAt(position int, name []byte) *schema {
	if position < len(s.Fields) && s.Fields[position].Field == string(name) {
		return &s.Fields[position]
	}
	return s.field(string(name))
}

// sample returns a value of the schema. It is null below the given depth.
func (s *schema) sample(depth int) value {
	if depth < 0 || s.Type == "map" { // the schema does not have the keys of a map
		return value("null")
	}
	switch s.Type {
	case "struct":
		members := make(map[string]value)
		for _, f := range s.Fields {
			members[f.Field] = f.sample(depth - 1)
		}
		text, _ := json.Marshal(members, json.Deterministic(true)) // the names come from valid JSON
		return text
	case "array":
		return fmt.Appendf(nil, "[%s]", s.Items.sample(depth-1))
	case "string", "bytes":
		return value(`""`)
	case "boolean":
		return value("false")
	}
	return value("0")
}

// wrapper is the schema of the last record. It is most of each record, and seldom changes.
type wrapper struct {
	prefix []byte // all bytes before the payload
	schema *schema
}

// unwrap returns the payload of a record, which is valid JSON, and its schema.
func (r *Reader) unwrap(src []byte) (payload value, _ *schema, _ error) {
	src = bytes.TrimSpace(bytes.TrimPrefix(src, []byte("\ufeff")))
	if w := r.last.Load(); w != nil && bytes.HasPrefix(src, w.prefix) && src[len(src)-1] == '}' {
		if payload = bytes.TrimSpace(src[len(w.prefix) : len(src)-1]); payload.IsValid() {
			return payload, w.schema, nil
		}
	}
	if value(src).Kind() != '{' && !value(src).IsValid() {
		return nil, nil, errors.New("the record is no JSON: set value.converter to JsonConverter or an AvroConverter")
	}
	var text value
	count := 0
	err := each(src, func(name []byte, x value) {
		switch count++; string(name) {
		case "schema":
			text = x
		case "payload":
			payload = x
		}
	})
	if err != nil || count != 2 || payload == nil || text.Kind() != '{' && text.Kind() != 'n' {
		return src, unknown, err
	}
	w := &wrapper{prefix: fmt.Appendf(nil, `{"schema":%s,"payload":`, text), schema: new(schema)}
	if err := json.Unmarshal(text, w.schema); err != nil {
		return nil, nil, fmt.Errorf("read the schema in the record: %w", err)
	}
	r.last.Store(w)
	return payload, w.schema, nil
}

type scanner struct {
	in bytes.Buffer
	jsontext.Decoder
}

var scanners = sync.Pool{New: func() any { return new(scanner) }}

// each visits the members of an object, or the elements of an array. Other values have none.
func each(raw value, visit func(name []byte, v value)) error {
	kind := raw.Kind()
	if kind != '{' && kind != '[' {
		return nil
	}
	d := scanners.Get().(*scanner)
	defer scanners.Put(d)
	d.in = *bytes.NewBuffer(raw)
	d.Reset(&d.in)
	_, err := d.ReadToken()
	next := func() (v value) {
		if err == nil {
			v, err = d.ReadValue()
		}
		end := int(d.InputOffset())
		return raw[end-len(v) : end : end] // v itself is valid only until the next read
	}
	for err == nil && d.PeekKind() != '}' && d.PeekKind() != ']' {
		var name value
		if kind == '{' {
			name = next()
		}
		if v := next(); err == nil {
			visit(unquote(name), v)
		}
	}
	if err == nil {
		_, err = d.ReadToken()
	}
	if err != nil {
		return err
	}
	if _, err := d.ReadToken(); err != io.EOF {
		return errors.New("bytes are left after the JSON value")
	}
	return nil
}

// unquote returns the content of a valid string, and any other value as it is.
func unquote(raw value) []byte {
	if raw.Kind() != '"' {
		return raw
	}
	if bytes.IndexByte(raw, '\\') < 0 {
		return raw[1 : len(raw)-1]
	}
	text, _ := jsontext.AppendUnquote(nil, raw)
	return text
}

// names lists the members of a valid object, for a message.
func names(raw value) string {
	var all []string
	_ = each(raw, func(name []byte, _ value) { all = append(all, string(name)) })
	return fmt.Sprintf("(%.1000s)", strings.Join(all, ", "))
}
