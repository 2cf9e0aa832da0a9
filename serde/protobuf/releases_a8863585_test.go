package protobuf_test

import (
	"testing"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/protobuf"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
)

// This file also passes in a checkout of a8863585.

func TestStateOfOneOfOfReleases(t *testing.T) {
	type change struct {
		Item   *Order_Item
		Return *Return
	}
	reg, fake := registrytest.New()
	s := must(oneOf[change](t, reg, serde.Owns))
	const holder = `syntax = "proto3";
package kolk;
import "shop/order.proto";
message OneOf {
  .shop.Order.Item type_31952628 = 31952628;
  .shop.Return type_58510425 = 58510425;
}
`
	if got, _ := fake.GetSchema("orders-value", 1); got.Schema.Schema != holder {
		t.Errorf("registered %q, want %q", got.Schema.Schema, holder)
	}
	for stored, v := range map[string]change{
		"\x00\x00\x00\x00\x03" + "\x00" + "\xca\xc5\x99\xdf\x01" + "\x03\x0a\x01a": {Return: &Return{Order: "a"}},
		"\x00\x00\x00\x00\x03" + "\x00" + "\xa2\xef\xf1\x79" + "\x03\x0a\x01x":     {Item: &Order_Item{Product: "x"}},
	} {
		decodesTo(t, s, []byte(stored), v)
		if got, err := s.Encode(nil, v); err != nil || string(got) != stored {
			t.Errorf("wrote %q, %v, want %q", got, err, stored)
		}
	}
	if name := serde.Name(protobuf.OneOf[change](reg)); name != "protobuf" {
		t.Errorf("the serde has the name %q, under which its stores are refused", name)
	}
}
