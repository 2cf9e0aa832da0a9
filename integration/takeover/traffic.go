package takeover

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// RowBytes is the size of a row, and Rate the number of records a second, while pauses are measured.
const RowBytes, Rate = 200, 1000

// traffic writes the input of the scenario tally, and reads and verifies its committed output.
type traffic struct {
	client *kgo.Client
	fail   context.CancelCauseFunc
	random *rand.ChaCha8

	mu         sync.Mutex
	sent, seen []uint32 // by key
	missing    int      // records without a result
	arrived    [partitions]time.Time
	newest     [partitions]time.Time // when the input of the last result was written
	longest    time.Duration
	latencies  []time.Duration // nil while none are wanted
}

func newTraffic(keys int) *traffic {
	return &traffic{sent: make([]uint32, keys), seen: make([]uint32, keys), random: rand.NewChaCha8([32]byte{})}
}

// send writes a record of a key. Random values keep the stores from compressing their rows.
func (t *traffic) send(ctx context.Context, key int) {
	value := make([]byte, RowBytes)
	t.random.Read(value)
	t.mu.Lock()
	t.sent[key]++
	t.missing++
	t.mu.Unlock()
	t.client.Produce(ctx, kgo.KeySliceRecord(fmt.Appendf(nil, "%012d", key), value), func(_ *kgo.Record, err error) {
		if err != nil {
			t.fail(fmt.Errorf("produce: %w", err))
		}
	})
}

// feed writes records of random keys until stop is closed.
func (t *traffic) feed(ctx context.Context, stop <-chan struct{}) {
	keys, began, n := rand.New(t.random), time.Now(), 0
	for tick := time.Tick(10 * time.Millisecond); ctx.Err() == nil; {
		select {
		case <-stop:
			return
		case <-tick:
		}
		for due := int(time.Since(began).Seconds() * Rate); n < due; n++ {
			t.send(ctx, keys.IntN(len(t.sent)))
		}
	}
}

// read takes results until ctx ends.
func (t *traffic) read(ctx context.Context) {
	for ctx.Err() == nil {
		fetches := t.client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.fail(fmt.Errorf("read the output: %w", err))
		}
		now := time.Now()
		for r := range fetches.RecordsAll() {
			if err := t.take(r, now); err != nil {
				t.fail(err)
			}
		}
	}
}

// take checks that a result is the next count of its key, and notes when it came.
func (t *traffic) take(r *kgo.Record, now time.Time) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	key, err := strconv.Atoi(string(r.Key))
	if err != nil || key < 0 || key >= len(t.seen) || len(r.Value) != 8 {
		return fmt.Errorf("wrong result: key %q, value %x", r.Key, r.Value)
	}
	if count := binary.BigEndian.Uint64(r.Value); count != uint64(t.seen[key])+1 || count > uint64(t.sent[key]) {
		return fmt.Errorf("wrong result: key %s has the count %d after %d, and %d records", r.Key, count, t.seen[key],
			t.sent[key])
	}
	t.seen[key]++
	t.missing--
	if last := t.arrived[r.Partition]; !last.IsZero() {
		t.longest = max(t.longest, now.Sub(last))
	}
	t.arrived[r.Partition], t.newest[r.Partition] = now, r.Timestamp
	if t.latencies != nil {
		t.latencies = append(t.latencies, now.Sub(r.Timestamp))
	}
	return nil
}

// reset returns the longest pause of a partition and the sorted latencies since the last call.
func (t *traffic) reset() (longest time.Duration, latencies []time.Duration) {
	t.mu.Lock()
	longest, latencies, t.longest, t.latencies = t.longest, t.latencies, 0, []time.Duration{}
	t.mu.Unlock()
	slices.Sort(latencies)
	return longest, latencies
}

func (t *traffic) isComplete() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.missing == 0
}

// hasReached reports whether every partition has the result of a record that was written after at,
// and is less than a second behind.
func (t *traffic) hasReached(at time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	oldest := slices.MinFunc(t.newest[:], time.Time.Compare)
	return oldest.After(at) && time.Since(oldest) < time.Second
}
