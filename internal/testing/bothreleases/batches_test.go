//go:build scenarios

package bothreleases

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

var (
	batches = store.NewKeyValue("batches", serde.String(), serde.String(), bound)
	flushes = store.NewTimers("flushes", serde.String())
)

const maxBytes = 50_000

type batchContext = processor.Context[string, string]

type batcher struct{ timers *store.Timers[string] }

func (p *batcher) Init(ctx *batchContext) error {
	p.timers = ctx.Timers(flushes, processor.WallTime, func(key, _ string, at time.Time) error {
		p.flush(ctx, key, at)
		return nil
	})
	return nil
}

func (p *batcher) Process(ctx *batchContext, r processor.Record[string, string]) error {
	batch, isOpen := ctx.Store(batches).Get(r.Key)
	batch += r.Value
	ctx.Store(batches).Put(r.Key, batch)
	switch {
	case len(batch) >= maxBytes:
		p.flush(ctx, r.Key, r.Time) // also cancels the timer
	case !isOpen:
		p.timers.Set(r.Key, "flush", ctx.WallTime().Add(time.Second))
	}
	return nil
}

func (p *batcher) flush(ctx *batchContext, key string, at time.Time) {
	batch, _ := ctx.Store(batches).Get(key)
	ctx.Store(batches).Delete(key)
	p.timers.Cancel(key, "flush")
	ctx.Forward(processor.Record[string, string]{Key: key, Value: batch, Time: at})
}

func batched(s topology.Stream[string, string]) {
	s.Process("batch", func() *batcher { return new(batcher) }, batches, flushes).To(out)
}

// noise returns n values of 10 kB that do not compress well.
func noise(n int) (values []string) {
	random := rand.NewChaCha8([32]byte{})
	for range n {
		value := make([]byte, 5000)
		_, _ = random.Read(value) // it never fails
		values = append(values, fmt.Sprintf("%x", value))
	}
	return values
}

// expectBatches fails unless the output has the values in their order.
func expectBatches(w *apptest.World, values []string) {
	w.T.Helper()
	var got strings.Builder
	for _, r := range w.Read("out") {
		got.Write(r.Value)
	}
	if want := strings.Join(values, ""); got.String() != want {
		w.T.Errorf("the batches have %d bytes, and differ from the %d of the input", got.Len(), len(want))
	}
}

func TestBatchesAreSentInABacklog(t *testing.T) {
	apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		values := noise(152) // only the timer sends the last two
		w.SendN(len(values), func(i int) *kgo.Record { return record("in", "k", values[i], time.Now()) })
		r := w.Start(built(func(b *topology.Builder) {
			batched(b.Stream(in).Peek(func(_, _ string) { <-time.After(50 * time.Millisecond) }))
		}), w.Config("shop"))
		w.Wait(30 * time.Second)
		w.OK(r.Stop())
		expectBatches(w, values)
	})
}

func TestFullBatchesAreSentDuringAnOutageUpstream(t *testing.T) {
	apptest.Run(t, map[string]int32{"in": 2, "out": 1}, func(w *apptest.World) {
		w.SendN(1, func(int) *kgo.Record {
			return &kgo.Record{Topic: "in", Partition: 1, Key: []byte("other"), Value: []byte("down")}
		})
		w.Start(built(func(b *topology.Builder) {
			batched(b.Stream(in).TryMapValues(func(v string) (string, error) {
				if v == "down" {
					return "", &serde.Outage{Err: errors.New("the service is down")}
				}
				return v, nil
			}).Repartition("spread"))
		}), w.Config("shop"))
		values := noise(30)
		for _, value := range values {
			w.SendN(1, func(int) *kgo.Record { return record("in", "k", value, time.Now()) })
			w.Wait(2 * time.Second)
		}
		w.Wait(30 * time.Second)
		expectBatches(w, values)
	})
}
