package protobuf_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/testing/protocmp"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/protobuf"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
)

type (
	event struct {
		Order    *Order
		Item     *Order_Item
		Return   *Return
		Customer *Customer
	}
	ofOneFile struct {
		Return *Return
		Order  *Order
	}
)

func events() []event {
	return []event{{Order: order()}, {Item: &Order_Item{Pieces: 2}}, {Return: &Return{}}, {Customer: &Customer{Name: "Ada"}}}
}

func oneOf[T any](t *testing.T, reg *registry.Registry, use serde.Use, opts ...registry.Option) (serde.Serde[T], error) {
	return serde.Bind(t.Context(), protobuf.OneOf[T](reg, opts...), serde.Target{Topic: "orders", Use: use})
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func decodesTo[T any](t *testing.T, s serde.Serde[T], src []byte, want T) {
	t.Helper()
	got, err := s.Decode(src)
	if diff := cmp.Diff(want, got, protocmp.Transform()); err != nil || diff != "" {
		t.Errorf("%q: %v: %s", src, err, diff)
	}
}

func failsWith(t *testing.T, want string) func(any, error) {
	return func(_ any, err error) {
		t.Helper()
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}

func TestOneOfHasTheRecordsOfFor(t *testing.T) {
	for _, naming := range []registry.Option{registry.ByRecord(), registry.ByTopicAndRecord()} {
		reg, _ := registrytest.New()
		reg = reg.With(naming)
		failsWith(t, "shop.Order: the schema is not registered")(oneOf[event](t, reg, serde.Writes))
		all, auto := events(), registry.AutoRegister()
		records := [][]byte{
			must(must(bind[*Order](t, reg, serde.Writes, auto)).Encode(nil, all[0].Order)),
			must(must(bind[*Order_Item](t, reg, serde.Writes, auto)).Encode(nil, all[1].Item)),
			must(must(bind[*Return](t, reg, serde.Writes, auto)).Encode(nil, all[2].Return)),
			must(must(bind[*Customer](t, reg, serde.Writes, auto)).Encode(nil, all[3].Customer)),
		}
		in, out := must(oneOf[event](t, reg, serde.Reads)), must(oneOf[event](t, reg, serde.Writes))
		for i, v := range all {
			decodesTo(t, in, records[i], v)
			if got, err := out.Encode(nil, v); err != nil || string(got) != string(records[i]) {
				t.Errorf("wrote %q, %v, want %q", got, err, records[i])
			}
		}
		failsWith(t, "no field of protobuf_test.event is set")(out.Encode(nil, event{}))
		fewer := must(oneOf[*ofOneFile](t, reg, serde.Reads))
		decodesTo(t, fewer, records[2], &ofOneFile{Return: &Return{}})
		failsWith(t, "the record is a shop.Order.Item, for which there is no field: add one")(fewer.Decode(records[1]))
		failsWith(t, "the record is a shop.Customer, for which there is no field: add one")(fewer.Decode(records[3]))
		failsWith(t, "no list of message indexes")(fewer.Decode(records[2][:5]))
	}
}

func TestOnlyMessagesOfOneFileShareASubject(t *testing.T) {
	reg, fake := registrytest.New()
	failsWith(t, "shop.Customer and another type would share the subject orders-value")(oneOf[event](t, reg, serde.Reads))
	s := must(oneOf[ofOneFile](t, reg, serde.Writes, registry.AutoRegister()))
	for _, v := range []ofOneFile{{Order: order()}, {Return: &Return{Order: "a"}}} {
		decodesTo(t, s, must(s.Encode(nil, v)), v)
	}
	if _, ok := fake.GetSchema("orders-value", 2); ok {
		t.Error("the subject has a second version")
	}
}

func TestEachMessageOfOneOfChangesAlone(t *testing.T) {
	reg, fake := registrytest.New()
	seed := func(id int, messages string) {
		fake.SeedSchema("orders-value", id, id, sr.Schema{Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; package shop; ` + messages})
	}
	seed(1, `message Return { int64 order = 1; } message Order { int32 cents = 2; }`)
	failsWith(t, `shop.Return: field "order"`)(oneOf[ofOneFile](t, reg, serde.Reads))
	seed(2, `message Order { int64 cents = 2; }`)
	s := must(oneOf[ofOneFile](t, reg, serde.Reads))
	for _, src := range []string{"\x01\x02\x02", "\x02\x00", "\x02\x02\x00"} { // id and message indexes
		decodesTo(t, s, []byte("\x00\x00\x00\x00"+src+"\x10\x05"), ofOneFile{Order: &Order{Cents: 5}})
	}
	failsWith(t, `shop.Return: field "order"`)(s.Decode([]byte("\x00\x00\x00\x00\x01\x00\x08\x01")))
}

func TestStateOfOneOfOutlivesAChangeOfItsTypes(t *testing.T) {
	reg, fake := registrytest.New()
	was := must(must(oneOf[ofOneFile](t, reg, serde.Owns)).Encode(nil, ofOneFile{Return: &Return{Order: "a"}}))
	// The id, the message indexes, the tag and the length of the holder's field, and the message.
	if want := "\x00\x00\x00\x00\x03" + "\x00" + "\xca\xc5\x99\xdf\x01" + "\x03" + "\x0a\x01a"; string(was) != want {
		t.Errorf("the stored bytes are %q, want %q", was, want)
	}
	next := must(oneOf[event](t, reg, serde.Owns))
	decodesTo(t, next, was, event{Return: &Return{Order: "a"}})
	failsWith(t, "exactly one message")(next.Decode(was[:len(was)-1]))
	for _, v := range events() {
		decodesTo(t, next, must(next.Encode(nil, v)), v)
	}
	if _, ok := fake.GetSchema("shop/order.proto", 1); ok {
		t.Error("the changelog has changed the subject of a file")
	}

	var notices string
	ctx := usertopic.WithNotices(t.Context(), func(n notice.Notice) { notices += n.Problem })
	back := must(serde.Bind(ctx, protobuf.OneOf[ofOneFile](reg), serde.Target{Topic: "orders", Use: serde.Owns}))
	if !strings.Contains(notices, "shop.Customer") || !strings.Contains(notices, "shop.Order.Item") {
		t.Errorf("the build with fewer types has the notices %q", notices)
	}
	decodesTo(t, back, must(next.Encode(nil, event{Order: order()})), ofOneFile{Order: order()})
	failsWith(t, "the record is a shop.Customer")(back.Decode(must(next.Encode(nil, event{Customer: &Customer{}}))))

	reg, _ = registrytest.New()
	must(bind[*Customer](t, reg, serde.Owns))
	failsWith(t, "none of the messages")(oneOf[ofOneFile](t, reg, serde.Owns))
}

func TestOneOfRefusesOtherStructs(t *testing.T) {
	reg, _ := registrytest.New()
	failsWith(t, "field A is not a message")(oneOf[struct{ A *struct{ *Order } }](t, reg, serde.Reads))
	failsWith(t, "fields A and B are both a shop.Order")(oneOf[struct{ A, B *Order }](t, reg, serde.Reads))
	failsWith(t, "leave registry.WithSchema out")(oneOf[event](t, reg, serde.Reads, registry.WithSchema("x")))
}

func TestOneOfAllocatesOnlyTheMessage(t *testing.T) {
	reg, _ := registrytest.New()
	for _, use := range []serde.Use{serde.Writes, serde.Owns} {
		s := must(oneOf[event](t, reg, use, registry.ByRecord(), registry.AutoRegister()))
		v, b := event{Item: &Order_Item{Pieces: 2}}, make([]byte, 64)
		if n := testing.AllocsPerRun(10, func() { must(s.Decode(must(s.Encode(b[:0], v)))) }); n != 1 {
			t.Errorf("%v allocations for a round trip, want 1", n)
		}
	}
}

func TestOneOfDoesNotGuessWhetherIndexesCountMaps(t *testing.T) {
	type items struct{ Item *Order_Item }
	const item, other = `message Item { string product = 1; uint32 pieces = 2; }`, `message Other {}`
	bound := func(nested string, opts ...registry.Option) serde.Serde[items] {
		reg, fake := registrytest.New()
		fake.SeedSchema("orders-value", 1, 1, sr.Schema{Type: sr.TypeProtobuf,
			Schema: `syntax = "proto3"; package shop; message Order { map<string, int32> points = 6; ` + nested + `}`})
		return must(oneOf[items](t, reg, serde.Unsaid, opts...))
	}
	second, v := []byte(firstID+"\x04\x00\x02"), items{&Order_Item{}} // the message indexes [0 1]
	for _, nested := range []string{item + other, other + item} {
		failsWith(t, "if the message indexes count the entries of maps")(bound(nested).Decode(second))
	}
	decodesTo(t, bound(item), second, v)
	decodesTo(t, bound(item+other, registry.LegacyEncoding()), second, v)
	decodesTo(t, bound(other+item, registry.ConfluentEncoding()), second, v)
	if got, err := bound(other+item).Encode(nil, v); err != nil || string(got) != string(second) {
		t.Errorf("wrote %q, %v, want %q", got, err, second)
	}
}
