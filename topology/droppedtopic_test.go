package topology_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

func TestDroppedRecordsAreKeptUnlessTheTopologyChoosesOtherwise(t *testing.T) {
	topic := func(name string) topology.Topic[string, string] {
		return topology.NewTopic(name, serde.String(), serde.String())
	}
	type stream = topology.Stream[string, string]
	type table = topology.Table[string, string]
	first := func(order, _ string) string { return order }
	hopping := window.Hopping(10*time.Minute, time.Minute)
	for name, c := range map[string]struct {
		declare func(stream, table)
		want    []string
	}{
		"inner join": {func(s stream, rows table) { s.JoinTable(rows, first) },
			[]string{"tea no_row", "tea no_row", "jam no_row"}},
		"join as a filter": {func(s stream, rows table) {
			s.JoinTable(rows, first, topology.OnDrop(topology.Skip, processor.NoRow))
		}, nil},
		"OnDrop for another reason": {func(s stream, rows table) {
			s.JoinTable(rows, first, topology.OnDrop(topology.Skip, processor.NullKey))
		}, []string{"tea no_row", "tea no_row", "jam no_row"}},
		"left join": {func(s stream, rows table) {
			s.LeftJoinTable(rows, func(order string, _ *string) string { return order })
		}, nil},
		"join that waits": {func(s stream, rows table) { s.JoinTableWithin("early", rows, time.Second, first) },
			[]string{"tea no_row", "tea no_row", "jam no_row"}},
		"late for ten windows": {func(s stream, _ table) { s.GroupByKey().Windowed(hopping).Reduce("w", first) },
			[]string{"jam late"}},
		"own dead letter topic": {func(s stream, _ table) {
			s.GroupByKey().Windowed(hopping).Reduce("w", first, topology.OnDrop(topology.DeadLetter("late")))
		}, nil},
		"duplicate": {func(s stream, _ table) {
			s.Deduplicate("seen", 24*time.Hour, func(_, order string) string { return order })
		}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			b := topology.New()
			c.declare(b.Stream(topic("orders")), b.Table("rows", topic("rows"), store.FiniteKeys(9)))
			top, err := b.Build()
			if err != nil {
				t.Fatal(err)
			}
			d := topologytest.New(t, top)
			for i, order := range []string{"tea", "tea", "jam"} {
				d.Input(topic("orders")).SendAt(d.At(time.Duration(1-i/2)*time.Hour), "ann", order)
				d.Advance(time.Minute)
			}
			d.Input(topic("rows")).SendAt(d.At(2*time.Hour), "bo", "Oslo") // it ends the wait of a join
			d.Advance(time.Minute)
			var got []string
			for _, r := range d.DeadLetters("app-dropped-topic") {
				reason, _ := r.Headers.Get("kolk.reason")
				got = append(got, fmt.Sprintf("%s %s", r.Value, reason))
			}
			slices.Sort(got)
			if slices.Sort(c.want); !slices.Equal(got, c.want) {
				t.Errorf("kept %q, want %q", got, c.want)
			}
		})
	}
}
