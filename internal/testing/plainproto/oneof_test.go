//go:build scenarios

package plainproto

import (
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/types/known/typepb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/serde/protobuf"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// either fits avro.OneOf or protobuf.OneOf.
type either[A, B any] struct {
	Named *A `avro:",type-alias=shop.Named"`
	Paid  *B `avro:",type-alias=shop.Paid"`
}

func TestAvroOfSeveralTypesInAnApplication(t *testing.T) {
	type (
		named struct {
			Name string `json:"name"`
		}
		paid struct{ Cents int64 }
		both = either[named, paid]
	)
	broken := sr.Schema{Schema: `{"type":"record","name":"Named","fields":[{"name":"Name","type":"long"}]}`}
	severalTypes(t, avro.OneOf[*both], &both{Named: &named{"ann"}}, &both{Paid: &paid{7}}, "in-shop.Named", broken)
}

func TestProtobufOfSeveralTypesInAnApplication(t *testing.T) {
	type both = either[typepb.EnumValue, wrapperspb.Int32Value]
	broken := sr.Schema{Type: sr.TypeProtobuf,
		Schema: `syntax = "proto3"; package google.protobuf; message EnumValue { int64 name = 1; }`}
	severalTypes(t, protobuf.OneOf[*both], &both{Named: &typepb.EnumValue{Name: "ann"}}, &both{Paid: wrapperspb.Int32(7)},
		"in-google.protobuf.EnumValue", broken)
}

// severalTypes gets two values, and a schema for the subject of a that its Go type cannot read.
func severalTypes[E any](t *testing.T, oneOf func(*registry.Registry, ...registry.Option) serde.Serde[E], a, b E,
	subject string, broken sr.Schema) {
	reg, fake := registrytest.New()
	values := oneOf(reg, registry.ByTopicAndRecord(), registry.AutoRegister())
	in, out := topology.NewTopic("in", serde.String(), values), topology.NewTopic("out", serde.String(), values)
	sent := map[string]E{"a": a, "b": b}

	build := topology.NewUnordered()
	table := build.Table("last", in, few, topology.SourceIsChangelog())
	table.Stream().To(out)
	last := table.Store()
	top, err := build.Build()
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, top)
	output := d.Output(out)
	for k, v := range sent {
		d.Input(in).Send(k, v)
		output.Next(k, v)
		d.Restart()
		if got, _, err := d.Store(last).Get(t.Context(), k); err != nil || !text.Equal(got, v) {
			t.Errorf("row %s from the source: %v, %v", k, got, err)
		}
	}
	if text.Equal(a, b) {
		t.Error("values of two types are equal")
	}

	reg = registrytest.Connect(fake) // channels must belong to the world's bubble
	apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		values := oneOf(reg, registry.ByTopicAndRecord(), registry.AutoRegister())
		in, out := topology.NewTopic("in", serde.String(), values), topology.NewTopic("out", serde.String(), values)
		build := topology.NewUnordered()
		table := build.Table("last", in.Repartitioned(), few)
		table.Store()
		table.Stream().To(out)
		config, peer := w.Config("app"), new(direct)
		config.HTTP = kolk.HTTP{URL: "http://app", Token: "read", Transport: peer}
		peer.Handler = w.Start(build, config).Ready().App.Handler()
		for k, v := range sent {
			r, err := in.Record(k, v)
			w.OK(err)
			w.SendAtOnce(r)
		}
		w.Settled("app", "in", "app-in-keys-repartition")
		results := w.Read("out")
		for _, r := range results {
			if k, got, err := out.Decode(r); err != nil || !text.Equal(got, sent[k]) {
				w.T.Errorf("result %s: %v, %v", k, got, err)
			}
		}
		if len(results) != 2 {
			w.T.Errorf("%d results, want 2", len(results))
		}

		const shown = `"key":"a","value":{"Named":{"name":"ann"`
		response, request := httptest.NewRecorder(), httptest.NewRequest("GET", "http://app/stores/last", nil)
		request.Header.Set("Authorization", "Bearer read")
		peer.ServeHTTP(response, request)
		commandtest.Words(w.T, response.Body.String()).Says(shown, `"key":"b","value":{"Named":null,"Paid":`)

		config.Kafka = []kgo.Opt{kgo.Dialer(w.Net.DialContext)}
		run := func(code int, line string, args ...string) string {
			e := &verbs.Env{Service: verbs.Service{Config: config,
				Topology: func(*registry.Registry) (*topology.Topology, error) { return build.Build() }}}
			return commandtest.Run(w.T, e, code, line, args...)
		}
		dir, file := w.T.TempDir(), filepath.Join(w.T.TempDir(), "rows.jsonl")
		run(0, "savepoint create --execute", dir)
		exported := run(0, "savepoint inspect --rows last", dir)
		commandtest.Words(w.T, exported).Says(shown)
		w.OK(os.WriteFile(file, []byte(exported), 0o600))
		run(0, "savepoint restore --application two --execute", "--rows", "last="+file, dir)
		stored, err := serde.Bind(w.T.Context(), values, serde.Target{Topic: "two-last-changelog", Use: serde.Owns})
		w.OK(err)
		restored := w.Read("two-last-changelog")
		for _, r := range restored {
			if got, err := stored.Decode(r.Value); err != nil || !text.Equal(got, sent[string(r.Key)]) {
				w.T.Errorf("restored row %s: %v, %v", r.Key, got, err)
			}
		}
		if len(restored) != 2 {
			w.T.Errorf("%d restored rows, want 2", len(restored))
		}

		run(0, "plan")
		fake.SeedSchema(subject, 2, 99, broken)
		commandtest.Words(w.T, run(3, "plan")).Says("version 2 of subject " + subject)
	})
}
