//go:build scenarios

package apptest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/jsonschema"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

type greeting struct {
	Text  string
	Count int
}

// greetings has a key, what a producer writes, and what kolk may keep of it.
var greetings = [][3]string{
	{"a", `{"Text": "a", "more": 1}`, `{"Text": "a", "more": 1}`},
	{"b", `{"text": "b", "more": 1}`, `{"Text": "b", "more": 1}`},
	{"c", `{"schema":null,"payload":{"Text":"c","Count":2.0}}`, `{"Text":"c","Count":2}`},
	{"d", `{"Text":"d"}`, `{"Text":"d"}`},
}

func (w *World) hasValues(topic string, want ...string) {
	w.T.Helper()
	var got []string
	for _, r := range w.Read(topic) {
		got = append(got, string(r.Value))
	}
	if !slices.Equal(got, want) {
		w.T.Errorf("%s has %q, want %q", topic, got, want)
	}
}

func TestJSONOfOthersIsPassedOnUnlessStrictSerdesRefuseIt(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"in": 1, "copy": 1, "moved": 1, "words": 1, "texts": 1, "lists": 1}, func(w *World) {
		b, values := topology.NewUnordered(), serde.JSON[greeting]()
		in := b.Stream(topology.NewTopic("in", serde.String(), values))
		in.To(topology.NewTopic("copy", serde.String(), values))
		moved := in.Repartition("re")
		moved.To(topology.NewTopic("moved", serde.String(), values))
		moved.Join("j", b.Stream(words), window.Within(time.Hour), func(g greeting, _ string) string { return g.Text }).To(texts)
		b.Stream(topology.NewTopic("lists", serde.JSON[string](), textIn(serde.List(serde.JSON[withText]())))).
			Repartition("lists").Peek(func(string, string) {})
		r := w.Start(b, w.Config("app")).Ready()
		var written []string
		for _, g := range greetings {
			w.Send("in", g[0]+"="+g[1])
			w.Settled("app", "in", "app-re-repartition")
			w.Send("words", g[0]+"=")
			written = append(written, g[1])
		}
		const oneElement = "\x01\x00\x00\x00\x01\x00\x00\x00\x0c"
		w.Send("lists", "\ufeff"+`"k"=`+oneElement+`{"TEXT":"x"}`, `"k"=`+oneElement[:8]+"\x0f\ufeff"+`{"TEXT":"y"}`)
		w.Settled("app", "words", "lists", "app-lists-repartition")
		w.hasValues("copy", written...)
		w.hasValues("moved", written...)
		w.hasValues("app-lists-repartition", oneElement+`{"TEXT":"x"}`, oneElement+`{"Text":"y"}`)
		w.hasValues("texts", "a", "b", "c", "d")
		w.Send("in", `f={"Count":1.0,"more":1}`) // the last release could not read that
		w.Settled("app", "in")
		w.hasValues("app-re-repartition", append(written, `{"Count":1,"more":1}`)...)

		isAboutNames := func(n kolk.Notice) bool {
			return n.Subject == "values of topic in: names" &&
				strings.Contains(n.Problem, `["body"], and apptest.greeting has ["Text" "Count"]`)
		}
		w.Send("in", `e={"body":"e"}`)
		if w.Settled("app", "in"); !slices.ContainsFunc(r.App.Health().Notices, isAboutNames) {
			t.Errorf("notices: %v", r.App.Health().Notices)
		}
	})
}

func TestGlobalTableKeepsJSONThatStrictSerdesRead(t *testing.T) {
	t.Parallel()
	keepsRows(t, serde.JSON[greeting](), greetings...)
}

// These rows are stored as they came, so the store's serde must be lenient too.
func TestGlobalTableReadsJSONOfOthersWithinAValue(t *testing.T) {
	t.Parallel()
	const one, id = "\x01\x00\x00\x00\x01\x00\x00\x00", "\x00\x00\x00\x00\x01"
	readsRow(t, serde.List(serde.JSON[withText]()), one+"\x0f\ufeff"+`{"Text":"x"}`,
		func(row []withText) string { return row[0].Text }, "x")
	reg, fake := registrytest.New()
	fake.SeedSchema("in-value", 1, 1, sr.Schema{Schema: `{"required":["text"]}`, Type: sr.TypeJSON})
	readsRow(t, jsonschema.Validated[greeting](reg), id+`{"text":"a","Count":2.0,"more":1}`,
		func(row greeting) string { return fmt.Sprint(row.Text, row.Count) }, "a2")
}

func readsRow[V any](t *testing.T, values serde.Serde[V], row string, show func(V) string, want string) {
	t.Helper()
	b := topology.NewUnordered()
	rows := b.GlobalTable("g", topology.NewTopic("in", serde.String(), values), store.FiniteKeys(9))
	b.Stream(words).JoinGlobal(rows, func(k, _ string) (string, bool) { return k, true },
		func(_ string, row V) string { return show(row) }).To(texts)
	Run(t, map[string]int32{"in": 1, "words": 1, "texts": 1}, func(w *World) {
		w.Send("in", "k="+row)
		w.Send("words", "k=")
		w.Start(b, w.Config("app")).Ready()
		w.Settled("app", "words")
		if got := w.Read("texts"); len(got) != 1 || string(got[0].Value) != want {
			w.T.Errorf("the row %q gives %v, want %s", row, got, want)
		}
	})
}

func keepsRows[V any](t *testing.T, values serde.Serde[V], rows ...[3]string) {
	t.Helper()
	b := topology.NewUnordered()
	b.GlobalTable("g", topology.NewTopic("in", serde.String(), values), store.FiniteKeys(9))
	b.Stream(words).To(texts)
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	check, err := graph.GraphOf(top).Globals[0].Check(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, g := range rows {
		if _, value, err := check([]byte(g[0]), []byte(g[1])); err != nil || string(value) != g[2] {
			t.Errorf("%s is kept as %s, %v", g[1], value, err)
		}
	}
}

func TestTablesReadJSONOfOthers(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		topic := func(name string) topology.Topic[string, greeting] {
			return topology.NewTopic(name, serde.String(), serde.JSON[greeting]())
		}
		for _, name := range []string{"rows", "global"} {
			w.Create(name, 1, "cleanup.policy", "compact")
			for _, g := range greetings {
				w.Send(name, g[0]+"="+g[1])
			}
		}
		for _, record := range w.Read("rows") {
			if k, v, err := topic("rows").Decode(record); err != nil || v.Text != k {
				t.Errorf("Decode of %s: %v, %v", k, v, err)
			}
		}
		for range 2 { // the second instance restores from the topics
			b := topology.NewUnordered()
			rows, global := b.Table("r", topic("rows"), store.FiniteKeys(9)), b.GlobalTable("g", topic("global"), store.FiniteKeys(9))
			add := func(s string, g greeting) string { return s + g.Text }
			b.Stream(words).JoinTable(rows, add).JoinGlobal(global, func(k, _ string) (string, bool) { return k, true }, add).To(texts)
			r := w.Start(b, w.Config("app")).Ready()
			w.Settled("app", "rows")
			w.Send("words", "b=", "c=")
			w.Settled("app", "words")
			if v, _, err := r.App.Store(global.Store()).Get(w.T.Context(), "c"); v != (greeting{"c", 2}) {
				t.Errorf("query: %v, %v", v, err)
			}
			w.OK(r.Stop())
		}
		w.hasValues("texts", "bb", "cc", "bb", "cc")
	})
}
