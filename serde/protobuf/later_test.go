package protobuf_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
)

// olderImport returns a registry whose version of the file that Order imports lacks a field.
func olderImport() (*registry.Registry, *srfake.Registry) {
	reg, fake := registrytest.New()
	fake.SeedSchema("shop/customer.proto", 1, 1, sr.Schema{Type: sr.TypeProtobuf,
		Schema: `syntax = "proto3"; package shop; message Customer { string name = 1; }`})
	return reg.With(registry.AutoRegister()), fake
}

func TestImportOfOneOfGetsAVersionAtTheFirstRecord(t *testing.T) {
	reg, fake := olderImport()
	out := must(oneOf[ofOneFile](t, reg, serde.Writes))
	if _, ok := fake.GetSchema("shop/customer.proto", 2); ok {
		t.Error("the start has added a version to the subject of the import")
	}
	for _, v := range []ofOneFile{{Order: order()}, {Return: &Return{Order: "a"}}} {
		decodesTo(t, out, must(out.Encode(nil, v)), v)
	}
	got, _ := fake.GetSchema("orders-value", 1)
	if len(got.References) != 1 || got.References[0].Version != 2 {
		t.Errorf("the schema refers to %v, want version 2 of the import", got.References)
	}
}

func TestStartChecksAMessageWhoseImportIsNotRegisteredYet(t *testing.T) {
	for _, c := range []struct {
		cents        string
		isCompatible bool // as the registry sees it
		want         string
	}{
		{"string", false, "version 1 of subject orders-value"},
		{"string", true, "<nil>"}, // the level is NONE
		{"int64", false, "<nil>"}, // the older import may be the reason
	} {
		reg, fake := olderImport()
		fake.SeedSchema("orders-value", 1, 2, sr.Schema{Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; ` +
			`package shop; message Order { ` + c.cents + ` cents = 2; } message Return {}`})
		fake.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
			isCheck := r.URL.Path == "/compatibility/subjects/orders-value/versions"
			if isCheck {
				fmt.Fprintf(w, `{"is_compatible": %t}`, c.isCompatible)
			}
			return isCheck
		})
		failsWith(t, c.want)(oneOf[ofOneFile](t, reg, serde.Writes))
	}
}
