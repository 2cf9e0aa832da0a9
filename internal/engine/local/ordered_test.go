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
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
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

// The branch with the processor makes the replay begin with a survey.
func TestUnreadRecordsOfASavepointAreNotLate(t *testing.T) {
	text := serde.String()
	b := topology.NewStrict(0)
	in := b.Stream(topology.NewTopic("in", text, text))
	in.Process("relay", func() relay { return relay{} }).WithKey(text).WithValue(text).Repartition("sorted").
		To(topology.NewTopic("out", text, text))
	in.Repartition("unsorted").GroupByKey().Windowed(window.Tumbling(time.Second).Grace(0)).Count("counts")
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	c, _ := config(t)
	c.Graph, c.Ranges, c.Offsets = graph.GraphOf(top), map[local.Partition]local.Range{}, map[local.Partition]local.Offset{}
	goal := local.Goal{Offsets: map[local.Partition]int64{}}
	for _, p := range []local.Partition{{Topic: "in"}, {Topic: "in", Number: 1}} {
		saved := meta.Meta{PartitionTime: 9000}
		c.Ranges[p], c.Offsets[p], goal.Offsets[p] = local.Range{From: 1, End: 1}, local.Offset{Next: 1, Metadata: saved.Encode()}, 1
	}
	c.Saved = func(local.Partition, func(*engine.Record) error) error { return nil }
	c.Unread = func(in *graph.Input, visit func(int32, *engine.Record) error) error {
		if in.IsSorted {
			return nil
		}
		of := func(at int64) *engine.Record { return &engine.Record{Key: []byte("a"), Value: []byte{}, Time: at} }
		return errors.Join(visit(0, of(9000)), visit(0, of(1000))) // two tasks have written them
	}
	windows := 0
	c.Row = func(int32, *state.Decl, []byte, []byte, int64) error {
		windows++
		return nil
	}
	r, err := local.Open(c)
	if err == nil {
		err = errors.Join(r.Advance(goal), r.Close())
	}
	if err != nil || windows != 2 {
		t.Errorf("%d windows have a count, want 2; %v", windows, err)
	}
}

type relay struct{}

func (relay) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	ctx.Forward(r)
	return nil
}
