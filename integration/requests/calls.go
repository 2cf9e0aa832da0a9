package requests

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// Call sends a new key, and returns when its committed count is known. It fails unless that is 1.
type Call func(ctx context.Context, key string) error

// Counts builds a topology that counts each key, and again behind each of hops repartition topics.
// The function returns the Call of an application that runs it.
func Counts(topic string, hops int) (*topology.Topology, func(*kolk.App) Call, error) {
	t, many := topology.New(), store.FiniteKeys(1e6)
	in := topology.NewTopic(topic, serde.String(), serde.Int64())
	counts := t.Stream(in).GroupByKey().Count("counts", many)
	for i := range hops {
		counts = EachCount(counts).GroupBy(func(k string, _ int64) string { return k + "+" }).
			Count(fmt.Sprint("hop", i), many)
	}
	handle := counts.Store()
	top, err := t.Build()
	return top, func(app *kolk.App) Call {
		reader := app.Store(handle)
		return func(ctx context.Context, key string) error {
			token, err := app.Send(ctx, in, key, 0)
			if err != nil {
				return err
			}
			n, _, err := reader.Get(store.After(ctx, token), key+strings.Repeat("+", hops))
			if err == nil && n != 1 {
				return fmt.Errorf("key %s has the count %d", key, n)
			}
			return err
		}
	}, err
}

// EachCount returns the updates of a count as events, which a further aggregate may take.
func EachCount(counts topology.Table[string, int64]) topology.Stream[string, int64] {
	return counts.Changes(func(_ string, c topology.Change[int64]) int64 { return *c.New }).WithValue(serde.Int64())
}

// ThroughTopics returns the Call of an application that answers in an output topic. The client must
// consume the committed records of that topic. It is polled until ctx ends.
func ThroughTopics(ctx context.Context, client *kgo.Client, in string, hops int) Call {
	var waiting sync.Map
	go func() {
		for ctx.Err() == nil {
			for r := range client.PollFetches(ctx).RecordsAll() {
				answer, isAwaited := waiting.LoadAndDelete(string(r.Key))
				if isAwaited {
					answer.(chan []byte) <- r.Value
				}
			}
		}
	}()
	return func(ctx context.Context, key string) error {
		answer := make(chan []byte, 1)
		waiting.Store(key+strings.Repeat("+", hops), answer)
		err := client.ProduceSync(ctx, &kgo.Record{Topic: in, Key: []byte(key), Value: make([]byte, 8)}).FirstErr()
		if err != nil {
			return err
		}
		select {
		case count := <-answer:
			if len(count) != 8 || binary.BigEndian.Uint64(count) != 1 {
				return fmt.Errorf("key %s has the count %#x", key, count)
			}
			return nil
		case <-ctx.Done():
			return fmt.Errorf("key %s has no count: %w", key, context.Cause(ctx))
		}
	}
}

// Load makes calls at a fixed rate, however long they take.
type Load struct {
	Rate           int // calls a second
	WarmUp, Length time.Duration
	// Meter, if set, is called after the warm-up, and its result when the last call has begun.
	Meter func() (stop func())
}

// Latency is measured from the time at which a call was due.
type Latency struct {
	Median, P99 time.Duration
	Calls       int // including those that were not measured
}

// Measure applies the load. It fails if any call does.
func (l Load) Measure(ctx context.Context, call Call) (Latency, error) {
	err := call(ctx, "first")
	if err != nil {
		return Latency{}, err
	}
	step := time.Second / time.Duration(l.Rate)
	skipped := int(l.WarmUp / step)
	took := make([]time.Duration, skipped+int(l.Length/step))
	calls, ctx := errgroup.WithContext(ctx)
	began, stop := time.Now(), func() {}
	for i := range took {
		due := began.Add(time.Duration(i) * step)
		select {
		case <-time.After(time.Until(due)):
		case <-ctx.Done():
			return Latency{}, context.Cause(ctx)
		}
		if i == skipped && l.Meter != nil {
			stop = l.Meter()
		}
		calls.Go(func() error {
			err := call(ctx, fmt.Sprint(i))
			took[i] = time.Since(due)
			return err
		})
	}
	stop()
	err = calls.Wait()
	sorted := slices.Sorted(slices.Values(took[skipped:]))
	return Latency{Median: sorted[len(sorted)/2], P99: sorted[len(sorted)*99/100], Calls: 1 + len(took)}, err
}
