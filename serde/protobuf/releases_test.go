package protobuf_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/protobuf"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
)

const (
	orderBegins = `syntax = "proto3"; package shop; message Order { `
	mapField    = `map<string, int32> points = 6; `
	mapEntry    = `repeated .shop.Order.PointsEntry points = 6; ` +
		`message PointsEntry { option map_entry = true; string key = 1; int32 value = 2; } `
	itemType = `message Item { string product = 1; uint32 pieces = 2; } `
)

func TestStateAndLegacyKeysKeepTheirBytes(t *testing.T) {
	const want = "\x00\x00\x00\x00\x02" + "\x04\x00\x02" + "\x0a\x01x"
	for _, at := range []serde.Target{{Use: serde.Owns}, {Use: serde.Owns, Key: true}, {Use: serde.Writes, Key: true}} {
		reg, fake := registrytest.New()
		if at.Topic = "t"; at.Use == serde.Writes { // the release could not parse the first version
			fake.SeedSchema("t-key", 1, 1, sr.Schema{Schema: orderBegins + mapEntry + itemType + "}", Type: sr.TypeProtobuf})
			fake.SeedSchema("t-key", 2, 2, sr.Schema{Schema: orderBegins + mapField + itemType + "}", Type: sr.TypeProtobuf})
			reg = reg.With(registry.LegacyEncoding())
		}
		s, err := serde.Bind(t.Context(), protobuf.For[*Order_Item](reg), at)
		if err != nil {
			t.Fatal(err)
		}
		if b, err := s.Encode(nil, &Order_Item{Product: "x"}); err != nil || string(b) != want {
			t.Errorf("%+v: %q, %v", at, b, err)
		}
		if v, err := s.Decode([]byte(want)); err != nil || v.Product != "x" {
			t.Errorf("%+v: %v, %v", at, v, err)
		}
	}
}

// Since c69c8e81, these names are in the formats of stores. Under another name, a store is refused.
func TestNamesOfReleases(t *testing.T) {
	keys, values := serde.Name(protobuf.KeySerde[*Order]()), serde.Name(protobuf.Plain[*Order]())
	if keys != "protobuf-key" || values != "plain-protobuf" {
		t.Errorf("the serdes have the names %q and %q", keys, values)
	}
}
