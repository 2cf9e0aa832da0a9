package cdc

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"
	"uuid"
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
	expectParts(t, map[string][2]string{
		"one column":         {decoded[string](`{"id":"a\u0062"}`), `"ab"`},
		"a bare key":         {decoded[row](`7`) + decoded[int](`7`), `use a number7`},
		"a reformatted key":  {decoded[row]("\ufeff{ \"payload\": {\"USER_ID\": 7.0},\n\"schema\": {} }\r\n"), `{"UserID":7}`},
		"no wrapper":         {decoded[struct{ Schema, Payload string }](`{"schema":"a","payload":"b"}`), `{"Schema":"a","Payload":"b"}`},
		"two columns":        {decoded[int](`{"a":1,"b":2}`), "(a, b): use a struct"},
		"a part of the key":  {decoded[row](`{"user_id":1,"b":2}`), "would replace each other"},
		"the same schema":    {decoded[time.Time](stamp("Date", "1"), stamp("Date", "2")), "1970-01-03T"},
		"another schema":     {decoded[time.Time](stamp("Date", "1"), stamp("Timestamp", "2")), "00:00:00.002Z"},
		"a cut record":       {decoded[time.Time](stamp("Date", "1"), stamp("Date", `"`)), "unexpected EOF"},
		"two values":         {decoded[int](`{"a":1}{"a":2}`), "bytes are left"},
		"a huge number":      {decoded[float64](`1e999999999`), "above the limit"},
		"an impossible date": {decoded[time.Time](`{"d":{"year":2023,"month":0,"day":0}}`), "no date"},
		"a MySQL boolean":    {decoded[bool](`{"on":1}`), "true"},
		"a wrapped null":     {decoded[change[row]](`{"schema":null,"payload":null}`), `{"Op":"",`},
		"text for a row":     {decoded[change[row]](insert(`"{}"`)), "no change event of a table"},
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
	})
}

func expectParts(t *testing.T, cases map[string][2]string) {
	t.Helper()
	for name, c := range cases {
		if !strings.Contains(c[0], c[1]) {
			t.Errorf("%s: got %s, want %s in it", name, c[0], c[1])
		}
	}
}

func withSchema(column, payload string) string {
	return `{"schema":{"type":"struct","fields":[{"field":"c",` + column + `}]},"payload":` + payload + `}`
}

func TestFlatRows(t *testing.T) {
	type row struct{ C *string }
	type audit struct{ Op, After string }
	type soft = change[struct{ Deleted bool }]
	const cloudEvent = `{"id":"lsn:7","source":"/debezium/postgresql/shop","iodebeziumop":"c","data":"x"}`
	const decimal = `"type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2"}`
	expectParts(t, map[string][2]string{
		"a decimal":            {decoded[change[row]](withSchema(decimal, `{"c":"MDk="}`)), `{"Op":"flat","Before":null,"After":{"C":"123.45"}`},
		"a delete":             {decoded[change[row]](`{"c":"x","__deleted":"true"}`), `{"Op":"d","Before":{"C":"x"},"After":null`},
		"a cast mark":          {decoded[change[row]](`{"c":null,"__deleted":true}`), `{"Op":"d"`},
		"only the operation":   {decoded[change[row]](`{"c":"x","__op":"c"}`), `{"Op":"flat"`},
		"an unknown operation": {decoded[change[row]](`{"c":"x","__op":"m"}`), "no change event"},
		"a column op":          {decoded[change[audit]](`{"id":1,"op":"d","before":null,"after":"x"}`), `"After":{"Op":"d","After":"x"}`},
		"a column deleted":     {decoded[soft](`{"deleted":true,"__deleted":"false"}`), `"After":{"Deleted":true}`},
		"after its mark":       {decoded[soft](`{"__deleted":"false","deleted":true}`), `"After":{"Deleted":true}`},
		"a bare delete":        {decoded[change[row]](`{"op":"d","before":null,"ts_ms":1}`), `{"Op":"d"`},
		"a delete with more":   {decoded[change[row]](`{"op":"d","source":{},"c":"x"}`), `{"Op":"d"`},
		"a heartbeat":          {decoded[change[row]](`{"ts_ms":1}`), "no field for any of the members (ts_ms)"},
		"a change of a schema": {decoded[change[row]](`{"source":{"connector":"mysql"},"c":"x"}`), "no change event"},
		"an outbox":            {decoded[change[row]](`"{\"c\":\"x\"}"`), "serde.JSON"},
		"a placeholder":        {decoded[change[row]](`{"c":"__debezium_unavailable_value"}`), "unavailable"},
		"a CloudEvent":         {decoded[change[struct{ ID string }]](cloudEvent), "CloudEventsConverter"},
		"a whole CloudEvent":   {decoded[change[struct{ Data string }]](cloudEvent), `"After":{"Data":"x"}`},
		"an empty array":       {decoded[change[struct{ C []int }]](`{"c":null}`), "TOAST"},
	})
}

func TestBinaryKeys(t *testing.T) {
	const id, base64ID = `"299fc7af-ff34-4a30-9a28-8e7b0b0cd116"`, `"KZ/Hr/80SjCaKI57CwzRFg=="`
	binary := func(text string) string { return withSchema(`"type":"bytes"`, `{"c":`+text+`}`) }
	expectParts(t, map[string][2]string{
		"a UUID":           {decoded[uuid.UUID](binary(base64ID)), id},
		"an array":         {decoded[[16]byte](binary(base64ID)), base64ID},
		"in a struct":      {decoded[struct{ C [3]byte }](binary(`"1234"`)), `{"C":"1234"}`},
		"base64-url-safe":  {decoded[uuid.UUID](withSchema(`"type":"string"`, `{"c":"KZ_Hr_80SjCaKI57CwzRFg=="}`)), id},
		"hex":              {decoded[[2]byte](`Struct{c=1234}`), `"EjQ="`},
		"another length":   {decoded[[8]byte](binary(base64ID)), "is not the 8 bytes"},
		"no UUID":          {decoded[uuid.UUID](`{"c":"abcd"}`), "uuid"},
		"a number":         {decoded[[2]byte](withSchema(`"type":"int32"`, `{"c":1234}`)), "use a number"},
		"a string":         {decoded[string](binary(base64ID)), "binary.handling.mode=hex"},
		"a string as part": {decoded[struct{ C string }](binary(base64ID)), "use an array"},
	})
}

func TestKeysOfTheStringConverter(t *testing.T) {
	type pair struct {
		A, B string
		Day  time.Time `debezium:"days"`
	}
	expectParts(t, map[string][2]string{
		"one column":     {decoded[int](`Struct{id=-7}`), "-7"},
		"text":           {decoded[string](`Struct{id=a "b", {c}}`), `"a \"b\", {c}"`},
		"three columns":  {decoded[pair](`Struct{a=x,y,b=007,day=1}`), `{"A":"x,y","B":"007","Day":"1970-01-02T00:00:00Z"}`},
		"a decimal":      {decoded[float64](`Struct{id=1234}`) + decoded[float64](`Struct{id=1.50}`), "12341.5"},
		"bare":           {decoded[string](`ann`) + decoded[string](`007`) + decoded[string](`true`) + decoded[string](``), `"ann""007""true"""`},
		"a bare boolean": {decoded[bool](`true`), "true"},
		"no columns":     {decoded[pair](`ann`), "key.converter"},
		"a part":         {decoded[string](`Struct{a=1,b=2}`), "(a, b): use a struct"},
		"ambiguous":      {decoded[pair](`Struct{a=x,b=y,b=z,day=1}`), "a comma and an equals sign"},
		"cut":            {decoded[string](`Struct{id=1`), "no columns"},
		"cut JSON":       {decoded[string](`{"id":`), "EOF"},
		"bytes":          {decoded[string](`Struct{id=java.nio.HeapByteBuffer[pos=0 lim=16 cap=16]}`), "left the bytes out"},
		"an array":       {decoded[string](`[B@1b6d3586`), "left the bytes out"},
		"no text":        {decoded[string]("\x06ann"), "neither JSON nor text"},
	})
}

func TestValuesAndRemediesFitTheDatabase(t *testing.T) {
	type unsigned = change[struct{ C uint64 }]
	type text = change[struct{ C string }]
	event := func(connector, after string) string {
		return `{"op":"u","before":null,"after":` + after + `,"source":{"connector":"` + connector + `"}}`
	}
	const minusOne, large = `{"c":-1}`, `{"c":"__debezium_unavailable_value"}`
	for name, c := range map[string][3]string{ // the result, what it has, and what it has not
		"unsigned":           {decoded[unsigned](event("mysql", minusOne)), `tag the field debezium:"unsigned"`, "18446744073709551615"},
		"an unsigned key":    {decoded[uint64](minusOne), "use a struct", "18446744073709551615"},
		"a signed field":     {decoded[change[struct{ C int64 }]](event("mysql", minusOne)), `{"C":-1}`, "unsigned"},
		"a small field":      {decoded[change[struct{ C uint32 }]](event("mysql", minusOne)), "use a signed type", "big.Rat"},
		"signed":             {decoded[unsigned](event("postgresql", minusOne)), "use a signed type", "MySQL"},
		"of no database":     {decoded[unsigned](minusOne), "bigint.unsigned.handling.mode", "big.Rat"},
		"PostgreSQL":         {decoded[text](event("postgresql", large)), "REPLICA IDENTITY", "binlog"},
		"MariaDB":            {decoded[text](event("mariadb", large)), "binlog_row_image=FULL", "REPLICA"},
		"Oracle":             {decoded[text](event("oracle", large)), "ReselectColumnsPostProcessor", "REPLICA"},
		"a flat row":         {decoded[text](large), "in PostgreSQL run", "TOAST"},
		"an empty JSON list": {decoded[change[struct{ C []int }]](event("mysql", `{"c":"[]"}`)), `{"C":[]}`, "TOAST"},
		"MongoDB":            {decoded[text](event("mongodb", `"{}"`)), "MongoDB", "ExtractNewRecordState"},
	} {
		if !strings.Contains(c[0], c[1]) || strings.Contains(c[0], c[2]) {
			t.Errorf("%s: got %s, want %s in it, and not %s", name, c[0], c[1], c[2])
		}
	}
}

// Release 598abfd reads such numbers as negative. Programs convert them, and state has them as keys.
func TestAnUnsignedColumnKeepsItsSignWhereProgramsRelyOnIt(t *testing.T) {
	type tagged struct {
		C string `debezium:"unsigned"`
	}
	const large = "18446744073709551615"
	record := withSchema(`"type":"int64","parameters":{"__debezium.source.column.type":"BIGINT UNSIGNED"}`, `{"c":-1}`)
	expectParts(t, map[string][2]string{
		"a signed field": {decoded[change[struct{ C int64 }]](record), `stays negative{"Op":"flat","Before":null,"After":{"C":-1}`},
		"a signed key":   {decoded[int64](record), "stays negative-1"},
		"a key of text":  {decoded[string](record), `stays negative"-1"`},
		"a foreign key":  {decoded[change[struct{ C string }]](record), `"After":{"C":"-1"}`},
		"a tagged key":   {decoded[tagged](record), `{"C":"` + large + `"}`},
		"a uint64 key":   {decoded[uint64](record), large},
	})
}

func TestAvroOfOtherTopicsIsRefusedAtTheStart(t *testing.T) {
	record := func(name, fields string) string {
		return `{"type":"record","name":"` + name + `","fields":[` + fields + `]}`
	}
	r, _ := NewReader(reflect.TypeFor[change[struct{ C *int }]](), false, func(_, _, _ string) {})
	for want, fields := range map[string]string{
		"MongoDB": `{"name":"after","type":"string"},{"name":"op","type":"string"},{"name":"source","type":` +
			record("io.debezium.connector.mongo.Source", `{"name":"connector","type":"string"}`) + "}",
		"no field for any": `{"name":"ts_ms","type":"long"}`,
		"column c":         `{"name":"c","type":"boolean"}`,
	} {
		if _, err := r.Avro(record("E", fields)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s in it", err, want)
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
