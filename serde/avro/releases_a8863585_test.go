package avro_test

import (
	"testing"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/serde/registry"
)

// This file also passes in a checkout of a8863585, which has registered these schemas.

func TestStateOfOneOfOfReleases(t *testing.T) {
	type (
		paid     struct{ ID string }
		refunded struct{ ID string }
		payment  struct {
			Paid     *paid `avro:",type-alias=com.example.Paid"`
			Refunded *refunded
		}
	)
	const fields = `{"name":"ID","type":"string"}`
	given := registry.WithSchema("[" + record("Paid", fields) + "," + record("Refunded", fields) + "]")
	const ofGoTypes = `{"fields":[{"default":null,"name":"Paid","type":["null",{"aliases":["com.example.Paid"],` +
		`"fields":[{"name":"ID","type":"string"}],"name":"paid","type":"record"}]},` +
		`{"default":null,"name":"Refunded","type":["null",` +
		`{"fields":[{"name":"ID","type":"string"}],"name":"refunded","type":"record"}]}],"name":"payment","type":"record"}`
	const ofGiven = `{"fields":[{"default":null,"name":"Paid","type":["null",` +
		`{"fields":[{"name":"ID","type":"string"}],"name":"Paid","namespace":"com.example","type":"record"}]},` +
		`{"default":null,"name":"Refunded","type":["null",` +
		`{"fields":[{"name":"ID","type":"string"}],"name":"Refunded","namespace":"com.example","type":"record"}]}],` +
		`"name":"_OneOf","type":"record"}`
	for holder, opts := range map[string][]registry.Option{ofGoTypes: nil, ofGiven: {given}} {
		reg, fake := seed(t, "t-value", holder)
		s, at := avro.OneOf[payment](reg, opts...), serde.Target{Topic: "t", Use: serde.Owns}
		keepsBytes(t, s, at, payment{Paid: &paid{"a"}}, "\x01\x02\x02a\x00")
		keepsBytes(t, s, at, payment{Refunded: &refunded{"b"}}, "\x01\x00\x02\x02b")
		if added, ok := fake.GetSchema("t-value", 2); ok {
			t.Errorf("registered %s beside %s", added.Schema.Schema, holder)
		}
		if name := serde.Name(s); name != "avro" {
			t.Errorf("the serde has the name %q, under which its stores are refused", name)
		}
	}
}
