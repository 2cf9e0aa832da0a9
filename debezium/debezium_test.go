package debezium_test

import (
	"encoding/binary"
	"encoding/json/jsontext"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/debezium"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

type lineKey struct {
	OrderID int
	Day     time.Time `debezium:"days"`
}

type line struct {
	Item  string
	Price *big.Rat `debezium:"scale=2"`
	Gift  *bool    // added later
}

func (l *line) String() string {
	return fmt.Sprint(l.Item, "=", l.Price.FloatString(2), "/", l.Gift != nil)
}

func (k lineKey) String() string { return fmt.Sprint(k.OrderID, "@", k.Day.Day()) }

var out = topology.NewTopic("out", serde.JSON[lineKey](), serde.JSON[*line]())

func TestTableAndChangesFollowTheDatabase(t *testing.T) {
	eachConnector(t, func(c *connector) {
		lines, records := topicOf[lineKey, line](c.format+"_"+c.mode, "lines")
		lines = lines.TimedBy(func(_ lineKey, c debezium.Change[line]) time.Time { return c.Time })
		b, dead := topology.NewUnordered(), topology.OnError(topology.DeadLetter("dead"))
		var changes []string
		debezium.Changes(b, lines, dead, topology.Named("in")).Peek(func(k lineKey, c debezium.Change[line]) {
			changes = append(changes, fmt.Sprintf("%s %v %v %v", c.Op, k, c.Before, c.After))
		})
		rows := debezium.Rows(b, lines, dead, topology.Named("in")).ToTable("lines", store.FiniteKeys(10)).Store()
		_, first, err := lines.Decode(records[0])
		if err != nil || first.Time.Year() < 2025 {
			c.Fatal(first, err)
		}
		d := topologytest.New(c, must(b.Build()), topologytest.Partitions(3), topologytest.StartAt(first.Time.Add(time.Hour)))
		expect := func(want string) {
			c.Helper()
			var got []string
			for _, k := range [][2]int{{1, 14}, {1, 15}, {2, 14}, {3, 14}} {
				key := lineKey{k[0], time.Date(2023, 11, k[1], 0, 0, 0, 0, time.UTC)}
				if row, ok, err := d.Store(rows).Get(c.Context(), key); must(ok, err) {
					got = append(got, fmt.Sprint(key, row))
				}
			}
			if fmt.Sprint(got) != want {
				c.Errorf("rows %v, want %s", got, want)
			}
		}
		for i, r := range records {
			if d.Input(lines).SendBytes(r.Key, r.Value); i == 4 { // a delete, without its tombstone
				expect("[1@15 rye=2.50/false 2@14 oil=4.00/false]")
			}
		}
		d.Restart()
		expect("[2@14 oil=5.00/true 3@14 tea=1.25/false]")
		if diff := cmp.Diff([]string{
			"r 1@14 <nil> tea=1.25/false", "r 1@15 <nil> rye=2.50/false", "c 2@14 <nil> oil=3.75/false", "u 2@14 <nil> oil=4.00/false",
			"d 1@14 =0.00/false <nil>", "c 3@14 <nil> tea=1.25/false", "d 1@15 =0.00/false <nil>",
			"u 2@14 oil=4.00/false oil=5.00/true", "t 0@1 <nil> <nil>",
		}, changes); diff != "" {
			c.Error(diff)
		}
		letters := d.DeadLetters("dead")
		if len(letters) != 1 || len(d.Drops()) > 1 {
			c.Fatalf("%d dead letters and %d drops, want only the truncate", len(letters), len(d.Drops()))
		}
		if message, _ := letters[0].Headers.Get("__streams.errors.message"); !strings.Contains(string(message), "write a tombstone") {
			c.Errorf("the truncate failed with %s", message)
		}
		d.Input(lines).SendBytes(records[2].Key, nil)
		d.Input(lines).SendBytes(records[6].Key, nil)
		expect("[]")
	})
}

func TestTablesWithOtherKeyBytesAreJoined(t *testing.T) {
	b, names := topology.NewUnordered(), []string{"avro_adaptive", "avro_isostring", "schemas_connect", "plain_structured"}
	var joined topology.Table[lineKey, *line]
	for i, name := range names {
		lines, _ := topicOf[lineKey, line](name, "lines")
		table := debezium.Rows(b, lines).ToTable(name, store.FiniteKeys(10))
		if i > 0 {
			table = table.Join(joined, func(a, b *line) *line { return &line{Item: a.Item, Price: new(big.Rat).Add(a.Price, b.Price)} })
		}
		joined = table
	}
	joined.To(out)
	d := topologytest.New(t, must(b.Build()), topologytest.Partitions(7), topologytest.Topic("avro_adaptive.public.lines", 2))
	for _, name := range names {
		lines, records := topicOf[lineKey, line](name, "lines")
		for _, r := range records[:10] {
			d.Input(lines).SendBytes(r.Key, r.Value)
		}
	}
	if got := fmt.Sprint(d.Output(out).Map()); got != "map[2@14:oil=20.00/false 3@14:tea=5.00/false]" {
		t.Error(got)
	}
}

func TestBuildNamesTheCallersLine(t *testing.T) {
	b := topology.NewUnordered()
	debezium.Rows(b, debezium.JSON[lineKey, line]("no spaces")).To(out)
	_, err := b.Build()
	wantError(t, err, "debezium_test.go:")
}

func TestAnotherFormatIsNamed(t *testing.T) {
	avro, avroRecords := topicOf[lineKey, line]("avro_adaptive", "lines")
	plain, plainRecords := topicOf[lineKey, line]("plain_adaptive", "lines")
	if key, c, err := avro.Decode(plainRecords[0]); err != nil || fmt.Sprint(key, c.After) != "1@14 tea=1.25/false" {
		t.Errorf("debezium.Avro reads JSON as %v, %v, %v", key, c.After, err)
	}
	_, _, err := plain.Decode(avroRecords[0])
	wantError(t, err, "debezium.Avro")
	_, _, err = debezium.Avro[lineKey, line]("lines", nil).Decode(avroRecords[0])
	wantError(t, err, "the registry is nil")
}

func TestTopicIsNoSink(t *testing.T) {
	b := topology.NewUnordered()
	debezium.Changes(b, debezium.JSON[lineKey, line]("a")).To(debezium.JSON[lineKey, line]("b"))
	defer func() { wantError(t, fmt.Errorf("%v", recover()), "cannot be written") }()
	topologytest.Must(b.Build())
}

type kinds struct {
	Large    *uint64
	Wide     *float32
	Words    *string
	Blob     []byte
	Document jsontext.Value
	Labels   map[string]string
	Place    *struct{ X float64 }
	Free     *big.Rat
	Prices   []string       `debezium:"scale=2"`
	Day      *time.Time     `debezium:"days"`
	Stamps   []time.Time    `debezium:"micros"`
	Span     *time.Duration `debezium:"micros"`
}

// A row that was decoded must also pass a store.
func FuzzEvents(f *testing.F) {
	topics, _ := recorded()
	for _, format := range formats {
		for _, mode := range []string{"adaptive", "isostring", "structured"} {
			f.Add(topics[format+"_"+mode+".public.kinds"][0].Value)
		}
	}
	avro, _ := topicOf[int, kinds]("avro_adaptive", "kinds")
	plain, _ := topicOf[int, kinds]("plain_adaptive", "kinds")
	f.Fuzz(func(t *testing.T, value []byte) {
		topic := plain
		if len(value) > 5 && schemas[int(binary.BigEndian.Uint32(value[1:]))] != "" {
			topic = avro
		}
		_, _, _ = topic.Decode(&kgo.Record{Key: value})
		if _, c, err := topic.Decode(&kgo.Record{Value: value}); err == nil && c.After != nil {
			s := serde.JSON[*kinds]()
			stored := must(s.Encode(nil, c.After))
			if again := must(s.Encode(nil, must(s.Decode(stored)))); !slices.Equal(stored, again) {
				t.Errorf("%s became %s", stored, again)
			}
		}
	})
}

func BenchmarkDecode(b *testing.B) {
	for _, format := range formats {
		lines, records := topicOf[lineKey, line](format+"_adaptive", "lines")
		b.Run(format, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, _, err := lines.Decode(records[3]); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
