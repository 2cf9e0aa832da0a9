package debezium_test

import (
	"fmt"
	"math"
	"math/big"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/debezium"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// integration/cdc has the settings of these connectors.
var (
	eventConnectors = []string{"schemas_events", "plain_events", "avro_events", "schemas_precise", "schemas_types",
		"avro_types", "avro_jsonkeys", "avro_textkeys", "avro_avrokeys"}
	flatConnectors = []string{"schemas_flat", "plain_flat", "avro_flat"}
	opsConnectors  = []string{"schemas_ops", "avro_ops"}
)

func mariaTopic[K comparable, Row any](connector, table string) (topology.Topic[K, debezium.Change[Row]], []*kgo.Record) {
	topics, reg := recordedMariaDB()
	return topicIn[K, Row](topics, reg, connector+".shop."+table)
}

func eachOf(t *testing.T, test func(t *testing.T, connector string), lists ...[]string) {
	for _, list := range lists {
		for _, connector := range list {
			t.Run(connector, func(t *testing.T) { test(t, connector) })
		}
	}
}

func TestEveryTypeOfMariaDBHasItsValue(t *testing.T) {
	type row struct {
		Yes         bool
		Tiny        uint8
		Medium      uint32
		Large       *big.Rat `debezium:"unsigned"`
		Negative    int64
		Words, Mood string
		Code        [4]byte
		Document    struct{ Size int }
		Price       string        `debezium:"scale=2"`
		Day         time.Time     `debezium:"days"`
		Clock       time.Duration `debezium:"micros"`
		Stamp       time.Time     `debezium:"micros"`
		StampZone   time.Time
		Built       int
	}
	at := time.UnixMicro(1700000000123456)
	want := &row{true, 255, math.MaxUint32, new(big.Rat).SetUint64(math.MaxUint64), -1, `Grüße "x"`, "busy", [4]byte{0, 255},
		struct{ Size int }{3}, "123.45", at.Truncate(24 * time.Hour), must(time.ParseDuration("-100h13m20.123456s")), at, at, 2023}
	eachOf(t, func(t *testing.T, connector string) {
		kinds, records := mariaTopic[uuid.UUID, row](connector, "kinds")
		for i, id := range []string{"00112233-4455-6677-8899-aabbccddeeff", "00112233-4455-6677-8899-aabbccdd0000"} {
			key, c, err := kinds.Decode(records[i])
			if diff := cmp.Diff(want, c.After, equal); err != nil || key.String() != id || diff != "" {
				t.Errorf("offset %d: key %v, error %v\n%s", i, key, err, diff)
			}
		}
	}, eventConnectors, flatConnectors, opsConnectors)
}

type item struct {
	Item  string
	Price string `debezium:"scale=2"`
}

type itemKey struct {
	ID uint64 `debezium:"unsigned"`
}

func TestRowsFollowMariaDB(t *testing.T) {
	copies := topology.NewTopic("out", serde.JSON[itemKey](), serde.JSON[*item]())
	eachOf(t, func(t *testing.T, connector string) {
		items, records := mariaTopic[itemKey, item](connector, "items")
		b := topology.NewUnordered()
		debezium.Rows(b, items).ToTable("items", store.FiniteKeys(10)).To(copies)
		d := topologytest.New(t, must(b.Build()), topologytest.Partitions(3))
		for _, r := range records {
			if r.Key != nil { // not the truncate
				d.Input(items).SendBytes(r.Key, r.Value)
			}
		}
		want := map[itemKey]*item{{3}: {"tea", "1.25"}, {4}: {"zzz", "0.00"}, {math.MaxUint64}: {"oil", "4.00"}}
		if diff := cmp.Diff(want, d.Output(copies).Map()); diff != "" {
			t.Error(diff)
		}
	}, eventConnectors, flatConnectors, opsConnectors)
}

// failure keeps the error that ends a driver.
type failure struct {
	testing.TB
	text string
}

func (f *failure) Fatalf(format string, args ...any) { f.text += fmt.Sprintf(format, args...) }

func TestChangesNeedFlatRowsThatSayWhatHappened(t *testing.T) {
	eachOf(t, func(t *testing.T, connector string) {
		items, records := mariaTopic[itemKey, item](connector, "items")
		b := topology.NewUnordered()
		var changes []string
		debezium.Changes(b, items).Peek(func(_ itemKey, c debezium.Change[item]) {
			changes = append(changes, fmt.Sprint(c.Op, c.Before, c.After, c.Time.Year() > 2024))
		})
		failure := &failure{TB: t}
		d := topologytest.New(failure, must(b.Build()))
		for _, r := range records[1:5] {
			d.Input(items).SendBytes(r.Key, r.Value)
		}
		if strings.HasSuffix(connector, "_flat") {
			if len(changes) > 0 || !strings.Contains(failure.text, "add.fields=op") || strings.Contains(failure.text, "panic") {
				t.Errorf("changes %v, error %s", changes, failure.text)
			}
		} else if diff := cmp.Diff([]string{"r<nil> &{rye 2.50} true", "c<nil> &{oil 3.75} true", "u<nil> &{oil 4.00} true",
			"d&{tea 1.25} <nil> true"}, changes); diff+failure.text != "" {
			t.Error(diff, failure.text)
		}
	}, flatConnectors, opsConnectors)
}

func TestTheSourcesPolicyTakesFlatRowsThatChangesRefuses(t *testing.T) {
	items, records := mariaTopic[itemKey, item]("plain_flat", "items")
	b, dead := topology.NewUnordered(), topology.OnError(topology.DeadLetter("dead"))
	changes, rows := 0, 0
	debezium.Changes(b, items, dead).Peek(func(itemKey, debezium.Change[item]) { changes++ })
	debezium.Rows(b, items, dead).Peek(func(itemKey, *item) { rows++ })
	d := topologytest.New(t, must(b.Build()))
	d.Input(items).SendBytes(records[0].Key, records[0].Value)
	letters := d.DeadLetters("dead")
	if len(letters) != 1 || changes != 0 || rows != 0 {
		t.Fatalf("%d dead letters, %d changes and %d rows, want 1, 0 and 0", len(letters), changes, rows)
	}
	if message, _ := letters[0].Headers.Get("__streams.errors.message"); !strings.Contains(string(message), "add.fields=op") {
		t.Errorf("the row failed with %s", message)
	}
}

func TestTheTypeOfAColumnSaysWhetherItIsUnsigned(t *testing.T) {
	eachOf(t, func(t *testing.T, connector string) {
		large, records := mariaTopic[[16]byte, struct{ Large *big.Rat }](connector, "kinds")
		if _, c, err := large.Decode(records[1]); err != nil || c.After.Large.RatString() != "18446744073709551615" {
			t.Error(c.After, err)
		}
		negative, _ := mariaTopic[[16]byte, struct{ Negative uint64 }](connector, "kinds")
		_, _, err := negative.Decode(records[1])
		wantError(t, err, "uint64 cannot hold -1: use a signed type")
	}, []string{"schemas_types", "avro_types"})
}

func TestAKeyOfTextMayBeginLikeThatOfATest(t *testing.T) {
	if key, _, err := debezium.JSON[string, item]("items").Decode(&kgo.Record{Key: []byte("kolk:7")}); key != "kolk:7" {
		t.Error(key, err)
	}
}

// Apicurio's converter writes the number 25 as the byte of "2".
func TestBareAvroIsNotTakenForAKeyOfText(t *testing.T) {
	items, records := mariaTopic[uint64, item]("avro_events", "items")
	r := &kgo.Record{Key: []byte("2"), Value: records[0].Value,
		Headers: []kgo.RecordHeader{{Key: "apicurio.key.globalId", Value: make([]byte, 8)}}}
	_, _, err := items.Decode(r)
	wantError(t, err, "headers.enabled=false")
	r.Key = []byte(" ann")
	_, _, err = debezium.JSON[string, item]("items").Decode(r)
	wantError(t, err, "debezium.Avro")
}
