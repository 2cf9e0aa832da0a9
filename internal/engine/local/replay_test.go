//go:build scenarios

package local_test

import (
	"errors"
	"fmt"
	"log/slog"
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
	"github.com/kolkstreams/kolk/store/memstore"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

const keys, memory = 20_000, 1 << 20

// config has two partitions with each key once. The job joins the numbers of a key's partitions.
func config(t *testing.T) (local.Config, local.Goal) {
	b, text := topology.NewUnordered(), serde.String()
	b.Stream(topology.NewTopic("in", text, text)).Repartition("moved").GroupByKey().
		Reduce("joined", store.FiniteKeys(keys), func(a, b string) string { return a + b }).
		To(topology.NewTopic("out", text, text))
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	first, second := local.Partition{Topic: "in"}, local.Partition{Topic: "in", Number: 1}
	return local.Config{
		Graph: graph.GraphOf(top), Memory: memory,
		Env: engine.Env{App: "app", Context: t.Context(), Log: slog.New(slog.DiscardHandler),
			Partitions: func(string) int32 { return 2 }, Wall: func() int64 { return 1 << 40 }},
		Disk:   func() (state.Backend, error) { return memstore.New(), nil },
		Ranges: map[local.Partition]local.Range{first: {End: keys}, second: {End: keys}},
		Fetch: func(p local.Partition, r local.Range) (recs []engine.Record, next int64, _ error) {
			for next = r.From; next < min(r.End, r.From+100); next++ {
				recs = append(recs, engine.Record{Key: fmt.Append(nil, next), Value: fmt.Append(nil, p.Number),
					Time: 2*next + (next+int64(p.Number))%2, Offset: next})
			}
			return recs, next, nil
		},
	}, local.Goal{Offsets: map[local.Partition]int64{first: keys, second: keys}}
}

func TestReplayKeepsItsOrderAndItsMemory(t *testing.T) {
	want := [2]string{"01", "10"}
	c, goal := config(t)
	var r *local.Replay
	var right, queued, mostQueued, mostUsed int64
	c.Sent = func(*graph.Input, engine.Record, local.Origin) { queued++ }
	c.Output = func(_ string, rec engine.Record) error {
		if key, _ := strconv.Atoi(string(rec.Key)); string(rec.Value) == want[key%2] {
			right++
		}
		queued, mostQueued, mostUsed = queued-1, max(mostQueued, queued), max(mostUsed, r.Env.Budget.Used())
		return nil
	}
	r, err := local.Open(c)
	if err == nil {
		err = errors.Join(r.Advance(goal), r.Close())
	}
	if err != nil || right != keys || mostQueued > 1000 || mostUsed > memory/2 {
		t.Errorf("%d right keys, %d queued records, %d bytes of state; %v", right, mostQueued, mostUsed, err)
	}
}

func TestNoPolicySkipsTheErrorOfAHook(t *testing.T) {
	c, goal := config(t)
	full := errors.New("the disk is full")
	c.Env.OnProduce.Kind, c.Env.OnProcess.Kind = graph.Skip, graph.Skip
	c.Output = func(string, engine.Record) error { return full }
	r, err := local.Open(c)
	if err == nil {
		err = errors.Join(r.Advance(goal), r.Close())
	}
	if !errors.Is(err, full) {
		t.Errorf("got %v", err)
	}
}

var alarms = store.NewTimers("alarms", serde.String())

// alarm passes records on, and rings 400 ms after one with the value "set".
type alarm struct{ timers *store.Timers[string] }

func (a *alarm) Init(ctx *processor.Context[string, string]) error {
	a.timers = ctx.Timers(alarms, processor.StreamTime, func(key, _ string, at time.Time) error {
		ctx.Forward(processor.Record[string, string]{Key: key, Value: "ring", Time: at})
		return nil
	})
	return nil
}

func (a *alarm) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	if r.Value == "set" {
		a.timers.Set(r.Key, "ring", r.Time.Add(400*time.Millisecond))
	}
	ctx.Forward(r)
	return nil
}

// The timer of 500 lies before the record of 1000, which is decoded early. That is no reason to
// take the record of 300 before another task has taken that of 200.
func TestTimerBeforeARecordDoesNotMoveItsTaskAhead(t *testing.T) {
	b, text := topology.NewUnordered(), serde.String()
	b.Stream(topology.NewTopic("a", text, text)).Merge(b.Stream(topology.NewTopic("b", text, text))).
		Process("alarm", func() *alarm { return new(alarm) }, alarms).To(topology.NewTopic("out", text, text))
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	times := map[local.Partition][]int64{{Topic: "a"}: {1000}, {Topic: "b"}: {100, 300}, {Topic: "a", Number: 1}: {200}}
	c, goal := config(t)
	c.Graph = graph.GraphOf(top)
	for p, all := range times {
		c.Ranges[p], goal.Offsets[p] = local.Range{End: int64(len(all))}, int64(len(all))
	}
	c.Fetch = func(p local.Partition, r local.Range) ([]engine.Record, int64, error) {
		rec := engine.Record{Key: []byte("k"), Value: []byte("x"), Time: times[p][r.From], Offset: r.From}
		if rec.Time == 100 {
			rec.Value = []byte("set")
		}
		return []engine.Record{rec}, r.From + 1, nil
	}
	var got []int64
	c.Output = func(_ string, rec engine.Record) error { got = append(got, rec.Time); return nil }
	r, err := local.Open(c)
	if err == nil {
		err = errors.Join(r.Advance(goal), r.Close())
	}
	if want := []int64{100, 200, 300, 500, 1000}; err != nil || !slices.Equal(got, want) {
		t.Errorf("results at %v, want %v; %v", got, want, err)
	}
}

// InOrder delays the records, so the clock of the windows goes by surveys, and may lag.
func TestClocksFollowRecordsInFlightNoFurtherThanTheApplication(t *testing.T) {
	b, text := topology.NewStrict(0), serde.String()
	b.Stream(topology.NewTopic("in", text, text)).InOrder("sorted", 0).Repartition("moved").GroupByKey().
		Windowed(window.Tumbling(time.Second).Grace(0)).Count("counts").Final().
		ByKey(func(window.Key[string], int64) string { return "" }).To(topology.NewTopic("out", text, text))
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	c, _ := config(t)
	c.Graph, c.Env.Partitions = graph.GraphOf(top), func(string) int32 { return 1 }
	c.Fetch = func(_ local.Partition, r local.Range) ([]engine.Record, int64, error) {
		rec := engine.Record{Key: []byte("k"), Value: []byte("x"), Time: 1000 * r.From, Offset: r.From}
		return []engine.Record{rec}, r.From + 1, nil
	}
	in := local.Partition{Topic: "in"}
	// run returns the number of closed windows, and the clocks.
	run := func(records int64, goal local.Goal) (closed int, clocks map[string][]meta.Meta) {
		c.Ranges = map[local.Partition]local.Range{in: {End: records}}
		goal.Offsets = map[local.Partition]int64{in: records}
		c.Output = func(string, engine.Record) error { closed++; return nil }
		r, err := local.Open(c)
		if err != nil {
			t.Fatal(err)
		}
		err = r.Advance(goal)
		clocks = make(map[string][]meta.Meta)
		for task := range r.Tasks {
			for _, o := range task.Offsets() {
				m, decodeErr := meta.DecodeMeta(o.Metadata)
				clocks[task.ID], err = append(clocks[task.ID], m), errors.Join(err, decodeErr)
			}
		}
		if err := errors.Join(err, r.Close()); err != nil {
			t.Fatal(err)
		}
		return closed, clocks
	}
	_, early := run(2, local.Goal{})
	want, lagging := run(5, local.Goal{})
	_, all := run(9, local.Goal{})
	early["0_0"] = all["0_0"] // only the task of the windows lags
	got, _ := run(9, local.Goal{Clocks: early, Passed: lagging, Before: new(int64(engine.Never))})
	if got != want || want != 4 {
		t.Errorf("%d windows are closed, and %d in the application; want 4", got, want)
	}
}
