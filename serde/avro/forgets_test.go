package avro_test

import (
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

var microsIn, microsOut = topology.JSONTopic[int64]("calls"), topology.JSONTopic[int64]("busy")

// addingUp adds up microseconds in the field sum of an aggregate.
func addingUp[A any](s serde.Serde[A], sum func(*A) *time.Duration) (*topology.Topology, error) {
	b := topology.New()
	b.Stream(microsIn).GroupByKey().Aggregate("busy", s, few, func(_ string, n int64, a A) A {
		*sum(&a) += time.Duration(n) * time.Microsecond
		return a
	}).MapValues(func(a A) int64 { return sum(&a).Microseconds() }).To(microsOut)
	return b.Build()
}

func storingFrom[V, A any](in serde.Serde[V], s serde.Serde[A]) error {
	b := topology.New()
	b.Stream(topology.NewTopic("in", serde.String(), in)).GroupByKey().
		Aggregate("a", s, few, func(_ string, _ V, a A) A { return a })
	_, err := b.Build()
	return err
}

func TestStoreThatWouldChangeAValueIsRefused(t *testing.T) {
	type (
		busy   struct{ Sum time.Duration }
		last   struct{ At *time.Time }
		nested struct{ All []last }
		many   struct{ All []time.Duration }
		fine   struct {
			At time.Time `avro:"at,timestamp-micros"`
		}
		hidden   struct{ N, sum int64 }
		declared struct {
			N   int64
			sum int64 `avro:"-"`
		}
	)
	_, _ = hidden{}.sum, declared{}.sum
	reg, _ := registrytest.New()
	text := serde.String()
	for name, c := range map[string]struct {
		err  error
		want string
	}{
		"duration":          {storingFrom(text, avro.For[busy](reg)), "add time-millis to its tag"},
		"bare duration":     {storingFrom(text, avro.For[time.Duration](reg)), "registry.WithSchema"},
		"list of durations": {storingFrom(text, avro.For[many](reg)), "registry.WithSchema"},
		"time from JSON":    {storingFrom(serde.JSON[last](), avro.For[nested](reg)), "add timestamp-millis to its tag"},
		"time from micros":  {storingFrom(avro.For[fine](reg), avro.For[last](reg)), "add timestamp-millis to its tag"},
		"time from millis":  {storingFrom(avro.For[last](reg), avro.For[nested](reg)), ""},
		"tagged time":       {storingFrom(text, avro.For[fine](reg)), ""},
		"unexported":        {storingFrom(text, avro.For[hidden](reg)), "field sum of avro_test.hidden is not exported"},
		"declared":          {storingFrom(text, avro.For[declared](reg)), ""},
	} {
		if (c.err == nil) != (c.want == "") || c.err != nil && !strings.Contains(c.err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, c.err, c.want)
		}
	}
}

func TestDeclaredMillisecondsKeepTheStateAndTheSchema(t *testing.T) {
	reg, _ := registrytest.New()
	var before, after *topology.Topology
	var errBefore, errAfter error
	{
		type Busy struct {
			Sum time.Duration `avro:"sum"`
		}
		// The schema that is derived without a tag.
		const schema = `{"type":"record","name":"Busy","fields":[{"name":"sum","type":{"type":"int","logicalType":"time-millis"}}]}`
		before, errBefore = addingUp(avro.For[Busy](reg, registry.WithSchema(schema)), func(a *Busy) *time.Duration { return &a.Sum })
	}
	{
		type Busy struct {
			Sum time.Duration `avro:"sum,time-millis"`
		}
		after, errAfter = addingUp(avro.For[Busy](reg), func(a *Busy) *time.Duration { return &a.Sum })
	}
	if errBefore != nil || errAfter != nil {
		t.Fatal(errBefore, errAfter)
	}
	d := topologytest.New(t, before)
	for _, next := range []*topology.Topology{after, before, after} {
		d.Input(microsIn).Send("db", 2000)
		if err := d.Upgrade(next); err != nil {
			t.Fatal(err)
		}
		d.Restart()
	}
	d.Input(microsIn).Send("db", 2000)
	if got := d.Output(microsOut).Map()["db"]; got != 8000 {
		t.Errorf("got %d µs, want 8000", got)
	}
}

func TestStoreWithMicrosecondsAddsUpShortDurations(t *testing.T) {
	type Busy struct {
		Sum time.Duration `avro:"sum,time-micros"`
	}
	reg, _ := registrytest.New()
	top, err := addingUp(avro.For[Busy](reg), func(a *Busy) *time.Duration { return &a.Sum })
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, top)
	for range 10 {
		d.Input(microsIn).Send("db", 400)
	}
	if got := d.Output(microsOut).Map()["db"]; got != 4000 {
		t.Errorf("got %d µs, want 4000", got)
	}
}
