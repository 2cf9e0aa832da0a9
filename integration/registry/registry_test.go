//go:build measuring

package registry_test

import (
	"errors"
	"net/http"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk/integration/registry"
)

// kind is a format with a schema, one that can read what the first has written, and one that
// cannot.
type kind struct {
	format             sr.SchemaType
	first, next, wrong string
}

var kinds = map[string]kind{
	"avro": {sr.TypeAvro,
		`{"type":"record","name":"Order","fields":[{"name":"id","type":"string"}]}`,
		`{"type":"record","name":"Order","fields":[{"name":"id","type":"string"},{"name":"cents","type":"long","default":0}]}`,
		`{"type":"record","name":"Order","fields":[{"name":"id","type":"string"},{"name":"cents","type":"long"}]}`},
	"protobuf": {sr.TypeProtobuf,
		`syntax = "proto3"; message Order { string id = 1; }`,
		`syntax = "proto3"; message Order { string id = 1; int64 cents = 2; }`,
		`syntax = "proto3"; message Order { int64 id = 1; }`},
	"json": {sr.TypeJSON,
		`{"type":"object","properties":{"cents":{"type":"integer"}}}`,
		`{"type":"object","properties":{"cents":{"type":"number"}}}`,
		`{"type":"object","properties":{"cents":{"type":"string"}}}`},
}

func TestRegistryKeepsCompatibleSchemas(t *testing.T) {
	client, err := sr.NewClient(sr.URLs(registry.Start(t).URL), registry.LongTimeout())
	if err != nil {
		t.Fatal(err)
	}
	for name, k := range kinds {
		t.Run(name, func(t *testing.T) {
			ctx, subject := t.Context(), name+"-value"
			first, err := client.CreateSchema(ctx, subject, sr.Schema{Schema: k.first, Type: k.format})
			if err != nil {
				t.Fatal(err)
			}
			for _, r := range client.SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatBackward}, subject) {
				if r.Err != nil {
					t.Fatal(r.Err)
				}
			}
			_, err = client.CreateSchema(ctx, subject, sr.Schema{Schema: k.wrong, Type: k.format})
			if refused := (*sr.ResponseError)(nil); !errors.As(err, &refused) || refused.StatusCode != http.StatusConflict {
				t.Errorf("the incompatible schema: %v, want the status 409", err)
			}
			next, err := client.CreateSchema(ctx, subject, sr.Schema{Schema: k.next, Type: k.format})
			if err != nil || next.Version != 2 || next.ID == first.ID {
				t.Errorf("the compatible schema: version %d, id %d after %d, %v", next.Version, next.ID, first.ID, err)
			}
			back, err := client.SchemaByID(ctx, first.ID)
			if err != nil || back.Schema != k.first || back.Type != k.format {
				t.Errorf("id %d is %+v, %v", first.ID, back, err)
			}
		})
	}
}
