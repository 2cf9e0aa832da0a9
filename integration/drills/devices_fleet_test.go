//go:build drills

package drills

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The habits of the meters. Each has one. All but the quiet one take a reading every two seconds,
// and fall silent once in 40 seconds.
const (
	punctual  = iota
	late      // uploads after four seconds
	offline   // uploads nothing for six seconds, and then all at once
	repeating // uploads each reading twice
	fast      // dates some readings five minutes ahead
	slow      // dates some readings an hour behind
	household // moves out, and is erased
	quiet     // takes a reading every 50 seconds, and is alone in its partition
	habits
)

// rowDelay is the time from a change of a meter's site until its row reaches Kafka.
const rowDelay = 3 * time.Second

// fleet writes the input of the example. The Kafka timestamp of a record is when it is due there.
type fleet struct {
	ids         [habits]string
	producer    atomic.Pointer[kgo.Client]
	hasMovedOut atomic.Bool // the household takes no more readings
	pending     []*kgo.Record

	running  sync.WaitGroup
	stopping atomic.Bool

	mu   sync.Mutex
	sent []*kgo.Record
	err  error
}

func newFleet(producer *kgo.Client) *fleet {
	f := new(fleet)
	f.producer.Store(producer)
	partitioner := kgo.StickyKeyPartitioner(nil).ForTopic("")
	for n, habit := 0, 0; habit < habits; n++ {
		id := fmt.Sprint("m", n)
		if isInLast := partitioner.Partition(&kgo.Record{Key: []byte(id)}, 4) == 3; isInLast == (habit == quiet) {
			f.ids[habit] = id
			habit++
		}
	}
	return f
}

// install gives each meter its first site.
func (f *fleet) install(at time.Time) {
	for habit := range habits {
		f.move(habit, at)
	}
}

func (f *fleet) move(habit int, at time.Time) {
	site := []string{"mill", "dock", "yard"}[(at.Unix()/45+int64(habit))%3]
	f.queue("meters", habit, at.Add(rowDelay), fmt.Sprintf(`{"Site": %q, "Since": %q}`, site, at.Format(time.RFC3339)))
}

func (f *fleet) queue(topic string, habit int, arrives time.Time, value string) {
	record := &kgo.Record{Topic: topic, Key: []byte(f.ids[habit]), Value: []byte(value), Timestamp: arrives}
	f.pending = append(f.pending, record)
}

// act queues what a meter does in one second.
func (f *fleet) act(habit int, now time.Time) {
	s := now.Unix() + 7*int64(habit) // so that the meters do not act in step
	if habit < household && s%45 == 0 {
		f.move(habit, now)
	}
	isDue := s%2 == 0 && s%40 >= 8
	switch habit {
	case quiet:
		isDue = now.Unix()%50 == 0
	case household:
		isDue = isDue && !f.hasMovedOut.Load()
	}
	if !isDue {
		return
	}
	at, delays := now, []time.Duration{0}
	hasWrongClock := s%120 == 30 // rare enough to raise no alert
	switch {
	case habit == late:
		delays[0] = 4 * time.Second
	case habit == offline && s%30 < 6:
		delays[0] = time.Duration(6-s%30) * time.Second
	case habit == repeating:
		delays = append(delays, 3*time.Second)
	case habit == fast && hasWrongClock:
		at = now.Add(5 * time.Minute)
	case habit == slow && hasWrongClock:
		at = now.Add(-time.Hour)
	}
	value := fmt.Sprintf(`{"Number": %d, "Wh": %d, "At": %q}`, now.Unix(), 1+s*337%1500, at.Format(time.RFC3339))
	for _, delay := range delays {
		f.queue("readings", habit, now.Add(delay), value)
	}
}

// history writes what the fleet has done in a past period.
func (f *fleet) history(ctx context.Context, from, until time.Time) error {
	for now := from; now.Before(until); now = now.Add(time.Second) {
		for habit := range habits {
			f.act(habit, now)
		}
	}
	return f.send(ctx, until)
}

// rest queues a past period in which only the quiet meter acts, and that once in ten minutes.
func (f *fleet) rest(from, until time.Time) {
	for now := from; now.Before(until); now = now.Add(10 * time.Minute) {
		f.act(quiet, now)
	}
}

// send writes the records that are due before a time.
func (f *fleet) send(ctx context.Context, until time.Time) error {
	slices.SortStableFunc(f.pending, func(a, b *kgo.Record) int { return a.Timestamp.Compare(b.Timestamp) })
	n, _ := slices.BinarySearchFunc(f.pending, until, func(r *kgo.Record, t time.Time) int {
		return r.Timestamp.Compare(t)
	})
	due := f.pending[:n:n]
	f.pending = f.pending[n:]
	err := f.producer.Load().ProduceSync(ctx, due...).FirstErr()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.sent = append(f.sent, due...)
	return err
}

// start continues the history by the wall clock.
func (f *fleet) start(ctx context.Context, from time.Time) {
	f.running.Go(func() {
		var err error
		for now := from; err == nil && !f.stopping.Load(); now = now.Add(time.Second) {
			<-time.After(time.Until(now))
			err = f.history(ctx, now, now.Add(time.Second))
			// Results may then differ from the batch without a fault of kolk.
			if behind := time.Since(now); err == nil && behind > connectorLag-rowDelay {
				err = fmt.Errorf("the fleet is %v behind the clock; run the drill on a machine with less load", behind)
			}
		}
		if err == nil {
			err = f.send(ctx, time.Now().Add(time.Minute))
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		f.err = err
	})
}

// stop returns when all that the meters have taken is in Kafka.
func (f *fleet) stop() {
	f.stopping.Store(true)
	f.running.Wait()
}

// log returns all records that were written, and the error that has ended the traffic.
func (f *fleet) log() ([]*kgo.Record, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.sent), f.err
}
