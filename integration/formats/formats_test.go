package formats_test

//go:generate protoc -Itestdata --go_out=testdata --go_opt=paths=source_relative kinds.proto parts/part.proto
//go:generate mv testdata/kinds.pb.go kinds_pb_test.go
//go:generate mv testdata/parts/part.pb.go part_pb_test.go

import (
	"bufio"
	"embed"
	"encoding/hex"
	"encoding/json/v2"
	"fmt"
	"io"
	"math"
	"math/big"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/testing/protocmp"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/kolkstreams/kolk/integration/child"
	"github.com/kolkstreams/kolk/integration/maven"
	"github.com/kolkstreams/kolk/integration/registry"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/serde/protobuf"
	kolkregistry "github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/topology"
)

//go:embed pom.xml src
var files embed.FS

// program is the Java or Python program, which answers one request after another.
type program struct {
	t   *testing.T
	in  io.Writer
	out *bufio.Reader
}

func start(t *testing.T, url string) program {
	t.Helper()
	cache, err := maven.CacheDir()
	if err != nil {
		t.Fatal(err)
	}
	classpath, err := maven.Build(t.Context(), cache, "formats", files)
	if err != nil {
		t.Fatal(err)
	}
	return startProgram(t, exec.Command("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", classpath, "formats.Main", url))
}

func startProgram(t *testing.T, cmd *exec.Cmd) program {
	t.Helper()
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	p, err := child.Start(cmd)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := p.Kill(); err != nil {
			t.Error(err)
		}
	})
	return program{t, in, bufio.NewReader(out)}
}

// ask returns the program's answer.
func (p program) ask(request ...string) string {
	p.t.Helper()
	if _, err := fmt.Fprintln(p.in, strings.Join(request, "\t")); err != nil {
		p.t.Fatal(err)
	}
	line, err := p.out.ReadString('\n')
	if err != nil {
		p.t.Fatal(err)
	}
	answer, ok := strings.CutPrefix(strings.TrimSuffix(line, "\n"), "ok\t")
	if !ok {
		p.t.Fatalf("request %s: %s", request[0], line)
	}
	return answer
}

// thing has a field of every type that Avro has, and of every logical type.
type thing struct {
	Bool      bool               `avro:"aBool"`
	Int       int32              `avro:"anInt"`
	Long      int64              `avro:"aLong"`
	Float     float32            `avro:"aFloat"`
	Double    float64            `avro:"aDouble"`
	Bytes     []byte             `avro:"someBytes"`
	String    string             `avro:"aString"`
	Color     string             `avro:"color"`
	Fixed     [2]byte            `avro:"two"`
	List      []*string          `avro:"list"`
	Map       map[string][]int32 `avro:"map"`
	Union     any                `avro:"union"`
	Inner     *thing             `avro:"inner"`
	Decimal   *big.Rat           `avro:"price"`
	Short     *big.Rat           `avro:"short"`
	UUID      string             `avro:"id"`
	Date      time.Time          `avro:"date"`
	Clock     time.Duration      `avro:"timeMillis"`
	FineClock time.Duration      `avro:"timeMicros"`
	At        time.Time          `avro:"at"`
	AtMicros  time.Time          `avro:"atMicros"`
	Local     time.Time          `avro:"local"`
	Default   string             `avro:"color2"`
}

const thingSchema = `{"type":"record","name":"Thing","namespace":"com.example","fields":[` +
	`{"name":"aBool","type":"boolean"},{"name":"anInt","type":"int"},{"name":"aLong","type":"long"},{"name":"aFloat","type":"float"},{"name":"aDouble","type":"double"},` +
	`{"name":"someBytes","type":"bytes"},{"name":"aString","type":"string"},{"name":"color","type":{"type":"enum","name":"Color","symbols":["RED","BLUE"]}},` +
	`{"name":"two","type":{"type":"fixed","name":"Two","size":2}},{"name":"list","type":{"type":"array","items":["null","string"]}},` +
	`{"name":"map","type":{"type":"map","values":{"type":"array","items":"int"}}},` +
	`{"name":"union","type":["null","long","string",{"type":"record","name":"Point","fields":[{"name":"x","type":["int","string"]}]}]},` +
	`{"name":"inner","type":["null","Thing"],"default":null},` +
	`{"name":"price","type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}},` +
	`{"name":"short","type":{"type":"fixed","name":"Short","size":3,"logicalType":"decimal","precision":6,"scale":1}},` +
	`{"name":"id","type":{"type":"string","logicalType":"uuid"}},{"name":"date","type":{"type":"int","logicalType":"date"}},` +
	`{"name":"timeMillis","type":{"type":"int","logicalType":"time-millis"}},{"name":"timeMicros","type":{"type":"long","logicalType":"time-micros"}},` +
	`{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}},{"name":"atMicros","type":{"type":"long","logicalType":"timestamp-micros"}},` +
	`{"name":"local","type":{"type":"long","logicalType":"local-timestamp-millis"}},{"name":"color2","type":"Color","default":"RED"}]}`

// example is a value, and how Java prints and reads it.
type example struct {
	value thing
	json  string
}

func things() map[string]example {
	text := "é"
	inner := thing{ // Short is not zero, because goavro cannot write a zero decimal of a fixed size
		Color: "RED", Map: map[string][]int32{}, List: []*string{}, Bytes: []byte{}, Decimal: new(big.Rat),
		Short: big.NewRat(1, 10), UUID: "00000000-0000-0000-0000-000000000000",
		Date: time.Unix(0, 0).UTC(), At: time.Unix(0, 0).UTC(), AtMicros: time.Unix(0, 0).UTC(), Local: time.Unix(0, 0).UTC(),
		Default: "BLUE",
	}
	const innerJSON = `{"aBool":false,"anInt":0,"aLong":0,"aFloat":0.0,"aDouble":0.0,"someBytes":"","aString":"","color":"RED","two":"\u0000\u0000","list":[],"map":{},"union":null,` +
		`"inner":null,"price":"\u0000","short":"\u0000\u0000\u0001","id":"00000000-0000-0000-0000-000000000000","date":0,"timeMillis":0,"timeMicros":0,"at":0,"atMicros":0,"local":0,"color2":"BLUE"}`
	outer := thing{
		Bool: true, Int: math.MinInt32, Long: math.MaxInt64, Float: 1.5, Double: -0.25, Bytes: []byte{0, 255},
		String: "aé€", Color: "BLUE", Fixed: [2]byte{1, 2},
		List: []*string{nil, &text}, Map: map[string][]int32{"k": {1, -2}}, Union: map[string]any{"x": "in"}, Inner: &inner,
		Decimal: big.NewRat(-12345, 100), Short: big.NewRat(5, 2), UUID: "01234567-89ab-cdef-0123-456789abcdef",
		Date: time.Date(2026, 12, 17, 0, 0, 0, 0, time.UTC), Clock: 5 * time.Millisecond, FineClock: 7 * time.Microsecond,
		At: time.UnixMilli(1_700_000_000_123).UTC(), AtMicros: time.UnixMicro(-5).UTC(), Local: time.UnixMilli(1).UTC(),
		Default: "RED",
	}
	const outerJSON = `{"aBool":true,"anInt":-2147483648,"aLong":9223372036854775807,"aFloat":1.5,"aDouble":-0.25,"someBytes":"\u0000ÿ","aString":"aé€","color":"BLUE",` +
		`"two":"\u0001\u0002","list":[null,{"string":"é"}],"map":{"k":[1,-2]},"union":{"com.example.Point":{"x":{"string":"in"}}},"inner":{"com.example.Thing":` + innerJSON + `},` +
		`"price":"Ï\u00c7","short":"\u0000\u0000\u0019","id":"01234567-89ab-cdef-0123-456789abcdef","date":20804,"timeMillis":5,"timeMicros":7,"at":1700000000123,"atMicros":-5,` +
		`"local":1,"color2":"RED"}`
	return map[string]example{"zero values": {inner, innerJSON}, "values": {outer, outerJSON}}
}

var rats = cmp.Comparer(func(a, b *big.Rat) bool { return a == b || a != nil && b != nil && a.Cmp(b) == 0 })

func TestRecordsAreThoseOfJavaAndPython(t *testing.T) {
	r := registry.Start(t)
	reg, err := kolkregistry.New(r.URL, registry.LongTimeout())
	if err != nil {
		t.Fatal(err)
	}
	client, err := sr.NewClient(sr.URLs(r.URL), registry.LongTimeout())
	if err != nil {
		t.Fatal(err)
	}
	java := start(t, strings.Replace(r.URL, "/apis/ccompat/v7", "/apis/registry/v3", 1))
	for name, c := range things() {
		t.Run("Avro, "+name, func(t *testing.T) { avroAsInJava(t, reg, client, java, strings.ReplaceAll(name, " ", "-"), c) })
	}
	t.Run("Protobuf", func(t *testing.T) { protobufAsInJava(t, reg, client, java) })
	t.Run("several types, with Python", func(t *testing.T) { severalTypesAsInPython(t, reg, startPython(t, r.URL)) })
}

func avroAsInJava(t *testing.T, reg *kolkregistry.Registry, client *sr.Client, java program, name string, c example) {
	java.t = t
	// For one topic the schema is registered as a Java program does, for the other one by kolk.
	first := topology.NewTopic(name+"-java", serde.String(), avro.For[thing](reg, kolkregistry.WithSchema(thingSchema)))
	if _, err := client.CreateSchema(t.Context(), first.Name()+
		"-value", sr.Schema{Schema: java.ask("avro-schema", thingSchema)}); err != nil {
		t.Fatal(err)
	}
	second := topology.NewTopic(name+"-kolk", serde.String(), avro.For[thing](reg, kolkregistry.WithSchema(thingSchema),
		kolkregistry.AutoRegister()))
	for _, topic := range []topology.Topic[string, thing]{first, second} {
		ours, err := topic.Record("k", c.value)
		if err != nil {
			t.Fatal(err)
		}
		theirs, err := hex.DecodeString(java.ask("avro-write", topic.Name(), thingSchema, c.json))
		if err != nil {
			t.Fatal(err)
		}
		if string(ours.Value) != string(theirs) {
			t.Errorf("%s: kolk writes\n%x, Java\n%x", topic.Name(), ours.Value, theirs)
		}
		_, got, err := topic.Decode(&kgo.Record{Topic: topic.Name(), Key: []byte("k"), Value: theirs})
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(c.value, got, rats); diff != "" {
			t.Errorf("%s: Java's record read by kolk:\n%s", topic.Name(), diff)
		}
		untyped := topology.NewTopic(topic.Name(), serde.String(), avro.Generic(reg))
		_, fields, err := untyped.Decode(ours)
		if err != nil {
			t.Fatal(err)
		}
		if again, err := untyped.Record("k", fields); err != nil || string(again.Value) != string(theirs) {
			t.Errorf("%s: %v, %v as a map, Java writes\n%x", topic.Name(), fields, err, theirs)
		}
		var want, read any
		if err := json.Unmarshal([]byte(c.json), &want); err != nil {
			t.Fatal(err)
		}
		if err := json.Unmarshal([]byte(java.ask("avro-read", topic.Name(), hex.EncodeToString(ours.Value))),
			&read); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, read); diff != "" {
			t.Errorf("%s: kolk's record read by Java:\n%s", topic.Name(), diff)
		}
		if versions, err := client.SubjectVersions(t.Context(), topic.Name()+"-value"); err != nil || len(versions) != 1 {
			t.Errorf("%s: versions %v, %v, want one for both", topic.Name(), versions, err)
		}
	}
}

func protobufAsInJava(t *testing.T, reg *kolkregistry.Registry, client *sr.Client, java program) {
	java.t = t
	topic := topology.NewTopic("kinds", serde.String(), protobuf.For[*Kinds](reg, kolkregistry.AutoRegister()))
	maybe := int32(0)
	value := &Kinds{
		ABool: true, AnInt32: -1, AnInt64: math.MinInt64, AUint32: math.MaxUint32, AUint64: math.MaxUint64,
		ASint32: math.MinInt32, ASint64: -3, AFixed32: 4, AFixed64: 5,
		AnSfixed32: -6, AnSfixed64: -7, AFloat: 1.5, ADouble: -0.25, AString: "aé€", SomeBytes: []byte{0, 255},
		Color: Kinds_RED, Inner: &Kinds{AString: "in"},
		Packed: []int32{1, -1, 300}, Texts: []string{"", "b"}, ByName: map[string]*Kinds{"x": {AnInt32: 1}, "y": {}},
		At: &timestamppb.Timestamp{Seconds: 1, Nanos: 2}, Maybe: &maybe,
		Choice: &Kinds_Nested_{Nested: &Kinds_Nested{Name: "n"}}, Part: &Part{Number: 9},
	}
	set := descriptors(t)
	for _, v := range []*Kinds{value, {}} {
		ours, err := topic.Record("k", v)
		if err != nil {
			t.Fatal(err)
		}
		latest, err := client.SchemaByVersion(t.Context(), "kinds-value", -1)
		if err != nil || latest.Version != 1 || latest.Type != sr.TypeProtobuf || len(latest.References) != 1 ||
			latest.References[0].Subject != "parts/part.proto" {
			t.Fatalf("the registry has %+v, %v", latest, err)
		}
		text, err := prototext.MarshalOptions{}.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		theirs, err := hex.DecodeString(java.ask("protobuf-write", hex.EncodeToString(set),
			"kinds.Kinds", fmt.Sprint(latest.ID), string(text)))
		if err != nil {
			t.Fatal(err)
		}
		_, got, err := topic.Decode(&kgo.Record{Topic: "kinds", Key: []byte("k"), Value: theirs})
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(v, got, protocmp.Transform()); diff != "" {
			t.Errorf("Java's record read by kolk:\n%s", diff)
		}
		back := new(Kinds)
		if err := prototext.Unmarshal([]byte(java.ask("protobuf-read", hex.EncodeToString(set),
			"kinds.Kinds", hex.EncodeToString(ours.Value))), back); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(v, back, protocmp.Transform()); diff != "" {
			t.Errorf("kolk's record read by Java:\n%s", diff)
		}
		if len(ours.Value) != len(theirs) || string(ours.Value[:7]) != string(theirs[:7]) {
			t.Errorf("kolk writes\n%x, Java\n%x", ours.Value, theirs)
		}
	}
}

// descriptors returns the .proto files as a FileDescriptorSet.
func descriptors(t *testing.T) []byte {
	set, err := proto.Marshal(&descriptorpb.FileDescriptorSet{File: []*descriptorpb.FileDescriptorProto{
		protodesc.ToFileDescriptorProto(timestamppb.File_google_protobuf_timestamp_proto),
		protodesc.ToFileDescriptorProto(File_parts_part_proto), protodesc.ToFileDescriptorProto(File_kinds_proto),
	}})
	if err != nil {
		t.Fatal(err)
	}
	return set
}
