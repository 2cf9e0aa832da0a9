package sqlsink

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/cluster/fetch"
)

// Each partition has a client, and a broker sends it at least one whole batch, whatever it asks
// for. So small fetches alone do not bound the memory of a backlog. A partition may keep a fetch
// only if it gets a share of the sink's budget. Otherwise it drops the records, waits in line, and
// fetches them again.

const (
	// fetchBudget is for the records of all partitions of a sink.
	fetchBudget = 48 << 20
	// fetchMemory is what the records of one fetch should take.
	fetchMemory = 1 << 20
	// maxShare is the most that a fetch counts, or large batches would leave connections of the
	// database unused. Two partitions more than there are transactions may wait for Kafka.
	maxShare = fetchBudget / (maxTransactions + 2)
	// freeShare needs no budget, so that light traffic does not wait for the backlogs of others.
	freeShare = 128 << 10
	// shareLasts is how long a partition keeps its share while others wait. Its waits for Kafka do
	// not count, or a slow fetch would lose the share before its records arrive, again and again.
	shareLasts = 2 * time.Second
	// slowestFetch is how long a partition keeps its share at most, with those waits.
	slowestFetch = time.Minute

	// The size of a fetch counts compressed bytes. The least is odd, to tell it from a program's own.
	minFetch, maxFetch = 64<<10 + 1, 1 << 20

	recordOverhead = int64(unsafe.Sizeof(kgo.Record{}))
)

// budget divides fetchBudget among partitions, in the order in which they ask.
type budget struct {
	mu      sync.Mutex
	used    int64
	waiting []*claim
}

type claim struct {
	bytes   int64
	granted chan struct{}
}

func (b *budget) tryTake(bytes int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.waiting) > 0 || b.used+bytes > fetchBudget {
		return false
	}
	b.used += bytes
	return true
}

// take waits for bytes. The caller must give them back, also if ctx has ended the wait.
func (b *budget) take(ctx context.Context, bytes int64) {
	c := &claim{bytes, make(chan struct{})}
	b.change(func() { b.waiting = append(b.waiting, c) })
	select {
	case <-c.granted:
	case <-ctx.Done():
		b.change(func() {
			if i := slices.Index(b.waiting, c); i >= 0 {
				b.waiting, b.used = slices.Delete(b.waiting, i, i+1), b.used+bytes
			}
		})
	}
}

func (b *budget) give(bytes int64) { b.change(func() { b.used -= bytes }) }

// change calls edit under the lock, and then serves those who wait.
func (b *budget) change(edit func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	edit()
	for len(b.waiting) > 0 && b.used+b.waiting[0].bytes <= fetchBudget {
		first := b.waiting[0]
		b.waiting, b.used = b.waiting[1:], b.used+first.bytes
		close(first.granted)
	}
}

// expansion is a hook of a client, and measures how much larger records are in memory than in a
// fetch.
type expansion struct{ fetched, memory atomic.Int64 }

func (e *expansion) OnFetchBatchRead(_ kgo.BrokerMetadata, _ string, _ int32, m kgo.FetchBatchMetrics) {
	e.fetched.Add(int64(m.CompressedBytes))
	e.memory.Add(int64(m.UncompressedBytes) + int64(m.NumRecords)*recordOverhead)
}

// nextSize returns the size of a fetch that takes fetchMemory, judged by the batches since the last
// call.
func (e *expansion) nextSize() int32 {
	fetched, memory := e.fetched.Swap(0), e.memory.Swap(0)
	return int32(min(max(fetched*fetchMemory/max(memory, 1), minFetch), maxFetch))
}

// fetcher keeps the client of one partition within the budget.
type fetcher struct {
	cl         *kgo.Client
	budget     *budget
	expansion  *expansion
	sizer      *fetch.Sizer
	maxBytes   int32 // of a request, by the client's settings
	hasOwnSize bool  // the program has set the size of a fetch

	queue      []*kgo.Record // polled, and not yet handed out
	left       int64         // records of the current fetch that are still in the client
	isAtEnd    bool          // the last poll has reached the end of the partition
	need, held int64         // of the budget
	heldSince  time.Time
	waited     time.Duration // for Kafka, since then
}

// newFetcher returns one with a client of its own, which the caller must close.
func (m *member) newFetcher() (*fetcher, error) {
	e, sizer := new(expansion), new(fetch.Sizer)
	cl, err := m.client(kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.KeepControlRecords(), // the offset must pass markers, or their deletion would look like a loss
		kgo.WithHooks(e, sizer))
	if err != nil {
		return nil, err
	}
	all, each := cl.OptValue(kgo.FetchMaxBytes).(int32), cl.OptValue(kgo.FetchMaxPartitionBytes).(int32)
	sizer.Resize(cl, all, each)
	return &fetcher{cl: cl, budget: &m.budget, expansion: e, sizer: sizer, maxBytes: all,
		hasOwnSize: each != minFetch}, nil
}

func (f *fetcher) close() {
	f.cl.Close()
	f.release()
}

// poll asks for the records of two transactions. The client sends the next fetch only when it is
// empty, and that should arrive before the queue is: a short transaction needs more statements.
func (f *fetcher) poll(ctx context.Context, limit int) kgo.Fetches {
	if len(f.queue) > 0 {
		ctx = nil // the client does not wait then
	}
	began := time.Now()
	fetches := f.cl.PollRecords(ctx, max(2*limit-len(f.queue), 1))
	f.waited += time.Since(began)
	return fetches
}

// keep queues the records of a poll, given the last stable offset that came with them. If it
// returns false, the caller must call wait.
func (f *fetcher) keep(records []*kgo.Record, end int64) bool {
	if len(records) == 0 {
		expectsRecords := !f.isAtEnd && !f.hasShareExpired()
		if len(f.queue) == 0 && !expectsRecords {
			f.release()
			f.resize(minFetch)
		}
		f.left = 0
		return true
	}
	f.queue = append(f.queue, records...)
	f.isAtEnd = records[len(records)-1].Offset+1 >= end
	if f.left > 0 {
		f.left -= int64(len(records))
		return true
	}
	f.left = f.cl.BufferedFetchRecords()
	count := f.left + int64(len(records))
	memory := count*recordOverhead + f.cl.BufferedFetchBytes() + bytesOf(records)
	// The client fetches ahead, so the records after this fetch count too. Otherwise a small batch
	// would let a large one in.
	later := min(max(end-records[0].Offset-count, 0), fetchMemory)
	ahead := min(later*(memory/count), fetchMemory)
	if ahead == fetchMemory { // the first fetch of a backlog is smaller than the others
		memory = max(memory, fetchMemory)
	}
	f.need = min(memory+ahead, maxShare)
	size := f.expansion.nextSize()
	if f.need <= freeShare {
		size = minFetch
	}
	f.resize(size)
	return f.reserve()
}

// next hands out the records of one transaction.
func (f *fetcher) next(limit int) []*kgo.Record {
	n := min(limit, len(f.queue))
	records := f.queue[:n]
	f.queue = append([]*kgo.Record(nil), f.queue[n:]...) // a copy frees written records
	return records
}

func bytesOf(records []*kgo.Record) (bytes int64) {
	for _, r := range records {
		bytes += int64(len(r.Key) + len(r.Value))
		for _, h := range r.Headers {
			bytes += int64(len(h.Key) + len(h.Value))
		}
	}
	return bytes
}

// reserve reports whether the partition has the share that it needs, without a wait.
func (f *fetcher) reserve() bool {
	if f.need <= freeShare {
		f.release()
		return true
	}
	if f.hasShareExpired() {
		f.release()
	}
	// Fetches vary in size, and one that is a little larger is not worth fetching again.
	if f.need <= f.held+f.held/4 {
		return true
	}
	if !f.budget.tryTake(f.need - f.held) {
		return false
	}
	if f.held == 0 {
		f.heldSince, f.waited = time.Now(), 0
	}
	f.held = f.need
	return true
}

func (f *fetcher) hasShareExpired() bool {
	age := time.Since(f.heldSince)
	return age-f.waited > shareLasts || age > slowestFetch
}

func (f *fetcher) resize(size int32) {
	if !f.hasOwnSize {
		f.sizer.Resize(f.cl, f.maxBytes, size)
	}
}

// wait empties the client until the partition has its share. The next poll begins at offset next.
func (f *fetcher) wait(ctx context.Context, topic string, index int32, next int64) error {
	f.cl.PauseFetchTopics(topic)
	f.cl.SetOffsets(map[string]map[int32]kgo.EpochOffset{topic: {index: {Epoch: -1, Offset: next}}})
	f.queue, f.left, f.isAtEnd = nil, 0, false
	f.release()
	f.budget.take(ctx, f.need)
	f.held, f.heldSince, f.waited = f.need, time.Now(), 0
	f.cl.ResumeFetchTopics(topic)
	return ctx.Err()
}

// written takes the news that the records of next are in the database. A partition that has caught
// up must not keep its share while it waits for records.
func (f *fetcher) written() {
	if f.isAtEnd && len(f.queue) == 0 {
		f.release()
	}
}

func (f *fetcher) release() {
	if f.held > 0 {
		f.budget.give(f.held)
	}
	f.held = 0
}
