package sqlsink

import (
	"database/sql"
	"fmt"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// written returns the first word and the arguments of a record's statement, or the error.
func written[K comparable](keys serde.Serde[K], key K, value []byte, c UpsertConfig) string {
	c.Table = "t"
	sink, err := UpsertWith(new(sql.DB), topology.NewTopic("t", keys, serde.JSON[sale]()), c)
	if err != nil {
		return err.Error()
	}
	encoded, _ := keys.Encode(nil, key)
	query, args, err := sink.statement(postgres, &kgo.Record{Key: encoded, Value: value})
	return fmt.Sprintf("%.6s %v %v", query, args, err)
}

func TestTheRecordsKeyIdentifiesTheRow(t *testing.T) {
	id, start, value := []string{"id"}, []string{"id", "window_start"}, []byte(`{"ID":"v","Cents":1}`)
	text, windows := serde.String(), window.JSONKeySerde[string]()
	for _, c := range [][2]string{
		{written(text, "k", value, UpsertConfig{Key: id}), "INSERT [k 1]"},
		{written(text, "k", nil, UpsertConfig{Key: id}), "DELETE [k]"},
		{written(text, "k", value, UpsertConfig{Key: id, KeyFromValue: true}), "INSERT [v 1]"},
		{written(text, "k", value, UpsertConfig{Key: []string{"id", "cents"}}), "set KeyFromValue"},
		{written(windows, hour, nil, UpsertConfig{Key: id}), "add window_start"},
		{written(windows, hour, nil, UpsertConfig{Key: start}), "two sessions could share a row"},
		{written(windows, hour, nil, UpsertConfig{Key: start, NoSessions: true}), "DELETE [k 1970"},
		{written(window.SessionKeySerde(text), hour, nil, UpsertConfig{Key: start, NoSessions: true}), "add window_end"},
		{rowOf(full, &opaque{`{"n":1}`}, new(2), "id"), `id={"n":1} value=2`},
	} {
		if !strings.Contains(c[0], c[1]) {
			t.Errorf("got %s, want %s", c[0], c[1])
		}
	}
}

type opaque struct{ json string }

func (o opaque) MarshalJSON() ([]byte, error) { return []byte(o.json), nil }

type date struct{ time.Time }

func (d date) MarshalText() ([]byte, error) { return []byte(d.Format(time.DateOnly)), nil }

func TestUpsertKeepsValues(t *testing.T) {
	midnight := time.Date(2026, 3, 1, 0, 0, 0, 0, time.FixedZone("", 7200))
	for _, c := range [][2]any{
		{new(float32(19.99)), 19.99},
		{new(float32(math.MaxFloat32)), math.MaxFloat32},
		{&sql.Null[float32]{V: 19.99, Valid: true}, 19.99},
		{new(sql.Null[float32]), nil},
		{&struct{ time.Time }{midnight}, embeddedTime(midnight)},
		{&date{midnight}, "2026-03-01"},
		{&opaque{`"a"`}, jsonString(`"a"`)},
		{new(`"a"`), `"a"`},
	} {
		got, err := exact(reflect.ValueOf(c[0]).Elem())
		if err != nil || got != c[1] {
			t.Errorf("%T becomes %#v, %v; want %#v", c[0], got, err, c[1])
		}
	}
}

func TestUpsertFindsTheRowsThatAReleaseWrote(t *testing.T) {
	sink, err := Upsert(new(sql.DB), topology.JSONTopic[struct{ Size, Price float32 }]("t"), "t", "size")
	if err != nil {
		t.Fatal(err)
	}
	_, args, err := sink.statement(sqlite, &kgo.Record{Value: []byte(`{"Size":19.99,"Price":19.99}`)})
	if fmt.Sprint(args) != "[19.989999771118164 19.99]" {
		t.Errorf("the arguments are %v, %v", args, err)
	}
}

func TestOnlyAnotherKeyInTheSameRowIsAMerge(t *testing.T) {
	var recent recentRows
	for i := range 2000 {
		_, isMerge := recent.add([]any{i / 2}, &kgo.Record{Key: fmt.Append(nil, i/2), Offset: int64(i)})
		if isMerge {
			t.Fatalf("record %d counts as a merge", i)
		}
	}
	earlier, isMerge := recent.add([]any{999}, full)
	if !isMerge || earlier != 1999 {
		t.Errorf("got %d, %v; want a merge with offset 1999", earlier, isMerge)
	}
}

func TestOnlyAnotherTableThatOutlastsADeployIsCritical(t *testing.T) {
	sign := func(statement string) signature { return (&Sink{queries: []string{statement}}).sign() }
	audit := sign("INSERT INTO audit VALUES (?)")
	for name, c := range map[string]struct {
		other            signature
		runs, until      time.Duration
		statement, table bool
	}{
		"the same":      {sign("INSERT INTO history\n VALUES (?)"), time.Hour, time.Hour, false, false},
		"0.4.0":         {signature{}, time.Hour, time.Hour, false, false},
		"a canary":      {sign(`insert or ignore into shop."history"(a) VALUES (?)`), time.Hour, time.Hour, true, false},
		"a procedure":   {sign("CALL add(?)"), time.Hour, time.Hour, true, false},
		"a deploy":      {audit, time.Minute, time.Minute, true, false},
		"another table": {audit, time.Hour, time.Hour, true, true},
		"an old note":   {audit, 0, 2 * checkEvery, false, false},
		"stopped":       {audit, time.Hour, time.Hour + time.Minute, false, false},
	} {
		others := otherWriters{own: sign("INSERT INTO history VALUES (?)"), notedAt: make(map[int32]int64)}
		start := time.Unix(1e9, 0)
		for d := time.Duration(0); d <= c.until; d += checkEvery {
			others.see(0, note{At: min(d, c.runs).Milliseconds(), Writes: c.other}, start.Add(d))
		}
		if statement, table := others.differences(start.Add(c.until)); statement != c.statement || table != c.table {
			t.Errorf("%s: the statement differs: %v, the table: %v", name, statement, table)
		}
	}
}
