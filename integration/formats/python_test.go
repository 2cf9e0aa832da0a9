package formats_test

import (
	"bytes"
	_ "embed"
	"encoding/hex"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kgo"
	"google.golang.org/protobuf/testing/protocmp"

	"github.com/kolkstreams/kolk/integration/pip"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/serde/protobuf"
	kolkregistry "github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/topology"
)

// pins are the packages that confluent-kafka needs. These versions are for Python 3.15.
//
//go:embed testdata/pins.txt
var pins string

func startPython(t *testing.T, url string) program {
	t.Helper()
	packages, err := pip.Install(t.Context(), "confluent-kafka[avro,protobuf]", "2.16.2", strings.Fields(pins)...)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("python3", "testdata/client.py", url)
	cmd.Env = append(os.Environ(), "PYTHONPATH="+packages)
	return startProgram(t, cmd)
}

// sample is a record as Python has it, and as its Go value.
type sample[E any] struct {
	schema, name, json string
	value              E
}

func severalTypesAsInPython(t *testing.T, reg *kolkregistry.Registry, python program) {
	type (
		created struct {
			ID    string `avro:"id"`
			Cents int64  `avro:"cents"`
			Shop  string `avro:"shop,default=web"`
		}
		shipped struct {
			ID string `avro:"id"`
			By string `avro:"by"`
		}
		deleted struct {
			ID string `avro:"id"`
		}
		event struct {
			Created *created `avro:",type-alias=shop.Created"`
			Shipped *shipped `avro:",type-alias=shop.Shipped"`
			Deleted *deleted `avro:",type-alias=shop.Deleted"`
		}
		message struct {
			Kinds *Kinds
			Other *Other
			Part  *Part
		}
	)
	record := func(name, more string) string {
		return `{"type":"record","name":"` + name + `","namespace":"shop","fields":[{"name":"id","type":"string"}` + more + `]}`
	}
	const cents, shop = `,{"name":"cents","type":"long"}`, `,{"name":"shop","type":"string","default":"web"}`
	t.Run("Avro", func(t *testing.T) {
		exchange(t, reg, python, "avro", avro.OneOf[event], []sample[event]{
			{record("Created", cents+shop), "", `{"id": "a", "cents": 995, "shop": "bonn"}`, event{Created: &created{"a", 995, "bonn"}}},
			{record("Shipped", `,{"name":"by","type":"string"}`), "", `{"id": "a", "by": "air"}`, event{Shipped: &shipped{"a", "air"}}},
			{record("Deleted", ""), "", `{"id": "a"}`, event{Deleted: &deleted{"a"}}},
		}, sample[event]{schema: record("Refunded", ""), name: "shop.Refunded", json: `{"id": "a"}`})
	})
	files := hex.EncodeToString(descriptors(t))
	t.Run("Protobuf", func(t *testing.T) {
		exchange(t, reg, python, "protobuf", protobuf.OneOf[message], []sample[message]{
			{files, "kinds.Kinds", `{"aString": "s", "part": {"number": "9"}}`, message{Kinds: &Kinds{AString: "s", Part: &Part{Number: 9}}}},
			{files, "kinds.Other", `{}`, message{Other: &Other{}}},
			{files, "parts.Part", `{"number": "7"}`, message{Part: &Part{Number: 7}}},
		}, sample[message]{schema: files, name: "kinds.Kinds/Nested", json: `{"name": "n"}`})
	})
}

// exchange lets Python write first, so kolk must find its subjects. Then kolk registers the schemas
// of another topic.
func exchange[E any](t *testing.T, reg *kolkregistry.Registry, python program, format string,
	oneOf func(*kolkregistry.Registry, ...kolkregistry.Option) serde.Serde[E], samples []sample[E], unknown sample[E]) {
	python.t = t
	ask := func(verb, strategy string, topic topology.Topic[string, E], s sample[E], record string) string {
		return python.ask(format, verb, strategy, topic.Name(), s.schema, s.name, record)
	}
	write := func(strategy string, topic topology.Topic[string, E], s sample[E]) *kgo.Record {
		value, err := hex.DecodeString(ask("write", strategy, topic, s, s.json))
		if err != nil {
			t.Fatal(err)
		}
		return &kgo.Record{Topic: topic.Name(), Key: []byte("k"), Value: value}
	}
	read := func(strategy string, topic topology.Topic[string, E], s sample[E]) []byte {
		ours, err := topic.Record("k", s.value)
		if err != nil {
			t.Fatal(err)
		}
		if got := ask("read", strategy, topic, s, hex.EncodeToString(ours.Value)); got != s.json {
			t.Errorf("%s: Python reads %s, want %s", topic.Name(), got, s.json)
		}
		return ours.Value
	}
	for strategy, naming := range map[string]kolkregistry.Option{
		"record": kolkregistry.ByRecord(), "topic_record": kolkregistry.ByTopicAndRecord(),
	} {
		topic := topology.NewTopic(format+"-"+strategy, serde.String(), oneOf(reg, naming))
		var theirs []*kgo.Record
		for _, s := range samples {
			theirs = append(theirs, write(strategy, topic, s))
		}
		for i, s := range samples {
			_, got, err := topic.Decode(theirs[i])
			if diff := cmp.Diff(s.value, got, protocmp.Transform()); err != nil || diff != "" {
				t.Errorf("%s: Python's record read by kolk: %v\n%s", topic.Name(), err, diff)
			}
			if ours := read(strategy, topic, s); !bytes.Equal(ours, theirs[i].Value) {
				t.Errorf("%s: kolk writes\n%x, Python\n%x", topic.Name(), ours, theirs[i].Value)
			}
		}
		_, _, err := topic.Decode(write(strategy, topic, unknown))
		if want := "the record is a " + strings.ReplaceAll(unknown.name, "/", "."); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: error %v, want %q", topic.Name(), err, want)
		}
	}
	ours := topology.NewTopic(format+"-kolk", serde.String(), oneOf(reg, kolkregistry.ByTopicAndRecord(), kolkregistry.AutoRegister()))
	stored, err := serde.Bind(t.Context(), oneOf(reg), serde.Target{Topic: format + "-changelog", Use: serde.Owns})
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range samples {
		read("topic_record", ours, s)
		row, err := stored.Encode(nil, s.value)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := stored.Decode(row); err != nil || !cmp.Equal(s.value, got, protocmp.Transform()) {
			t.Errorf("a changelog has %v, %v, want %v", got, err, s.value)
		}
	}
}
