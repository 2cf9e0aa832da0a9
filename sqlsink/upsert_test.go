package sqlsink

import (
	"database/sql"
	"encoding/json/jsontext"
	"fmt"
	"math/big"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// rowOf returns the columns that a record fills, or the error.
func rowOf(r *kgo.Record, key, value any, keys ...string) string {
	u, err := newUpsert(reflect.TypeOf(key), reflect.TypeOf(value), UpsertConfig{Table: "t", Key: keys, KeyFromValue: true})
	if err != nil {
		return err.Error()
	}
	_, args, err := u.statement(postgres, r, key, value)
	if err != nil {
		return err.Error()
	}
	var all []string
	for i, arg := range args {
		if c, ok := arg.(convertible); ok {
			arg = c.usual
		}
		if at, ok := arg.(time.Time); ok {
			arg = at.Format("15:04Z07")
		}
		all = append(all, fmt.Sprint(u.columns[i].name, "=", arg))
	}
	return strings.Join(all, " ")
}

type sale struct {
	ID    string
	Cents *int
}

type chain struct {
	*chain
	*sale
}

var (
	full      = &kgo.Record{Key: []byte{}, Value: []byte{}}
	tombstone = &kgo.Record{Key: []byte{}}
	hour      = window.Of("k", time.Unix(0, 0), time.Unix(3600, 0))
)

func TestUpsertFindsColumnsInKeyAndValue(t *testing.T) {
	kinds := struct {
		ItemIDs  []int
		HTTPCode uint8
		PaidAt   time.Time
		P99Wait  time.Duration
		Price    *big.Rat   `db:"Net" json:"price"`
		Address  netip.Addr `json:"ip,omitzero"`
		Secret   int        `json:"-"`
		Note     sql.NullString
		Raw      jsontext.Value
		Any      any
	}{nil, 7, time.Unix(0, 0).In(time.FixedZone("", 3600)), 5, big.NewRat(5, 4), netip.IPv6Loopback(), 1,
		sql.NullString{}, jsontext.Value(`{}`), "a"}
	slot := topology.Slot[window.Key[string]]{Key: hour, Index: 2}
	for _, c := range [][2]string{
		{rowOf(full, new("k"), new(3), "word"), "word=k value=3"},
		{rowOf(full, &[16]byte{15: 1}, &struct{}{}, "id"), "id=00000000-0000-0000-0000-000000000001"},
		{rowOf(full, new("k"), &sale{"a", new(1)}, "id"), "id=a cents=1"},
		{rowOf(full, new("k"), &chain{sale: &sale{ID: "a"}}, "id", "shop"), "id=a shop=k cents=<nil>"},
		{rowOf(full, new("k"), &chain{chain: new(chain)}, "shop"), "shop=k id=<nil> cents=<nil>"},
		{rowOf(full, &struct{ ID, Day int }{1, 2}, &sale{ID: "a"}, "day", "id"), "day=2 id=1 cents=<nil>"},
		{rowOf(full, &hour, new(3), "window_end", "shop"), "window_end=01:00Z shop=k value=3"},
		{rowOf(tombstone, &slot, new(3), "shop", "window_start", "slot"), "shop=k window_start=00:00Z slot=2"},
		{rowOf(full, new("k"), new(*sale), "shop"), "shop=k"}, // a delete
		{rowOf(full, new(1), &sql.NullTime{Time: kinds.PaidAt, Valid: true}, "n"), "n=1 value=00:00Z"},
		{rowOf(full, new(window.Key[struct{}]), new(3), "window_start"), "window_start=00:00Z value=3"},
		{rowOf(full, new(1), &kinds, "n"),
			`n=1 item_ids=[] http_code=7 paid_at=00:00Z p99_wait=5 Net=1.25 ip=::1 note=<nil> raw={} any="a"`},
	} {
		if c[0] != c[1] {
			t.Errorf("got %s, want %s", c[0], c[1])
		}
	}
}

func TestUpsertRefusesWhatWouldGiveWrongRows(t *testing.T) {
	_, noDatabase := Upsert(nil, topology.JSONTopic[sale]("sales"), "sales", "id")
	_, noTable := Upsert(new(sql.DB), topology.JSONTopic[sale]("sales"), "shop.", "id")
	for _, c := range [][2]string{
		{fmt.Sprint(noDatabase), "the database is nil"},
		{fmt.Sprint(noTable), `topic sales into table "shop.": the name "" is empty`},
		{fmt.Sprint(new(tableTypes).read(t.Context(), unknown, nil, nil)), "not known to be PostgreSQL"},
		{rowOf(full, new(1), new(sale)), "no key columns"},
		{rowOf(full, new(1), new(sale), "id", "id"), `"id" occurs twice`},
		{rowOf(full, new(1), new(sale), "ID"), `"id" occurs twice`},
		{rowOf(full, new(1), &struct{ n int }{1}, "id"), "no exported fields"},
		{rowOf(full, &hour, new(1), "shop", "hour"), `"hour"; choose from ["window_start" "window_end" "value"]`},
		{rowOf(full, &hour, new(1), "shop"), "add window_start"},
		{rowOf(full, &hour, new(1), "window_start"), "add a name for the record's key"},
		{rowOf(full, &struct{ ID, day int }{1, 2}, new(1), "id"), "field day of the key"},
		{rowOf(full, &struct{ Hour window.Key[string] }{}, new(1), "hour"), "field Hour of the key"},
		{rowOf(full, &struct{ Pair [2]any }{}, new(1), "pair"), "field Pair of the key"},
		{rowOf(full, new(window.Key[chain]), new(1), "id", "cents", "window_end"), "field chain of the key"},
		{rowOf(full, new(1), new(sale), "cents"), `"cents" is null`},
		{rowOf(full, new(1), big.NewRat(1, 3), "id"), "1/3 is no decimal"},
		{rowOf(new(kgo.Record), new(""), new(sale), "shop"), `"shop" is null`},
		{rowOf(tombstone, new(""), new(sale), "id"), `"id" comes from the value`},
	} {
		if !strings.Contains(c[0], c[1]) {
			t.Errorf("got %s, want %s", c[0], c[1])
		}
	}
}

// Only "make sink" runs the statements on MariaDB and SQLite.
func TestUpsertQuotesNames(t *testing.T) {
	u, err := newUpsert(reflect.TypeFor[int](), reflect.TypeFor[int](), UpsertConfig{Table: "a.b`\"", Key: []string{"k"}})
	if err != nil {
		t.Fatal(err)
	}
	for d, want := range map[dialect]string{
		postgres: `"a"."b'""" AS t ("k", "value") VALUES ($1, $2) ON CONFLICT ("k") DO UPDATE SET "value" = excluded."value"`,
		mysql:    `'a'.'b''"' ('k', 'value') VALUES (?, ?) ON DUPLICATE KEY UPDATE 'value' = VALUES('value')`,
		sqlite:   `'a'.'b''"' AS t ('k', 'value') VALUES (?, ?) ON CONFLICT ('k') DO UPDATE SET 'value' = excluded.'value'`,
	} {
		if want = "INSERT INTO " + strings.ReplaceAll(want, "'", "`"); u.inserts[d] != want {
			t.Errorf("got %s, want %s", u.inserts[d], want)
		}
	}
}

func TestStoredNameOfAnUpsertStays(t *testing.T) {
	if got := nameFor("shop.totals") + " " + nameFor("it's"); got != "shop.totals it_s-24ceef1c" {
		t.Errorf("the names are %s", got)
	}
}
