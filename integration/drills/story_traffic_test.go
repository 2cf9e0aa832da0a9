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

// subscribers take turns, with one reading for each minute of event time.
const subscribers = 19

// visitor is a customer who has only extra readings. So no caller waits for one that fails.
const visitor = "visitor"

// bulkMinutes have two readings of c5 that the bug overcharges. Retention removes the first, and a
// part of the hour of the second.
var bulkMinutes = []int{5, 5 + 4*subscribers}

func minute(n int) time.Time { return time.Date(2023, 11, 14, 0, n, 0, 0, time.UTC) }

// traffic writes the story's input. Each record is in Kafka before the next is sent, so the
// guarantee of ordering covers them all. Between start and stop, use only the atomic fields.
type traffic struct {
	books    *books
	callers  *callers
	prefix   string
	producer *kgo.Client

	hasPartner    atomic.Bool
	departed      string    // a customer who sends no more
	next          int       // the minute of the next reading
	sent          []reading // to the topic usage
	lastPartition int32     // the highest that the producer has written to

	running  sync.WaitGroup
	stopping atomic.Bool
	err      error
}

func (t *traffic) start(ctx context.Context) {
	t.stopping.Store(false)
	t.running.Go(func() {
		for tick := time.Tick(200 * time.Millisecond); t.err == nil && !t.stopping.Load(); <-tick {
			t.err = t.step(ctx)
		}
	})
}

func (t *traffic) stop() error {
	t.stopping.Store(true)
	t.running.Wait()
	return t.err
}

// history writes the first prices, and three hours of usage.
func (t *traffic) history(ctx context.Context) error {
	if err := t.setAllPrices(ctx, 10); err != nil {
		return err
	}
	return t.steps(ctx, 3*60)
}

// untilHalfPast gives each customer a reading, and continues until half past an hour. All
// partitions have then closed the hours before it.
func (t *traffic) untilHalfPast(ctx context.Context) error {
	n := subscribers
	for (t.next+n)%60 != 30 {
		n++
	}
	return t.steps(ctx, n)
}

func (t *traffic) steps(ctx context.Context, n int) error {
	for range n {
		if err := t.step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// step sends the next reading. Now and then a duplicate or a new price comes first.
func (t *traffic) step(ctx context.Context) error {
	n := t.next
	r := reading{id: fmt.Sprint("r", n), customer: fmt.Sprint("c", n%subscribers),
		units: int64(1 + n*37%90), at: minute(n)}
	if r.customer == t.departed {
		t.next++
		return nil
	}
	if slices.Contains(bulkMinutes, n) {
		r.units = 2 * bulk
	}
	var err error
	switch n % 7 {
	case 3:
		retry := t.sent[max(0, len(t.sent)-40)] // so old that some span a deploy
		retry.at = r.at.Add(-time.Second)
		err = t.produce(ctx, "usage", retry.customer, retry.encode())
	case 6:
		err = t.setPrice(ctx, r.customer, int64(5+n%11))
	}
	if err != nil {
		return err
	}
	t.next++
	nth := t.books.addReading(r)
	if t.hasPartner.Load() && n%5 == 0 {
		return t.produce(ctx, "partner", r.customer, r.encode())
	}
	t.sent = append(t.sent, r)
	if n%3 == 0 && t.callers.send(ctx, r, nth) {
		return nil
	}
	// A failed request may have written the reading too. Deduplicate then drops one of them.
	return t.produce(ctx, "usage", r.customer, r.encode())
}

// extra sends a reading in place of the next one.
func (t *traffic) extra(ctx context.Context, customer string, units int64) (reading, error) {
	r := reading{id: fmt.Sprint("r", t.next), customer: customer, units: units, at: minute(t.next)}
	t.next++
	t.books.addReading(r)
	return r, t.produce(ctx, "usage", customer, r.encode())
}

func (t *traffic) setAllPrices(ctx context.Context, cents int64) error {
	for i := range subscribers {
		if err := t.setPrice(ctx, fmt.Sprint("c", i), cents); err != nil {
			return err
		}
	}
	return t.setPrice(ctx, visitor, cents)
}

func (t *traffic) setPrice(ctx context.Context, customer string, cents int64) error {
	p := price{customer, cents, minute(t.next).Add(-time.Second)}
	t.books.addPrice(p)
	value := fmt.Appendf(nil, `{"cents": %d, "since": %q}`, cents, p.since.Format(time.RFC3339))
	return t.produce(ctx, "prices", customer, value)
}

func (t *traffic) produce(ctx context.Context, topic, key string, value []byte) error {
	record := &kgo.Record{Topic: t.prefix + topic, Key: []byte(key), Value: value}
	err := t.producer.ProduceSync(ctx, record).FirstErr()
	t.lastPartition = max(t.lastPartition, record.Partition)
	return err
}

func (r reading) encode() []byte {
	return fmt.Appendf(nil, `{"id": %q, "units": %d, "at": %q}`, r.id, r.units, r.at.Format(time.RFC3339))
}
