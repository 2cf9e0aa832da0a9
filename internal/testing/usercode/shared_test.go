//go:build scenarios

package usercode

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// catalogue stands for data that all records refer to, and that a program compares by address.
var catalogue = doc{"v": "shared"}

func isCatalogue(v doc) bool {
	return reflect.ValueOf(v).Pointer() == reflect.ValueOf(catalogue).Pointer()
}

// interning decodes each value as the catalogue.
type interning struct{ serde.Serde[doc] }

func (interning) Decode([]byte) (doc, error) { return catalogue, nil }

func TestPureFunctionGetsSharedDataAndNoCopy(t *testing.T) {
	var calls []bool
	see := func(v doc) doc { calls = append(calls, isCatalogue(v)); return doc{} }
	first, second := func(v, _ doc) doc { return see(v) }, func(_, v doc) doc { return see(v) }
	enrich := func(doc) doc { return catalogue }
	enriched := func(b builder) stream { return b.Stream(left).MapValues(enrich) }
	windowed := func(b builder) topology.Windowed[string, doc] { return enriched(b).GroupByKey().Windowed(hopping) }
	is := func(v string) func(doc) bool { return func(d doc) bool { return d["v"] == v } }
	hour := window.Within(time.Hour)
	for name, c := range map[string]struct {
		input   string
		declare func(builder)
	}{
		"reduce":  {"ab", func(b builder) { windowed(b).Reduce("w", second) }},
		"ranking": {"a", func(b builder) { topology.WindowLast(windowed(b), "w", 1).Slots().MapValues(see) }},
		"held row": {"a.b1", func(b builder) {
			l, r := tables(b)
			l.MapValues(enrich).OnCommit().Join(r, first)
		}},
		"branches of a table": {"a", func(b builder) { l, _ := tables(b); l.MapValues(enrich).Join(l, first) }},
		"branches of a stream": {"ab", func(b builder) {
			s := b.Stream(left)
			s.FilterValues(is("a")).Join("j", s.FilterValues(is("b")).MapValues(enrich), hour, second)
		}},
		"serde": {"12a", func(b builder) {
			interned := topology.NewTopic("interned", serde.String(), serde.Serde[doc](interning{serde.JSON[doc]()}))
			b.Stream(left).To(interned)
			b.Stream(interned).Join("j", b.Stream(right), hour, first)
		}},
		"pattern": {"ab", func(b builder) {
			p := topology.First("a", is("shared")).Then("b", is("shared")).Within(time.Hour)
			enriched(b).Sequence("s", p, func(_ string, m topology.Match[doc]) doc { return see(m.At("b")) })
		}},
	} {
		t.Run(name, func(t *testing.T) {
			calls = nil
			drive(t, c.input, c.declare).wantsNotice("")
			if len(calls) == 0 || slices.Contains(calls, false) {
				t.Errorf("the calls that got the catalogue itself: %v", calls)
			}
		})
	}
}
