package protobuf_test

//go:generate protoc -Itestdata --go_out=testdata --go_opt=paths=source_relative shop/order.proto shop/customer.proto
//go:generate mv testdata/shop/order.pb.go order_pb_test.go
//go:generate mv testdata/shop/customer.pb.go customer_pb_test.go

import (
	"encoding/hex"
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/testing/protocmp"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/protobuf"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
)

func bind[M proto.Message](
	t testing.TB, reg *registry.Registry, use serde.Use, opts ...registry.Option,
) (serde.Serde[M], error) {
	t.Helper()
	return serde.Bind(t.Context(), protobuf.For[M](reg, opts...), serde.Target{Topic: "orders", Use: use})
}

func order() *Order {
	gift := false
	return &Order{
		Id: "a1", Cents: -1999, Items: []*Order_Item{{Product: "tea", Pieces: 2}, {}},
		Customer: &Customer{Name: "Ada", ReferredBy: &Customer{Name: "Bo"}},
		Placed:   &timestamppb.Timestamp{Seconds: 1, Nanos: 5}, Points: map[string]int32{"b": 2, "a": 1, "c": -3},
		State: Order_SENT, Payment: &Order_Iban{Iban: "DE1"}, Gift: &gift,
	}
}

// The schema is the .proto file of the message. Each file that it imports is a schema of its own.
func TestSchemaIsTheFileOfTheMessage(t *testing.T) {
	reg, fake := registrytest.New()
	s, err := bind[*Order](t, reg, serde.Writes, registry.AutoRegister())
	if err != nil {
		t.Fatal(err)
	}
	registered, ok := fake.GetSchema("orders-value", 1)
	if !ok {
		t.Fatal("subject orders-value has no schema")
	}
	want := []sr.SchemaReference{{Name: "shop/customer.proto", Subject: "shop/customer.proto", Version: 1}}
	if !cmp.Equal(registered.References, want) || registered.Type != sr.TypeProtobuf {
		t.Errorf("registered as %v with references %+v, want %+v", registered.Type, registered.References, want)
	}
	for _, part := range []string{
		"package shop;", `import "shop/customer.proto";`, "map<string, int32> points = 6;",
		"optional bool gift = 10;", "oneof payment {",
	} {
		if !strings.Contains(registered.Schema.Schema, part) {
			t.Errorf("the schema lacks %q:\n%s", part, registered.Schema.Schema)
		}
	}
	b, err := s.Encode([]byte("x"), order())
	if err != nil {
		t.Fatal(err)
	}
	back, err := s.Decode(b[1:])
	if diff := cmp.Diff(order(), back, protocmp.Transform()); err != nil || diff != "" {
		t.Errorf("read back: %v\n%s", err, diff)
	}
}

// Rows are found by the bytes of their keys. So a new version of the Protobuf library must write
// the same bytes.
func TestBytesStay(t *testing.T) {
	reg, _ := registrytest.New()
	s, err := bind[*Order](t, reg, serde.Writes, registry.AutoRegister())
	if err != nil {
		t.Fatal(err)
	}
	const want = "0000000002" + "00" + // schema id and message index
		"0a026131" + "10b1f0ffffffffffffff01" + "1a070a037465611002" + "1a00" + "220b0a0341646112040a02426f" +
		"2a0408011005" + "32050a01611001" + "32050a01621002" + "320e0a016310fdffffffffffffffff01" + "3801" + "5000" +
		"4a03444531"
	for range 20 { // the random order of maps must not change the bytes
		if b, err := s.Encode(nil, order()); err != nil || hex.EncodeToString(b) != want {
			t.Fatalf("%x, %v", b, err)
		}
	}
}

// The message indexes follow the schema id.
func TestPlaceOfTheMessage(t *testing.T) {
	reg, _ := registrytest.New()
	for _, c := range []struct {
		name  string
		write func() ([]byte, error)
		place string
	}{
		{"first", func() ([]byte, error) { return encode(t, reg, &Order{}) }, "\x00"},
		{"second", func() ([]byte, error) { return encode(t, reg, &Return{}) }, "\x02\x02"},
		// The entry type of the map before Item does not count.
		{"in another", func() ([]byte, error) { return encode(t, reg, &Order_Item{}) }, "\x04\x00\x00"},
	} {
		b, err := c.write()
		if err != nil || len(b) < 5 || string(b[5:]) != c.place {
			t.Errorf("%s: %q, %v, want place %q", c.name, b, err, c.place)
		}
	}
}

func encode[M proto.Message](t *testing.T, reg *registry.Registry, m M) ([]byte, error) {
	t.Helper()
	s, err := bind[M](t, reg, serde.Writes, registry.AutoRegister())
	if err != nil {
		return nil, err
	}
	return s.Encode(nil, m)
}

func TestOtherMessagesAreRefused(t *testing.T) {
	reg, _ := registrytest.New()
	s, err := bind[*Order](t, reg, serde.Writes, registry.AutoRegister())
	if err != nil {
		t.Fatal(err)
	}
	const id = "\x00\x00\x00\x00\x02"
	for _, c := range []struct{ name, record, want string }{
		{"the long form", id + "\x02\x00" + "\x0a\x01a", ""},
		{"another message", id + "\x02\x02", "the record is a shop.Return"},
		{"one within another", id + "\x04\x00\x02", "the record is a shop.Order.Item"},
		{"none", id + "\x02\x08", "message [4]"},
		{"negative", id + "\x02\x01", "message [-1]"},
		{"no place", id, "no list of message indexes"},
		{"a long place", id + "\xfe\xff\xff\xff\x0f", "no list of message indexes"},
		{"no message", id + "\x00\xff", "proto"},
	} {
		v, err := s.Decode([]byte(c.record))
		isRight := err == nil && v.Id == "a"
		if c.want != "" {
			isRight = err != nil && v == nil && strings.Contains(err.Error(), c.want)
		}
		if !isRight {
			t.Errorf("%s: %v, %v, want error %q", c.name, v, err, c.want)
		}
	}
}

func TestNilIsNull(t *testing.T) {
	reg, _ := registrytest.New()
	if b, err := encode(t, reg, (*Order)(nil)); b != nil || err != nil {
		t.Errorf("%q, %v", b, err)
	}
}

func TestMessageMustBeGenerated(t *testing.T) {
	reg, _ := registrytest.New()
	if _, err := bind[proto.Message](t, reg, serde.Reads); err == nil || !strings.Contains(err.Error(), "generated") {
		t.Errorf("proto.Message: %v", err)
	}
	_, err := bind[*dynamicpb.Message](t, reg, serde.Reads)
	if err == nil || !strings.Contains(err.Error(), "generated") {
		t.Errorf("dynamic message: %v", err)
	}
}

// file returns a schema with the message shop.Customer and these fields.
func file(fields string) string {
	return "syntax = \"proto3\";\npackage shop;\nmessage Customer {\n" + fields + "\n}\n"
}

func TestFieldThatDoesNotFitIsNamed(t *testing.T) {
	for _, c := range []struct {
		name, schema string
		use          serde.Use
		want         string
	}{
		{"reads another type", file("string name = 1; string referred_by = 2;"), serde.Reads,
			`field "referred_by", number 2, is written as string, and cannot be read as shop.Customer`},
		{"reads the type of a field in a field",
			file("string name = 1; Friend referred_by = 2; message Friend { int32 name = 1; }"), serde.Reads,
			`field "referred_by.name", number 1, is written as int32, and cannot be read as string`},
		{"reads one of many", file("repeated string name = 1;"), serde.Reads, "written as repeated string"},
		{"reads less and more", file("bytes name = 1; bool new = 3;"), serde.Reads, ""},
		{"reads a field of an unknown file",
			strings.Replace(file(`confluent.Text name = 1 [(confluent.field_meta).doc = "x"];`),
				"package", "import \"confluent/meta.proto\";\npackage", 1), serde.Reads, ""},
		{"reads another message", strings.Replace(file(""), "Customer", "Client", 1), serde.Reads,
			"the schema has no message shop.Customer"},
		{"reads no schema", "message {", serde.Reads, "parse the schema"},
		{"writes a field that is missing", file("string name = 1;"), serde.Writes,
			`field "referred_by", number 2, is not in the schema`},
		{"writes a field under another name", file("string title = 1; Customer referred_by = 2;"), serde.Writes,
			`field "name", number 1, is not in the schema`},
		{"writes into a schema with more", file("string name = 1; Customer referred_by = 2; bool new = 3;"),
			serde.Writes, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			reg, fake := registrytest.New()
			fake.SeedSchema("orders-value", 3, 7, sr.Schema{Schema: c.schema, Type: sr.TypeProtobuf})
			_, err := bind[*Customer](t, reg, c.use)
			if c.want == "" {
				if err != nil {
					t.Error(err)
				}
				return
			}
			m, ok := errors.AsType[*registry.MismatchError](err)
			if !ok || m.Topic != "orders" || m.Version != 3 || !strings.Contains(m.Err.Error(), c.want) {
				t.Errorf("error %v, want %q", err, c.want)
			}
		})
	}
}

// Fields that only a newer version of the application knows must stay in the row.
func TestUnknownFieldsAreKept(t *testing.T) {
	reg, fake := registrytest.New()
	fake.SeedSchema("orders-value", 1, 7, sr.Schema{
		Schema: file("string name = 1; Customer referred_by = 2; string city = 3;"), Type: sr.TypeProtobuf,
	})
	s, err := bind[*Customer](t, reg, serde.Writes)
	if err != nil {
		t.Fatal(err)
	}
	const record = "\x00\x00\x00\x00\x07\x00" + "\x0a\x01a" + "\x1a\x04Bonn"
	v, err := s.Decode([]byte(record))
	if err != nil || v.Name != "a" {
		t.Fatalf("%v, %v", v, err)
	}
	if b, err := s.Encode(nil, v); err != nil || string(b) != record {
		t.Errorf("%q, %v", b, err)
	}
}

func TestGivenSchema(t *testing.T) {
	reg, fake := registrytest.New()
	text := file("string name = 1; // as on the passport\nCustomer referred_by = 2;")
	if _, err := bind[*Customer](t, reg, serde.Writes, registry.AutoRegister(), registry.WithSchema(text)); err != nil {
		t.Fatal(err)
	}
	if s, _ := fake.GetSchema("orders-value", 1); s.Schema.Schema != text {
		t.Errorf("registered %q", s.Schema.Schema)
	}
	_, err := bind[*Customer](t, reg, serde.Writes, registry.WithSchema(file("")))
	if err == nil || !strings.Contains(err.Error(), `field "name"`) {
		t.Errorf("a schema without the fields: %v", err)
	}
}

// An application must not change a schema that another team has registered, here with a comment
// added. Its changelogs refer to the other team's schema, or to a copy of their own.
func TestFilesOfOthersStay(t *testing.T) {
	reg, fake := registrytest.New()
	text := "// Who buys.\n" + file("string name = 1;\nCustomer referred_by = 2;")
	fake.SeedSchema("shop/customer.proto", 1, 1, sr.Schema{Schema: text, Type: sr.TypeProtobuf})
	for _, at := range []serde.Target{
		{Topic: "app-rows-changelog", Use: serde.Owns},
		{Topic: "other", Use: serde.Owns},
		{Topic: "app-rows-changelog", Use: serde.Owns},
	} {
		s, err := serde.Bind(t.Context(), protobuf.For[*Order](reg), at)
		if err != nil {
			t.Fatal(err)
		}
		if b, err := s.Encode(nil, order()); err != nil || len(b) == 0 {
			t.Errorf("%v, %v", b, err)
		}
	}
	if _, changed := fake.GetSchema("shop/customer.proto", 2); changed {
		t.Error("an application has changed the file of another team")
	}
}
