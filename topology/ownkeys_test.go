package topology_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

type remaker[K comparable] struct{}

func (remaker[K]) Process(ctx *processor.FixedKeyContext[K, string], r processor.FixedKeyRecord[K, string]) error {
	ctx.Forward(ctx.Record(r.Key(), r.Value, ctx.StreamTime()))
	return nil
}

func remake[K comparable](s topology.Stream[K, string]) {
	s.ProcessValues("remake", func() remaker[K] { return remaker[K]{} }).
		SelectKey(func(K, string) string { return "k" }).To(more)
}

func TestAProcessorOwnsTheKeysThatItGets(t *testing.T) {
	type stream = topology.Stream[string, string]
	hours := window.Tumbling(time.Hour)
	for name, declare := range map[string]func(stream){
		"another serde": func(s stream) { remake(s.WithKey(serde.JSON[string]())) },
		"JSON windows": func(s stream) {
			joined := s.GroupByKey().Windowed(hours).Reduce("hours", concat)
			remake(topology.WindowKeyed(joined.Stream()).WithKey(window.JSONKeySerde[string]()))
		},
		"slots in windows": func(s stream) {
			top := topology.WindowTop(s.GroupByKey().Windowed(hours), "top", 1, func(v string) int { return len(v) })
			remake(topology.WindowKeyed(top.Slots().Stream()))
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := topology.NewUnordered()
			declare(b.Stream(words).Repartition("again"))
			top, err := b.Build()
			if err != nil {
				t.Fatal(err)
			}
			d := topologytest.New(t, top, topologytest.Partitions(7))
			for key := range strings.FieldsSeq("a b c d e f") {
				d.Input(words).Send(key, "x")
			}
			if got := len(d.Records("more")); got != 6 {
				t.Errorf("%d records, want 6", got)
			}
		})
	}
}

// forger makes each record for the key in its value.
type forger struct{}

func (forger) Process(
	ctx *processor.FixedKeyContext[string, string], r processor.FixedKeyRecord[string, string],
) error {
	ctx.Forward(ctx.Record(r.Value, r.Value, ctx.StreamTime()))
	return nil
}

func TestAKeyOfAnotherTaskIsRefusedUnderAnotherSerde(t *testing.T) {
	for _, repartitions := range []bool{false, true} {
		b := topology.NewUnordered()
		s := b.Stream(words)
		if repartitions {
			s = s.Repartition("again")
		}
		s.WithKey(serde.JSON[string]()).ProcessValues("forge", func() forger { return forger{} }).To(more)
		top, err := b.Build()
		d := topologytest.Must(top, err, topologytest.Partitions(2))
		func() {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, "for a key of partition 1") {
					t.Errorf("repartitions: %v: got %s, want the key refused", repartitions, got)
				}
			}()
			d.Input(words).Send(aheadKey(0), aheadKey(1))
		}()
	}
}

func TestAProcessorOwnsKeysInTheSpellingOfAnotherProducer(t *testing.T) {
	type id struct{ ID int }
	for partition := range int32(2) { // kolk's spelling belongs to only one of them
		w := run(t, func(b *topology.Builder) {
			remake(b.Stream(topology.NewTopic("words", serde.JSON[id](), serde.String())).Repartition("again"))
		}, func(w *world) {
			w.partition, w.counts["app-again-repartition"], w.env.HasOtherProducers = partition, 2, true
		})
		w.send("words", `{"ID": 1}=x@1`)
		w.wants("more", "k=x@1")
	}
}
