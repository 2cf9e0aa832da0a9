package cdc

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/kolkstreams/kolk/internal/codec/wire"
)

// parseAvro returns the Connect schema from which a converter has made the last Avro schema. It
// reads only what decides the bytes. twmb/avro would refuse schemas whose values are readable: with
// a wrong default, a scale outside of the precision, or a type that is defined twice.
func parseAvro(texts []string) (s *schema, err error) {
	known := make(records)
	for _, text := range texts {
		var node any
		if err := json.Unmarshal([]byte(text), &node); err != nil {
			return nil, err
		}
		if s, err = known.parse(node, ""); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// records are the records of a schema, by their full names.
type records map[string]*schema

// parse accepts no record that is empty or contains itself. So each value has at least one byte,
// and the size of a Kafka record limits the work.
func (known records) parse(node any, space string) (*schema, error) {
	switch n := node.(type) {
	case string:
		if slices.Contains([]string{"boolean", "int", "long", "float", "double", "string", "bytes"}, n) {
			return &schema{Type: n}, nil
		}
		if s := cmp.Or(known[space+"."+n], known[n]); s != nil {
			return new(*s), nil
		}
	case []any:
		if null := slices.Index(n, "null"); len(n) == 2 && null >= 0 {
			s, err := known.parse(n[1-null], space)
			if err == nil {
				s.isUnion, s.nullBranch = true, int64(null)
			}
			return s, err
		}
	case map[string]any:
		return known.object(n, space)
	}
	return nil, fmt.Errorf("no table has a column of the Avro type %.100s: read the topic with avro.For", fmt.Sprint(node))
}

func (known records) object(n map[string]any, space string) (s *schema, err error) {
	fields, _ := n["fields"].([]any)
	logical, _ := n["connect.name"].(string)
	switch kind := n["type"]; {
	case kind == "array":
		s = &schema{Type: "array"}
		s.Items, err = known.parse(n["items"], space)
	case kind == "map":
		s = &schema{Type: "map"}
		s.Items, err = known.parse(n["values"], space)
	case kind == "record" && len(fields) > 0:
		name, _ := n["name"].(string)
		if i := strings.LastIndexByte(name, '.'); i >= 0 {
			space, name = name[:i], name[i+1:]
		} else if own, ok := n["namespace"].(string); ok {
			space = own
		}
		s = &schema{Type: "struct", Name: space + "." + name}
		for _, f := range fields {
			f, _ := f.(map[string]any)
			field, err := known.parse(f["type"], space)
			if err != nil {
				return nil, err
			}
			field.Field, _ = f["name"].(string)
			s.Fields = append(s.Fields, *field)
		}
		known[s.Name] = new(*s)
	default:
		s, err = known.parse(kind, space)
	}
	if err != nil {
		return nil, err
	}
	standard, _ := n["logicalType"].(string)
	scale, _ := n["scale"].(float64)
	parameters, _ := n["connect.parameters"].(map[string]any)
	scaleText, _ := parameters["scale"].(string)
	s.Parameters.Column, _ = parameters["__debezium.source.column.type"].(string)
	s.Name, s.Parameters.Scale = cmp.Or(logical, logicalTypes[standard], s.Name), cmp.Or(scaleText, fmt.Sprint(scale))
	return s, nil
}

// logicalTypes are all that is left with the converter's setting connect.meta.data=false.
var logicalTypes = map[string]string{
	"decimal":          "org.apache.kafka.connect.data.Decimal",
	"date":             "org.apache.kafka.connect.data.Date",
	"time-millis":      "org.apache.kafka.connect.data.Time",
	"timestamp-millis": "org.apache.kafka.connect.data.Timestamp",
}

// avroToJSON returns what the JsonConverter writes for the same value.
func avroToJSON(src []byte, s *schema) (value, error) {
	t := transcoder{Reader: wire.Reader{Rest: src}, out: make([]byte, 0, 2*len(src)+128*len(s.Fields))}
	if t.value(s); t.IsBad || len(t.Rest) > 0 {
		return nil, errors.New("the bytes are no value of their Avro schema: check that the registry is the connector's")
	}
	return t.out, nil
}

type transcoder struct {
	wire.Reader
	out []byte
}

func (t *transcoder) text(b []byte) {
	t.out, _ = jsontext.AppendQuote(t.out, b) // invalid UTF-8 is replaced, as in Java
}

func (t *transcoder) float(f float64, bits int) {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		t.text([]byte(strings.NewReplacer("+", "", "Inf", "Infinity").Replace(fmt.Sprint(f))))
	} else {
		t.out = strconv.AppendFloat(t.out, f, 'g', -1, bits)
	}
}

func (t *transcoder) value(s *schema) {
	if s.isUnion {
		if branch := t.Varint(); t.Require(branch == 0 || branch == 1) && branch == s.nullBranch {
			t.out = append(t.out, "null"...)
			return
		}
	}
	switch s.Type {
	case "boolean":
		t.out = strconv.AppendBool(t.out, t.Byte() != 0)
	case "int", "long":
		t.out = strconv.AppendInt(t.out, t.Varint(), 10)
	case "float":
		t.float(float64(math.Float32frombits(binary.LittleEndian.Uint32(t.Fixed(4)))), 32)
	case "double":
		t.float(math.Float64frombits(binary.LittleEndian.Uint64(t.Fixed(8))), 64)
	case "string":
		t.text(t.Bytes(t.Varint()))
	case "bytes":
		t.out = append(base64.StdEncoding.AppendEncode(append(t.out, '"'), t.Bytes(t.Varint())), '"')
	case "array":
		t.blocks(s, '[', ']')
	case "map":
		t.blocks(s, '{', '}')
	case "struct":
		t.out = append(t.out, '{')
		for i := 0; i < len(s.Fields) && !t.IsBad; i++ {
			t.out, _ = jsontext.AppendQuote(t.out, s.Fields[i].Field)
			t.out = append(t.out, ':')
			t.value(&s.Fields[i])
			t.out = append(t.out, ',')
		}
		t.end('}')
	}
}

func (t *transcoder) blocks(s *schema, begin, end byte) {
	t.out = append(t.out, begin)
	for n := t.Varint(); n != 0; n = t.Varint() {
		if n < 0 { // the size in bytes follows
			n, _ = -n, t.Varint()
		}
		for ; n != 0 && !t.IsBad; n-- {
			if s.Type == "map" {
				t.text(t.Bytes(t.Varint()))
				t.out = append(t.out, ':')
			}
			t.value(s.Items)
			t.out = append(t.out, ',')
		}
	}
	t.end(end)
}

func (t *transcoder) end(bracket byte) {
	if last := len(t.out) - 1; t.out[last] == ',' {
		t.out = t.out[:last]
	}
	t.out = append(t.out, bracket)
}
