package cdc

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"
)

type change[Row any] struct {
	Op            string
	Before, After *Row
	Time          time.Time
}

// decoded returns the error, or the notices and the value, of the last record.
func decoded[T any](records ...string) (out string) {
	t := reflect.TypeFor[T]()
	r, err := NewReader(t, !strings.HasPrefix(t.Name(), "change"), func(_, problem, _ string) { out += problem })
	if err != nil {
		return err.Error()
	}
	var v *T
	for _, text := range records {
		v = new(T)
		err = r.JSON([]byte(text), v)
	}
	if err != nil {
		return err.Error()
	}
	text, _ := json.Marshal(v)
	return out + string(text)
}

func TestJSONAsItComes(t *testing.T) {
	type row struct{ UserID int }
	type tagged struct {
		N    int `json:"user_id"`
		Skip int `json:"-"`
	}
	type misspelt struct {
		N int `debezium:"mircos"`
	}
	insert := func(row string) string { return `{"op":"c","after":` + row + `}` }
	stamp := func(name, payload string) string {
		return fmt.Sprintf(`{"schema":{"type":"int64","name":"io.debezium.time.%s"},"payload":%s}`, name, payload)
	}
	for name, c := range map[string][2]string{
		"one column":         {decoded[string](`{"id":"a\u0062"}`), `"ab"`},
		"a bare key":         {decoded[row](`7`) + decoded[int](`7`), `use a number7`},
		"a reformatted key":  {decoded[row]("\ufeff{ \"payload\": {\"USER_ID\": 7.0},\n\"schema\": {} }\r\n"), `{"UserID":7}`},
		"no wrapper":         {decoded[struct{ Schema, Payload string }](`{"schema":"a","payload":"b"}`), `{"Schema":"a","Payload":"b"}`},
		"two columns":        {decoded[int](`{"a":1,"b":2}`), "(a, b): use a struct"},
		"a part of the key":  {decoded[row](`{"user_id":1,"b":2}`), "would replace each other"},
		"StringConverter":    {decoded[row](`Struct{id=1}`), "key.converter"},
		"the same schema":    {decoded[time.Time](stamp("Date", "1"), stamp("Date", "2")), "1970-01-03T"},
		"another schema":     {decoded[time.Time](stamp("Date", "1"), stamp("Timestamp", "2")), "00:00:00.002Z"},
		"a cut record":       {decoded[time.Time](stamp("Date", "1"), stamp("Date", `"`)), "unexpected EOF"},
		"two values":         {decoded[int](`{"a":1}{"a":2}`), "bytes are left"},
		"a huge number":      {decoded[float64](`1e999999999`), "above the limit"},
		"an impossible date": {decoded[time.Time](`{"d":{"year":2023,"month":0,"day":0}}`), "no date"},
		"a MySQL boolean":    {decoded[bool](`{"on":1}`), "true"},
		"a wrapped null":     {decoded[change[row]](`{"schema":null,"payload":null}`), `{"Op":"",`},
		"a flattened event":  {decoded[change[row]](`{"user_id":1,"__deleted":"true"}`), "ExtractNewRecordState"},
		"MongoDB":            {decoded[change[row]](insert(`"{}"`)), "no change event of a table"},
		"a missing column":   {decoded[change[row]](insert(`{"uid":1}`)), "field UserID is none of the columns (uid)"},
		"a later column":     {decoded[change[struct{ N *int }]](insert(`{"uid":1}`)), `(uid), so it is nil{"Op":"c"`},
		"similar columns":    {decoded[change[row]](insert(`{"userid":1,"user_id":2}`)), "name one in a json tag"},
		"the exact column":   {decoded[change[tagged]](insert(`{"userid":1,"user_id":2,"USERID":3}`)), `{"user_id":2}`},
		"an embedded struct": {decoded[change[struct{ row }]](insert(`{"user_id":2}`)), `{"UserID":2}`},
		"an unknown tag":     {decoded[change[misspelt]](), `"mircos" is unknown`},
		"no exported field":  {decoded[change[struct{ _ int }]](insert(`{"n":2}`)), "export its fields"},
		"no struct":          {decoded[change[*row]](), "use a struct"},
		"a corrected row": {decoded[change[row]](`{"op":"u","before":{"user_id":null},"after":{"user_id":2},"source":{"ts_ms":5},"ts_ms":9}`),
			`{"Op":"u","Before":null,"After":{"UserID":2},"Time":"1970-01-01T00:00:00.005Z"}`},
	} {
		if !strings.Contains(c[0], c[1]) {
			t.Errorf("%s: got %s, want %s in it", name, c[0], c[1])
		}
	}
}

const referred = `{"type":"record","name":"pg-prod.Value","fields":[{"name":"n","type":["int","null"]}]}`

var avroCases = []struct{ schema, value, want string }{
	{`{"type":"record","name":"E","namespace":"pg-prod","fields":[{"name":"a","type":["null","Value"]},{"name":"b","type":"pg-prod.Value"}]}`,
		"\x02\x00\x04\x02", `{"a":{"n":2},"b":{"n":null}}`},
	{`{"type":"record","name":"E","fields":[{"name":"a","type":` + referred + `}]}`, "\x00\x04", `{"a":{"n":2}}`},
	{`{"type":"record","name":"E","fields":[{"name":"a","type":"int","default":null}]}`, "\x04", `{"a":2}`},
	{`{"type":"bytes","logicalType":"decimal","scale":-2,"precision":64}`, "\x02\x01", `"AQ=="`},
	{`{"type":"map","values":"float"}`, "\x01\x0c\x02k\x00\x00\xc0\x7f\x00", `{"k":"NaN"}`},
	{`{"type":"array","items":"boolean"}`, "\xfe\xff\xff\xff\xff\xff\xff\x01\x01", "no value of their Avro schema"},
	{`"bytes"`, "\x01", "no value of their Avro schema"},
	{`"int"`, "\x02\x02", "no value of their Avro schema"},
	{`["null","int"]`, "\x04\x02", "no value of their Avro schema"},
	{`{"type":"array","items":"null"}`, "", "avro.For"},
	{`{"type":"record","name":"E","fields":[]}`, "", "avro.For"},
	{`{"type":"record","name":"E","fields":[{"name":"a","type":"E"}]}`, "", "avro.For"},
}

func transcoded(text, src string) (value, error) {
	s, err := parseAvro([]string{referred, text})
	if err != nil {
		return nil, err
	}
	return avroToJSON([]byte(src), s)
}

func TestAvroBecomesJSON(t *testing.T) {
	for _, c := range avroCases {
		if got := fmt.Sprint(transcoded(c.schema, c.value)); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %s", c.schema, got, c.want)
		}
	}
}

func FuzzAvro(f *testing.F) {
	for _, c := range avroCases {
		f.Add(c.schema, c.value)
	}
	f.Fuzz(func(t *testing.T, schema, src string) {
		if got, err := transcoded(schema, src); err == nil && !got.IsValid(jsontext.AllowDuplicateNames(true)) {
			t.Errorf("%s is no JSON", got)
		}
	})
}
