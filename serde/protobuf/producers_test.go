package protobuf_test

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/protobuf"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
)

const firstID = "\x00\x00\x00\x00\x01"

// produced returns the serde of a topic whose subject has a schema, and its notices.
func produced[M proto.Message](t *testing.T, schema string, opts ...registry.Option) (serde.Serde[M], *string) {
	t.Helper()
	reg, fake := registrytest.New()
	fake.SeedSchema("t-value", 1, 1, sr.Schema{Schema: schema, Type: sr.TypeProtobuf})
	var notices string
	ctx := usertopic.WithNotices(t.Context(), func(n notice.Notice) { notices += n.Problem + ": " + n.Remedy })
	s, err := serde.Bind(ctx, protobuf.For[M](reg, opts...), serde.Target{Topic: "t"})
	if err != nil {
		t.Fatal(err)
	}
	return s, &notices
}

func TestSchemaMayBeADescriptorInBase64(t *testing.T) {
	descriptor, err := proto.Marshal(protodesc.ToFileDescriptorProto(File_shop_customer_proto))
	if err != nil {
		t.Fatal(err)
	}
	const record = firstID + "\x00\x0a\x03Ada"
	s, _ := produced[*Customer](t, base64.StdEncoding.EncodeToString(descriptor))
	if got, err := s.Decode([]byte(record)); err != nil || got.Name != "Ada" {
		t.Errorf("read %v, %v", got, err)
	}
	if got, err := s.Encode(nil, &Customer{Name: "Ada"}); string(got) != record {
		t.Errorf("wrote %q, %v", got, err)
	}
}

func TestMessageIndexesAfterAMap(t *testing.T) {
	const note = "message Note { string text = 1; } "
	unchosen, confluent, legacy := registry.ByTopic(), registry.ConfluentEncoding(), registry.LegacyEncoding()
	for n, c := range []struct {
		nested  string
		option  registry.Option
		written int
		errors  [3]string // by index; empty if it is read
	}{
		{mapField + itemType, unchosen, 0, [3]string{"", "", "does not exist"}},
		{mapField + itemType + note, unchosen, 0, [3]string{"", "LegacyEncoding", "Note"}},
		{mapField + itemType + note, confluent, 0, [3]string{"", "Note", "does not exist"}},
		{mapField + itemType + note, legacy, 1, [3]string{"does not exist", "", "Note"}},
		{mapField + note + itemType, unchosen, 1, [3]string{"Note", "", ""}},
		{mapField + note + itemType, confluent, 1, [3]string{"Note", "", "does not exist"}},
		{mapEntry + itemType + note, unchosen, 1, [3]string{"PointsEntry", "", "Note"}},
	} {
		s, _ := produced[*Order_Item](t, orderBegins+c.nested+"}", c.option)
		record := func(i int) string { return fmt.Sprintf("%s\x04\x00%c\x0a\x01x", firstID, 2*i) }
		if b, err := s.Encode(nil, &Order_Item{Product: "x"}); err != nil || string(b) != record(c.written) {
			t.Errorf("case %d: wrote %q, %v", n, b, err)
		}
		for i, want := range c.errors {
			v, err := s.Decode([]byte(record(i)))
			if (v.GetProduct() == "x") != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("case %d, index %d: %v, %v, want error %q", n, i, v, err, want)
			}
		}
	}
}

func TestKeysAfterAMapDifferFromLegacyOnes(t *testing.T) {
	for nested, want := range map[string][]usertopic.KeyChange{
		mapField + itemType: {{Topic: "t", IsWritten: true}},
		itemType + mapField: nil,
	} {
		reg, fake := registrytest.New()
		fake.SeedSchema("t-key", 1, 1, sr.Schema{Schema: orderBegins + nested + "}", Type: sr.TypeProtobuf})
		var changes usertopic.KeyChanges
		s := must(serde.Bind(changes.Collect(t.Context()), protobuf.For[*Order_Item](reg), serde.Target{Topic: "t", Key: true}))
		if got := must(s.Encode(nil, &Order_Item{})); string(got) != firstID+"\x04\x00\x00" || !slices.Equal(changes.All(), want) {
			t.Errorf("%s: wrote %q, and the keys change by %+v", nested, got, changes.All())
		}
	}
}

func TestSchemasThatProtocRefuses(t *testing.T) {
	for _, rest := range []string{
		mapEntry + "}",
		strings.ReplaceAll(mapEntry, "PointsEntry", "ConnectDefault2Entry") + "}",
		mapField + "enum A { UNKNOWN = 0; } enum B { UNKNOWN = 1; } B state = 7; }",
		mapField + `reserved 6; string id = 1 [default = "a"]; } import "a.proto"; import "a.proto";`,
	} {
		s, _ := produced[*Order](t, orderBegins+rest)
		if v, err := s.Decode([]byte(firstID + "\x00\x32\x05\x0a\x01a\x10\x07")); err != nil || v.Points["a"] != 7 {
			t.Errorf("%s: %v, %v", rest, v, err)
		}
	}
	s, _ := produced[*Order](t, orderBegins+strings.Replace(mapEntry, "int32", "string", 1)+"}")
	if _, err := s.Decode([]byte(firstID + "\x00")); !strings.Contains(fmt.Sprint(err), `field "points.value"`) {
		t.Errorf("a map of other values: %v", err)
	}
}

func TestFieldsThatAreMissedCauseANotice(t *testing.T) {
	for fields, want := range map[string]string{
		"string NAME = 1; bool more = 3;":                    "",
		"string title = 3;":                                  "it has title = 3, and the Go type has name = 1",
		"string id = 1; string NAME = 3;":                    "shop.Customer.NAME has the number 3, and 1 in the Go type",
		"F referred_by = 2; message F { string title = 3; }": "no field of shop.Customer.F",
	} {
		s, notices := produced[*Customer](t, file(fields))
		if _, err := s.Decode([]byte(firstID + "\x00")); err != nil || !strings.Contains(*notices, want) ||
			want == "" && *notices != "" {
			t.Errorf("%s: %v, notices %q, want %q", fields, err, *notices, want)
		}
	}
}

func TestLimitsOfDepth(t *testing.T) {
	s, _ := produced[*Customer](t, file("string name = 1; Customer referred_by = 2;"))
	var v *Customer
	for range 10_001 {
		v = &Customer{ReferredBy: v}
	}
	b, _ := s.Encode(nil, v)
	if _, err := s.Decode(b); !strings.Contains(fmt.Sprint(err), "depth") {
		t.Errorf("a deep record: %v", err)
	}
	reg, fake := registrytest.New()
	deep := file(strings.Repeat("message M {", 31) + strings.Repeat("}", 31))
	fake.SeedSchema("orders-value", 1, 1, sr.Schema{Schema: deep, Type: sr.TypeProtobuf})
	_, err := bind[*Customer](t, reg, serde.Reads)
	if m, ok := errors.AsType[*registry.MismatchError](err); !ok || !strings.Contains(m.Err.Error(), "depth") ||
		!strings.HasPrefix(m.Remedy, "register a corrected") {
		t.Errorf("a deep schema: %v", err)
	}
}

func TestImportsAreInTheContextOfTheirSubject(t *testing.T) {
	reg, fake := registrytest.New()
	fake.SeedSchema("shop/customer.proto", 1, 1, sr.Schema{Schema: file("double name = 1;"), Type: sr.TypeProtobuf})
	fake.Intercept(func(_ http.ResponseWriter, r *http.Request) bool { // the fake takes references as they are
		if body, err := io.ReadAll(cmp.Or[io.Reader](r.Body, http.NoBody)); err == nil && strings.Contains(r.URL.Path, ":.eu:") {
			r.Body = io.NopCloser(strings.NewReader(strings.ReplaceAll(string(body), `"subject":"shop/`, `"subject":":.eu:shop/`)))
		}
		return false
	})
	eu, want := reg.With(registry.Subject(":.eu:orders-value")), &Order{Customer: &Customer{Name: "x"}}
	sink, err := bind[*Order](t, eu.With(registry.AutoRegister()), serde.Writes)
	if err != nil {
		t.Fatal(err)
	}
	if _, ok := fake.GetSchema(":.eu:shop/customer.proto", 1); !ok {
		t.Error("the import is not in the context")
	}
	order, _ := fake.GetSchema(":.eu:orders-value", 1)
	order.References = []sr.SchemaReference{{Name: "shop/customer.proto", Subject: "shop/customer.proto", Version: 1}}
	fake.SeedSchema(":.eu:orders-value", 2, 9, order.Schema)
	source, err := bind[*Order](t, eu, serde.Reads)
	if err != nil {
		t.Fatal(err)
	}
	b, _ := sink.Encode(nil, want)
	b[4] = 9
	if got, err := source.Decode(b); err != nil || !proto.Equal(got, want) {
		t.Errorf("%v, %v", got, err)
	}
}
