package topology_test

import (
	"encoding/json/v2"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

type (
	// withCache loses its second field in JSON.
	withCache struct {
		N     int64
		cache int64
	}
	declaredCache struct {
		N     int64
		cache int64 `json:"-"`
	}
	exportedCache struct{ N, Cache int64 }

	embedsTime struct {
		time.Time
		N int64
	}
	ownMarshaler embedsTime
	// lenientCents is written as any number is.
	lenientCents int64
)

func (m ownMarshaler) MarshalJSON() ([]byte, error)  { return json.Marshal(m.N) }
func (m *ownMarshaler) UnmarshalJSON(b []byte) error { return json.Unmarshal(b, &m.N) }

func (c *lenientCents) UnmarshalJSON(b []byte) error {
	return json.Unmarshal([]byte(strings.Trim(string(b), `"`)), (*int64)(c))
}

// countingIn counts the visits of each user in the field n of an aggregate.
func countingIn[A any](s serde.Serde[A], n func(*A) *int64) func(*topology.Builder) {
	return func(b *topology.Builder) {
		b.Stream(pageVisits).GroupByKey().Aggregate("visits", s, someKeys, func(_, _ string, a A) A { *n(&a)++; return a }).
			MapValues(func(a A) int64 { return *n(&a) }).To(figureOut)
	}
}

func storing[A any]() func(*topology.Builder) {
	return countingIn(serde.JSON[A](), func(*A) *int64 { return new(int64) })
}

func TestUnexportedFieldOfAnAggregateIsRefusedAndTheRemediesKeepTheState(t *testing.T) {
	expectRefusal(t, storing[withCache](), "field cache of topology_test.withCache is not exported", `json:"-"`)

	type asStored struct{ N int64 } // it has the rows and the recorded fields of withCache
	for name, after := range map[string]func(*topology.Builder){
		"tag":    countingIn(serde.JSON[declaredCache](), func(a *declaredCache) *int64 { a.cache++; return &a.N }),
		"export": countingIn(serde.JSON[exportedCache](), func(a *exportedCache) *int64 { return &a.N }),
	} {
		t.Run(name, func(t *testing.T) {
			d := topologytest.New(t, withDefaults(t, countingIn(serde.JSON[asStored](), func(a *asStored) *int64 { return &a.N })))
			sendVisits(d, "aa")
			upgrade(t, d, withDefaults(t, after))
			d.Restart()
			sendVisits(d, "a")
			expectFigures(t, d, "map[a:3]")
		})
	}
}

func TestJSONTypesOfStoresAreJudged(t *testing.T) {
	type withError struct{ Err error }
	expectRefusal(t, storing[withError](), "interface error")
	expectRefusal(t, storing[embedsTime](), "embeds time.Time")
	expectRefusal(t, storing[map[string][]*withCache](), "field cache")
	for _, declare := range []func(*topology.Builder){
		storing[map[string]any](), storing[ownMarshaler](), storing[lenientCents](),
	} {
		withDefaults(t, declare)
	}
}

func TestOnlyWhatAFunctionHasMadeCanBeForgotten(t *testing.T) {
	type stream = topology.Stream[string, withCache]
	first := func(a, _ withCache) withCache { return a }
	for name, keep := range map[string]func(stream){
		"repartition topic": func(s stream) { s.Repartition("again") },
		"table":             func(s stream) { s.ToTable("t", someKeys).Store() },
		"waiting records":   func(s stream) { s.InOrder("sorted", time.Minute) },
		"join of streams":   func(s stream) { s.Join("j", s, window.Within(time.Minute), func(_, _ withCache) int64 { return 1 }) },
	} {
		t.Run(name, func(t *testing.T) {
			read := func(b *topology.Builder) stream { return b.Stream(topology.JSONTopic[withCache]("in")) }
			withDefaults(t, func(b *topology.Builder) { keep(read(b).FilterValues(func(v withCache) bool { return v.N > 0 })) })
			expectRefusal(t, func(b *topology.Builder) {
				keep(read(b).MapValues(func(v withCache) withCache { v.cache = v.N; return v }))
			}, "field cache")
		})
	}
	made := func(b *topology.Builder) stream {
		return b.Stream(pageVisits).MapValues(func(string) withCache { return withCache{} }).WithValue(serde.JSON[withCache]())
	}
	withDefaults(t, func(b *topology.Builder) { made(b).To(topology.JSONTopic[withCache]("out")) })
	withDefaults(t, func(b *topology.Builder) {
		made(b).GroupBy(func(string, withCache) string { return "all" }).Count("n", someKeys)
	})
	expectRefusal(t, func(b *topology.Builder) {
		b.Stream(topology.JSONTopic[withCache]("in")).GroupByKey().Reduce("first", someKeys, first)
	}, "field cache")
	expectRefusal(t, func(b *topology.Builder) {
		b.Stream(pageVisits).SelectKey(func(_, _ string) withCache { return withCache{} }).WithKey(serde.JSON[withCache]()).
			GroupByKey().Count("n", someKeys)
	}, "its keys of type")
	expectRefusal(t, func(b *topology.Builder) {
		own := store.NewKeyValue("own", serde.String(), serde.List(serde.JSON[withCache]()), someKeys)
		b.Stream(pageVisits).Process("count", func() visitCounter { return visitCounter{} }, own)
	}, "own: its values of type")
}
