//go:build scenarios

package cost

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/store/memstore"
	"github.com/kolkstreams/kolk/topology"
)

// discard is a sink that throws all records away.
type discard struct{}

func (discard) Emit(string, int32, []byte, []byte, int64, []engine.Header) error { return nil }

// pipe is a task that gets prepared records.
type pipe struct {
	task *engine.Task
	recs []engine.Record
	next int64
}

func newPipe(tb testing.TB, policy graph.Policy, declare func(b *topology.Builder)) *pipe {
	b := topology.NewUnordered()
	declare(b)
	top, err := b.Build()
	if err != nil {
		tb.Fatal(err)
	}
	return openPipe(tb, policy, graph.GraphOf(top).Subs[0], nil)
}

func openPipe(tb testing.TB, policy graph.Policy, sub *graph.Sub, plan *progress.Plan) *pipe {
	task, err := engine.Open(sub, 0,
		engine.Env{App: "app", Plan: plan, Context: context.Background(), Log: slog.New(slog.DiscardHandler), Output: discard{},
			Partitions: func(string) int32 { return 8 }, Disk: memstore.New(), Memory: memstore.New(), Wall: func() int64 { return 0 }, OnProcess: policy, OnProduce: policy})
	if err != nil {
		tb.Fatal(err)
	}
	task.Start(0, 0, 0, meta.Meta{PartitionTime: -1})
	if err := task.Begin(); err != nil {
		tb.Fatal(err)
	}
	return &pipe{task: task}
}

// batch is the number of records that a pipe gets at a time.
const batch = 500

// prepare makes records with int64 values. Their keys are n different int64s.
func (p *pipe) prepare(n int) {
	p.recs = make([]engine.Record, batch)
	for i := range p.recs {
		p.recs[i].Key = binary.BigEndian.AppendUint64(nil, uint64(i%n))
		p.recs[i].Value = binary.BigEndian.AppendUint64(nil, uint64(i))
		p.recs[i].Time = int64(i)
	}
}

// process sends one batch through the task.
func (p *pipe) process(tb testing.TB) {
	for i := range p.recs {
		p.recs[i].Offset = p.next
		p.next++
	}
	p.task.Add(0, p.recs, p.next, p.next)
	for {
		did, err := p.task.Process(0)
		if err != nil {
			tb.Fatal(err)
		}
		if !did {
			return
		}
	}
}

func (p *pipe) commit(tb testing.TB) {
	err := p.task.Flush(func(*state.Decl, []byte, []byte, int64) error { return nil })
	if err == nil {
		err = p.task.Committed()
	}
	if err != nil {
		tb.Fatal(err)
	}
}

var (
	numbers = topology.NewTopic("numbers", serde.Int64(), serde.Int64())
	few     = store.FiniteKeys(100)
	words   = topology.NewTopic("words", serde.String(), serde.String())
	sums    = topology.NewTopic("sums", serde.Int64(), serde.Int64())
)

func counting(b *topology.Builder) {
	b.Stream(numbers).
		Filter(func(_, v int64) bool { return v >= 0 }).
		MapValues(func(v int64) int64 { return v + 1 }).
		GroupByKey().
		Count("count", store.FiniteKeys(1000)).
		To(sums)
}

type (
	record      = processor.Record[int64, int64]
	fixedRecord = processor.FixedKeyRecord[int64, int64]

	passRecords struct{}
	passValues  struct{}
)

func (passRecords) Process(ctx *processor.Context[int64, int64], r record) error {
	ctx.Forward(r)
	return nil
}

func (passValues) Process(ctx *processor.FixedKeyContext[int64, int64], r fixedRecord) error {
	ctx.Forward(r)
	return nil
}

// Operators process a record without an allocation, whatever the error policy is.
func TestNoAllocations(t *testing.T) {
	for _, c := range []struct {
		name    string
		declare func(b *topology.Builder)
	}{
		{"count", counting},
		{"stateless", func(b *topology.Builder) {
			split := b.Stream(numbers).Peek(func(_, _ int64) {}).SelectKey(func(_, v int64) int64 { return v }).
				Map(func(k, v int64) (int64, int64) { return v, k }).MapWithKey(func(k, v int64) int64 { return k + v }).Split()
			odd := split.Branch("odd", func(_, v int64) bool { return v%2 == 1 })
			odd.Merge(split.Rest()).To(sums)
		}},
		{"processor", func(b *topology.Builder) {
			b.Stream(numbers).Process("pass", func() passRecords { return passRecords{} }).Stream.To(sums)
		}},
		{"processor of values", func(b *topology.Builder) {
			b.Stream(numbers).ProcessValues("pass", func() passValues { return passValues{} }).Stream.To(sums)
		}},
		{"whole records", func(b *topology.Builder) {
			b.Stream(numbers).FilterRecord(func(r record) bool { return r.Value >= 0 }).
				MapRecord(func(r record) record { return r }).MapRecordValues(func(r fixedRecord) fixedRecord { return r }).To(sums)
		}},
		{"aggregate", func(b *topology.Builder) {
			b.Stream(numbers).GroupByKey().Aggregate("sum", serde.Int64(), store.FiniteKeys(1000), func(_, v, sum int64) int64 { return sum + v }).
				Filter(func(_, sum int64) bool { return sum%2 == 0 }).MapValues(func(sum int64) int64 { return -sum }).To(sums)
		}},
		{"table", func(b *topology.Builder) {
			b.Table("t", numbers, store.FiniteKeys(1000)).GroupBy(func(k, v int64) (int64, int64) { return v, k }).Count("by-value", store.FiniteKeys(1000))
		}},
		{"unchanged", func(b *topology.Builder) {
			b.Table("t", numbers, store.FiniteKeys(1000)).MapValues(func(v int64) int64 { return v / 100 }).SkipUnchanged().To(sums)
		}},
		{"join", func(b *topology.Builder) {
			t := b.Table("t", numbers, store.FiniteKeys(1000))
			b.Stream(numbers).JoinTable(t, func(v, row int64) int64 { return v - row }).To(sums)
		}},
	} {
		for _, policy := range []graph.Policy{{Kind: graph.Stop}, {Kind: graph.Skip}} {
			t.Run(fmt.Sprintf("%s/%d", c.name, policy.Kind), func(t *testing.T) {
				p := newPipe(t, policy, c.declare)
				p.prepare(50)
				p.process(t)
				p.commit(t)
				p.process(t)
				// The queue allocates a few times per batch.
				if n := testing.AllocsPerRun(10, func() { p.process(t) }); n > 5 {
					t.Errorf("%v allocations for %d records", n, batch)
				}
			})
		}
	}
}

// Each record passes a filter, MapValues, a count and a sink. There is a commit every 500 records.
func BenchmarkCount(b *testing.B) {
	for _, keys := range []int{50, 500} {
		b.Run(fmt.Sprint(keys), func(b *testing.B) {
			p := newPipe(b, graph.Policy{}, counting)
			p.prepare(keys)
			b.ReportAllocs()
			for i := 0; i < b.N; i += batch {
				p.process(b)
				p.commit(b)
			}
		})
	}
}

// There is a commit every 500 records.
func BenchmarkHeldUntilCommit(b *testing.B) {
	names := make([]string, batch)
	for i := range names {
		names[i] = fmt.Sprint("customer-", i)
	}
	for what, declare := range map[string]func(*topology.Builder){
		"HotKeys/int64": func(b *topology.Builder) {
			b.Stream(numbers).GroupBy(func(k, _ int64) int64 { return k }, topology.HotKeys()).Count("c", few)
		},
		"HotKeys/string": func(b *topology.Builder) {
			b.Stream(numbers).GroupBy(func(k, _ int64) string { return names[k] }, topology.HotKeys()).Count("c", few)
		},
		"OnCommit": func(b *topology.Builder) { b.Table("t", numbers, few).OnCommit().To(sums) },
		"GroupBy": func(b *topology.Builder) {
			b.Table("t", numbers, few).GroupBy(func(k, v int64) (int64, int64) { return k, v }).Count("c", few)
		},
	} {
		for _, keys := range []int{5, batch} {
			b.Run(fmt.Sprint(what, "/", keys), func(b *testing.B) {
				p := newPipe(b, graph.Policy{}, declare)
				p.prepare(keys)
				b.ReportAllocs()
				for i := 0; i < b.N; i += batch {
					p.process(b)
					if err := p.task.Prepare(); err != nil {
						b.Fatal(err)
					}
					p.commit(b)
				}
			})
		}
	}
}
