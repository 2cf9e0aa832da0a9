//go:build scenarios

package plainproto

import (
	"encoding/json/v2"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/typepb"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/protobuf"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

type (
	key    = protobuf.Key[*typepb.EnumValue]
	labels = *structpb.Struct
	stream = topology.Stream[key, labels]
	record struct{ Key, Value []byte }
)

var (
	keys, values      = protobuf.KeySerde[*typepb.EnumValue](), protobuf.Plain[labels]()
	rows, events, out = topic("rows"), topic("events"), topic("out")
	bo                = protobuf.KeyOf(&typepb.EnumValue{Name: "bö", Number: -2})
	few               = store.FiniteKeys(100)
)

func topic(name string) topology.Topic[key, labels] { return topology.NewTopic(name, keys, values) }

func fromPython(t *testing.T) (data struct {
	Rows, Events []record
	EqualMaps    [][]byte
}) {
	text, err := os.ReadFile("testdata/records.json")
	if err == nil {
		err = json.Unmarshal(text, &data)
	}
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func merge(a, b labels) labels {
	both := proto.CloneOf(a)
	proto.Merge(both, b)
	return both
}

func sameKey(k key, _ labels) (key, bool) { return k, true }

// brief returns the number of an event, and the city of its row.
func brief(l labels) string {
	return fmt.Sprint(l.GetFields()["n"].GetNumberValue(), l.GetFields()["city"].GetStringValue())
}

const joined = "0Oslo 1Rome 2Bern 3Bern 4"

func expect(t *testing.T, results []string, want string) {
	t.Helper()
	slices.Sort(results)
	if got := strings.Join(results, " "); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestOperatorsMatchTheKeysOfPython(t *testing.T) {
	for name, c := range map[string]struct {
		partitions int
		want       string
		declare    func(*topology.Builder) stream
	}{
		"table": {7, joined, func(b *topology.Builder) stream {
			return b.Stream(events).Repartition("again").JoinTable(b.Table("t", rows.Repartitioned(), few), merge)
		}},
		"source as changelog": {1, joined, func(b *topology.Builder) stream {
			return b.Stream(events).JoinTable(b.Table("t", rows, few, topology.SourceIsChangelog()), merge)
		}},
		"global table": {7, joined + " 6", func(b *topology.Builder) stream { // sameKey gets a zero key for null
			return b.Stream(events).JoinGlobal(b.GlobalTable("t", rows, few), sameKey, merge)
		}},
		"foreign key": {7, joined, func(b *topology.Builder) stream {
			left := b.Table("l", events.Repartitioned(), few)
			return left.JoinForeign("j", b.Table("t", rows.Repartitioned(), few), sameKey, merge).Stream()
		}},
		"streams": {1, joined + " 5Troy", func(b *topology.Builder) stream {
			return b.Stream(events).Join("j", b.Stream(rows), window.Within(time.Hour), merge)
		}},
		"windows": {7, "0Oslo 1Rome 3Bern 4 5Troy", func(b *topology.Builder) stream {
			all := b.Stream(events).Merge(b.Stream(rows)).Repartition("again").GroupByKey()
			return all.Windowed(window.Tumbling(time.Hour)).Reduce("w", merge).Final().
				ByKey(func(_ window.Key[key], l labels) labels { return l })
		}},
	} {
		t.Run(name, func(t *testing.T) {
			b := topology.NewUnordered()
			c.declare(b).To(out)
			top, err := b.Build()
			if err != nil {
				t.Fatal(err)
			}
			d := topologytest.New(t, top, topologytest.Partitions(c.partitions))
			for _, r := range fromPython(t).Rows {
				d.Input(rows).SendBytes(r.Key, r.Value)
			}
			d.Restart()
			for _, r := range fromPython(t).Events {
				d.Input(events).SendBytes(r.Key, r.Value)
			}
			d.End()
			var results []string
			for _, got := range d.Output(out).Take() {
				if !got.Deleted {
					results = append(results, brief(got.Value))
				}
			}
			expect(t, results, c.want)
		})
	}
}

func TestKeysEqualThoseOfPython(t *testing.T) {
	data := fromPython(t)
	if got, _ := keys.Encode(nil, bo); !slices.Equal(got, data.Events[2].Key) {
		t.Errorf("kolk writes %x, and Python %x", got, data.Events[2].Key)
	}
	want, _ := structpb.NewStruct(map[string]any{"a": 1, "b": 2, "c": 3})
	for _, encoded := range data.EqualMaps {
		if got, err := protobuf.KeySerde[labels]().Decode(encoded); got != protobuf.KeyOf(want) {
			t.Errorf("%x is the key %v, %v", encoded, got, err)
		}
	}
}

func TestANewKeyNeedsNoSerde(t *testing.T) {
	names := topology.NewTopic("names", serde.String(), values)
	b := topology.NewUnordered()
	b.Stream(names).SelectKey(func(string, labels) key { return bo }).Repartition("by-key").
		JoinTable(b.Table("t", rows, few), merge).To(out)
	top, err := b.Build()
	d := topologytest.Must(top, err, topologytest.Partitions(7))
	d.Input(rows).Send(bo, &structpb.Struct{})
	d.Input(names).Send("bo", &structpb.Struct{})
	d.Output(out).Next(bo, &structpb.Struct{})
}

func TestBuildNamesTheKeyTypeForAMessage(t *testing.T) {
	b := topology.NewUnordered()
	b.Stream(topology.NewTopic("in", values, values))
	_, err := b.Build()
	commandtest.Words(t, fmt.Sprint(err)).Says("protobuf.KeyOf")
}

func produce(w *apptest.World, topic string, all []record) {
	w.SendN(len(all), func(i int) *kgo.Record {
		return &kgo.Record{Topic: topic, Key: all[i].Key, Value: all[i].Value, Partition: graph.Partition(all[i].Key, 3)}
	})
	w.Settled("app", topic, "app-"+topic+"-keys-repartition")
}

// direct is a transport without a network.
type direct struct{ http.Handler }

func (d *direct) RoundTrip(r *http.Request) (*http.Response, error) {
	response := httptest.NewRecorder()
	d.ServeHTTP(response, r)
	return response.Result(), nil
}

func TestQueriesAndCommandsFindTheKeysOfPython(t *testing.T) {
	apptest.Run(t, map[string]int32{"rows": 3, "events": 3, "out": 1}, func(w *apptest.World) {
		b := topology.NewUnordered()
		table := b.Table("cities", rows.Repartitioned(), few)
		cities := table.Store()
		b.Stream(events.Repartitioned()).JoinTable(table, merge).To(out)
		first := w.Start(b, w.Config("app")).Ready()
		produce(w, "rows", fromPython(w.T).Rows)
		w.OK(first.Stop())

		config, peer := w.Config("app"), new(direct)
		config.HTTP = kolk.HTTP{URL: "http://app", Token: "read", WriteToken: "write", Transport: peer}
		app := w.Start(b, config).Ready().App // restores from the changelog
		peer.Handler = app.Handler()
		produce(w, "events", fromPython(w.T).Events)
		var results []string
		for _, r := range w.Read("out") {
			_, value, err := out.Decode(r)
			w.OK(err)
			results = append(results, brief(value))
		}
		expect(w.T, results, joined)

		get := func(k key, want string) {
			value, ok, err := app.Store(cities).Get(w.T.Context(), k)
			w.OK(err)
			expect(w.T, []string{fmt.Sprint(value.AsMap(), ok)}, want)
		}
		get(bo, "map[city:Bern] true")
		get(key{}, "map[] true")

		config.Kafka = []kgo.Opt{kgo.Dialer(w.Net.DialContext)}
		run := func(line string, args ...string) commandtest.Printed {
			e := &verbs.Env{Service: verbs.Service{Config: config, NoSideEffects: true,
				Topology: func(*registry.Registry) (*topology.Topology, error) { return b.Build() }}}
			return commandtest.Words(w.T, commandtest.Run(w.T, e, 0, line, args...))
		}
		for k, value := range map[string]string{
			`{"name":"bö","number":-2}`: `{"city":"Bern"}`, `{}`: `{}`, `{"$base64":"CgNhbm4QAUAB"}`: `{"city":"Rome"}`,
		} {
			response := httptest.NewRecorder()
			request := httptest.NewRequest("GET", "http://app/stores/cities?key="+url.QueryEscape(k), nil)
			request.Header.Set("Authorization", "Bearer read")
			peer.ServeHTTP(response, request)
			commandtest.Words(w.T, response.Body.String()).Says(`"key":` + k + `,"value":` + value)
			run("state get cities --output json", k).Says(`"key":`+k, `"value":`+value)
		}
		run("reconcile")
		run("state set cities --execute", `{"number": -2, "name": "bö"}`, `{}`)
		get(bo, "map[] true")
		run("state erase cities --execute", `{}`)
		get(key{}, "map[] false")
	})
}
