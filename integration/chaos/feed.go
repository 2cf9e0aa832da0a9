package chaos

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Feeder produces the input of a job at a steady rate, until it is stopped. Nobody else may use the
// job meanwhile.
type Feeder struct {
	client *kgo.Client
	stop   chan struct{}
	done   chan struct{}

	sent  int64
	mu    sync.Mutex
	err   error
	acked int64
}

// produceAll writes records and waits for all acknowledgements.
func produceAll(ctx context.Context, client *kgo.Client, records []*kgo.Record) error {
	if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return fmt.Errorf("produce: %w", err)
	}
	return nil
}

const tick = 20 * time.Millisecond

// ahead is how many records may wait for their acknowledgement. If brokers are down, producing
// stops at this number. So topics that come back one by one are not far apart in event time.
const ahead = 2000

// Feed starts to produce records at a rate, in records per second.
func Feed(client *kgo.Client, j Job, perSecond int) *Feeder {
	return startFeeder(client, j.Next, perSecond)
}

// feedInOrder is Feed, but a record waits until all those of earlier event times are acknowledged.
// So none reaches Kafka after a later one, even if its partition has no leader for a while.
func feedInOrder(client *kgo.Client, j Job, perSecond int) *Feeder {
	var last time.Time
	return startFeeder(client, func() *kgo.Record {
		r := j.Next()
		if r.Timestamp.After(last) {
			_ = client.Flush(context.Background()) // fails only when its context ends
		}
		last = r.Timestamp
		return r
	}, perSecond)
}

func startFeeder(client *kgo.Client, next func() *kgo.Record, perSecond int) *Feeder {
	f := &Feeder{client: client, stop: make(chan struct{}), done: make(chan struct{})}
	go func() {
		defer close(f.done)
		ticker := time.NewTicker(tick)
		defer ticker.Stop()
		began := time.Now()
		for {
			select {
			case <-f.stop:
				return
			case <-ticker.C:
			}
			due := int64(time.Since(began).Seconds() * float64(perSecond))
			due = min(due, f.sent+ahead) // next may be slow, and Stop waits for this loop
			for ; f.sent < due && f.sent < f.settled()+ahead; f.sent++ {
				client.Produce(context.Background(), next(), f.acknowledged)
			}
		}
	}()
	return f
}

func (f *Feeder) acknowledged(_ *kgo.Record, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.acked++
	if f.err == nil && err != nil {
		f.err = err
	}
}

func (f *Feeder) settled() int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.acked
}

// Stop stops producing, and waits until all records are acknowledged.
func (f *Feeder) Stop(ctx context.Context) error {
	close(f.stop)
	select {
	case <-f.done:
	case <-ctx.Done():
		return fmt.Errorf("produce the input: %w", ctx.Err())
	}
	err := f.client.Flush(ctx)
	f.mu.Lock()
	defer f.mu.Unlock()
	if err = errors.Join(err, f.err); err != nil {
		return fmt.Errorf("produce the input: %w", err)
	}
	return nil
}
