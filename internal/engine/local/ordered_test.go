//go:build scenarios

package local_test

import (
	"errors"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// The event waits in the first of two repartition topics, whose task then gets no other record. The
// join must still get it before the later rows.
func TestRecordThatWaitsUpstreamIsNotOvertaken(t *testing.T) {
	text := serde.String()
	timeOf := func(_, v string) time.Time {
		at, _ := strconv.ParseInt(v, 10, 64)
		return time.UnixMilli(at)
	}
	rows := topology.NewTopic("rows", text, text).TimedBy(timeOf)
	for name, rows := range map[string]topology.Topic[string, string]{"sorted": rows, "in log order": rows.InLogOrder()} {
		b := topology.New()
		b.Stream(topology.NewTopic("in", text, text).TimedBy(timeOf)).Repartition("first").Repartition("second").
			JoinTable(b.Table("rows", rows, store.FiniteKeys(1)), func(_, row string) string { return row }).
			To(topology.NewTopic("out", text, text))
		top, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		times := map[local.Partition][]int64{{Topic: "in"}: {5000}, {Topic: "rows"}: {4000, 5500, 9000}}
		c, _ := config(t)
		c.Graph, c.Ranges = graph.GraphOf(top), make(map[local.Partition]local.Range)
		goal := local.Goal{Offsets: make(map[local.Partition]int64)}
		for p, all := range times {
			c.Ranges[p], goal.Offsets[p] = local.Range{End: int64(len(all))}, int64(len(all))
		}
		c.Fetch = func(p local.Partition, r local.Range) ([]engine.Record, int64, error) {
			key, at := []byte("a"), times[p][r.From] // the key stays in partition 0
			return []engine.Record{{Key: key, Value: strconv.AppendInt(nil, at, 10), Time: at, Offset: r.From}}, r.From + 1, nil
		}
		var got []string
		c.Output = func(_ string, rec engine.Record) error {
			got = append(got, string(rec.Value))
			return nil
		}
		r, err := local.Open(c)
		if err == nil {
			err = errors.Join(r.Advance(goal), r.Close())
		}
		if want := []string{"4000"}; err != nil || !slices.Equal(got, want) {
			t.Errorf("rows %s: the event has found %v, want %v; %v", name, got, want, err)
		}
	}
}

// The application has closed the last timeouts without a later record, as CloseIdle does.
func TestResultsOfTheLastTimersPassAllTopics(t *testing.T) {
	type stream = topology.Stream[string, string]
	text, one := serde.String(), store.FiniteKeys(1)
	in, out := topology.NewTopic("in", text, text), topology.NewTopic("out", text, text)
	for name, declare := range map[string]func(rings stream){
		"sorted": func(rings stream) { rings.Repartition("hop").To(out) },
		"count": func(rings stream) {
			rings.Repartition("hop").GroupByKey().Count("counts", one).MapValues(func(int64) string { return "" }).To(out)
		},
		"cycle": func(rings stream) {
			rings.FilterValues(func(string) bool { return false }).Merge(rings.Repartition("back")).To(out)
		},
	} {
		b := topology.NewStrict(0)
		declare(b.Stream(in).Process("alarm", func() *alarm { return new(alarm) }, alarms).
			FilterValues(func(v string) bool { return v == "ring" }).WithValue(text).WithKey(text))
		top, err := b.Build()
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		c, _ := config(t)
		first := local.Partition{Topic: "in"}
		c.Graph, c.Ranges = graph.GraphOf(top), map[local.Partition]local.Range{first: {End: 1}}
		c.Fetch = func(local.Partition, local.Range) ([]engine.Record, int64, error) {
			return []engine.Record{{Key: []byte("a"), Value: []byte("set"), Time: 1000}}, 1, nil
		}
		var got []int64
		c.Output = func(_ string, rec engine.Record) error {
			got = append(got, rec.Time)
			return nil
		}
		goal := local.Goal{Offsets: map[local.Partition]int64{first: 1},
			Clocks: map[string][]meta.Meta{"0_0": {{PartitionTime: 9000}}}}
		r, err := local.Open(c)
		if err == nil {
			err = errors.Join(r.Advance(goal), r.Close())
		}
		if want := []int64{1400}; err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: results at %v, want %v; %v", name, got, want, err)
		}
	}
}
