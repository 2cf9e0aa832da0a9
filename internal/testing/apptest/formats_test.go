//go:build scenarios

package apptest

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/tools/plan"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/jsonschema"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
	"github.com/twmb/franz-go/pkg/kgo"
)

// leadByte is a user's serde that writes a byte before the text. With '#' it cannot decode.
type leadByte struct {
	name string
	lead byte
}

func (s leadByte) String() string { return s.name }

func (s leadByte) Encode(dst []byte, v string) ([]byte, error) {
	return append(append(dst, s.lead), v...), nil
}

func (s leadByte) Decode(src []byte) (string, error) {
	if s.lead == '#' {
		return "", errors.New("the key is a hash")
	}
	return string(src[1:]), nil
}

func appendingBy(key serde.Serde[string], opts ...topology.StateOption) *topology.Builder {
	b := topology.NewUnordered()
	b.Stream(words).WithKey(key).GroupByKey().Reduce("all", store.FiniteKeys(100), concatTexts, opts...).To(texts)
	return b
}

func TestFormatIsComparedBeyondItsFirstWord(t *testing.T) {
	t.Parallel()
	reg, fake := registrytest.New()
	defer fake.Close()
	schema := textIn(jsonschema.For[withText](reg))
	converted := textIn(serde.Converted(jsonschema.For[withBody](reg), serde.JSON[withText](), textToBody))
	windows := func(key serde.Serde[string], size time.Duration) *topology.Builder {
		b := topology.NewUnordered()
		b.Stream(words).WithKey(key).GroupByKey().Windowed(window.Tumbling(size).Grace(0)).Reduce("hours", concatTexts).
			Stream().ByKey(func(_ window.Key[string], v string) string { return v }).To(texts)
		return b
	}
	v1, renamed := leadByte{"orders v1", '1'}, leadByte{"orders of,2h", '1'}
	for _, c := range []struct {
		name, refusal string
		old, next     *topology.Builder
	}{
		{"keys get a schema", "decode the key", appendingBy(jsonText), appendingBy(schema)},
		{"keys lose it", "decode the key", appendingBy(schema), appendingBy(jsonText)},
		{"values get a schema", "decode the value", appending(jsonText), appending(schema)},
		{"values lose it", "decode the value", appending(schema), appending(jsonText)},
		{"other bytes", "other bytes", appendingBy(v1), appendingBy(leadByte{"orders v2", '2'})},
		{"window size", "windows differ", windows(schema, time.Hour), windows(schema, 2*time.Hour)},
		{"keys of windows", "other bytes", windows(v1, time.Hour), windows(leadByte{"orders v2", '2'}, time.Hour)},
		{"only a name", "", windows(v1, time.Hour), windows(renamed, time.Hour)},
		{"name of a hash", "", appendingBy(leadByte{"hash a", '#'}), appendingBy(leadByte{"hash b", '#'})},
		{"conversion", "", appending(jsonText), appending(converted)},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := topologytest.New(t, jsonBuild(t, c.old))
			d.Input(words).SendAt(d.At(time.Hour), "k", "a")
			err := d.Upgrade(jsonBuild(t, c.next))
			d.Input(words).SendAt(d.At(time.Hour), "k", "b")
			if got := d.Output(texts).Map()["k"]; got != "ab" || c.refusal == "" && err != nil {
				t.Errorf("got %q, %v; want ab", got, err)
			}
			if c.refusal != "" {
				wantTypeRefused(t, err, c.refusal)
			}
		})
	}
}

func TestKeySerdeWithTheSameFirstWordLosesNoRowsInSilence(t *testing.T) {
	t.Parallel()
	v1, v2 := leadByte{"orders v1", '1'}, leadByte{"orders v2", '2'}
	for _, has := range []string{"disk and topic", "topic", "disk", "neither"} {
		t.Run(has, func(t *testing.T) {
			Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
				c := w.Config("app")
				w.version(appendingBy(v1), c, "k=a")
				if !strings.Contains(has, "disk") {
					c = w.Config("app")
				}
				if !strings.Contains(has, "topic") { // as after a release that records no formats
					_, err := w.Admin.DeleteTopic(w.T.Context(), shapesTopic)
					w.OK(err)
				}
				c.Kafka = []kgo.Opt{kgo.Dialer(w.Net.DialContext)}
				app, err := kolk.New(jsonBuild(t, appendingBy(v2)), c)
				w.OK(err)
				settings := host.Of(app).Settings()
				p, err := plan.Make(w.T.Context(), admin.Config{Config: settings.Cluster("cli")}, false)
				w.OK(err)
				isRefused := p.Stores[0].Verdict == plan.Refused
				if isRefused != strings.Contains(has, "topic") || !strings.Contains(fmt.Sprint(p), "rows do not fit") {
					w.T.Errorf("the plan is %+v", p)
				}
				r := w.Start(appendingBy(v2), c)
				if err := r.Started(); has == "neither" {
					r.wantTypeNotice("1 of its 1 newest rows do not fit")
					w.OK(r.Stop())
				} else if !errors.Is(err, kolk.ErrIncompatible) || !strings.Contains(err.Error(), "key=orders v1") {
					w.Send("words", "k=b")
					w.Settled("app", "words")
					w.wantAppended("k:ab")
					w.T.Fatalf("got %v, want a refusal", err)
				}
				w.version(appendingBy(v1), c, "k=b")
				w.wantAppended("k:ab")
				w.version(appendingBy(v2, store.Version(1)), c, "k=c")
				w.wantAppended("k:c")
			})
		})
	}
}

func TestRenamedSerdeGetsOneNotice(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		c, renamed := w.Config("app"), leadByte{"orders v2", '1'}
		w.version(appendingBy(leadByte{"orders v1", '1'}), c, "k=a")
		for _, want := range []bool{true, false} {
			r := w.Start(appendingBy(renamed), c).Ready()
			if got := fmt.Sprint(r.App.Health().Notices); strings.Contains(got, "key=orders v1") != want {
				w.T.Errorf("the notices are %s; want the old name: %v", got, want)
			}
			w.OK(r.Stop())
		}
		w.version(appendingBy(renamed), c, "k=b")
		w.wantAppended("k:ab")
	})
}

func TestNoKindOfStoreRefusesARenamedSerde(t *testing.T) {
	t.Parallel()
	var v1, renamed, v2 serde.Serde[string] = leadByte{"a b", '1'}, leadByte{"a c", '1'}, leadByte{"a d", '2'}
	d := topologytest.New(t, jsonBuild(t, everyJSONStore(v1, v1)))
	d.Input(topology.NewTopic("right", v1, v1)).SendAt(d.At(0), "k", "r")
	d.Input(topology.NewTopic("left", v1, v1)).SendAt(d.At(time.Second), "k", "a")
	d.Input(topology.NewTopic("left", v1, v1)).SendAt(d.At(time.Second), "alone", "b")
	if err := d.Upgrade(jsonBuild(t, everyJSONStore(renamed, renamed))); err != nil {
		t.Fatal(err)
	}
	wantTypeRefused(t, d.Upgrade(jsonBuild(t, everyJSONStore(v2, renamed))),
		`store "table"`, `store "window"`, `store "session"`, `store "seen"`, `store "versioned"`, `store "join-`)
}
