package cluster

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A record may be as large as its topic's max.message.bytes after compression, and 64 MiB before.
// If the brokers do not show that limit, 1 MB is assumed, or max.request.size if that is more. A
// raised limit takes effect within 10 seconds. A record that fits into its input only with zstd or
// gzip needs that codec in compression.type, because the default is lz4.
//
// A broker can refuse a record that seemed to fit, as when a hook adds headers. The worker then
// treats all records of about that size as too large, until it restarts or the limit is raised. The
// first record that fits only when it is compressed can abort up to two transactions.

const (
	batchOverhead  = 1 << 10 // of a batch with one record, in its request
	recordOverhead = 32      // of a record or a header in its batch
	traceOverhead  = 256     // the headers that a hook of the client adds to a traced record
	offsetSize     = 4500    // of an offset in a commit, with the most metadata that brokers take by default
	// leastRequest leaves room for the fetches and commits of a producer with few inputs.
	leastRequest = 256 << 10
	mostRequest  = 100 << 20 // the default of clients and brokers
)

// MaxRequestSize returns the option for the setting max.request.size. Batches finds it in
// Config.Kafka. For other clients it only limits batches: their requests have no records.
func MaxRequestSize(bytes int32) kgo.Opt {
	return maxRequestSize{kgo.ProducerBatchMaxBytes(bytes), bytes}
}

type maxRequestSize struct {
	kgo.Opt
	bytes int32
}

// Batches keeps the batches of a producer within the limits of their topics, and its requests
// within max.request.size. Only the goroutine that produces may use it.
//
// At first the client sees to that. But it refuses a record above these limits, although a broker
// judges the record after compression. So for an admitted topic the client has no limit, and the
// producer flushes when IsFull says so. A large record then has a batch and a request of its own.
type Batches struct {
	topics  *Topics
	most    int32              // max.request.size; 0 if it is not set
	request *struct{ kgo.Opt } // each new client applies it anew
	limits  sync.Map           // by topic, the int32 that the client goes by; it asks once
	isOpen  sync.Map           // the admitted topics, for the client
	// hasAdmitted is set if any topic is admitted, for the client's compressor.
	hasAdmitted atomic.Bool

	admitsAll bool
	counts    bool // the client would exceed a limit, so IsFull must keep to it
	admitted  map[string]*batch
	sent      int // bytes since the last flush
}

// batch is what a topic has got since the last flush.
type batch struct{ bytes, limit int }

// Batches returns the limits for a new producer.
func (c *Cluster) Batches() *Batches {
	b := &Batches{topics: c.Topics}
	for _, o := range c.Kafka {
		if m, ok := o.(maxRequestSize); ok {
			b.most = m.bytes
		}
	}
	if b.most > 0 {
		own, commit := max(b.most, leastRequest), c.largestCommit()
		b.request, b.counts = &struct{ kgo.Opt }{kgo.BrokerMaxWriteBytes(max(own, commit))}, commit > own
	}
	return b
}

// largestCommit returns how large the commit of a worker with all tasks may be. The client has one
// limit for all requests. Brokers store a commit as one batch.
func (c *Cluster) largestCommit() int32 {
	var bytes int64
	for _, in := range c.Graph.Inputs() {
		if in.Pattern != nil { // any number of topics may match later
			return defaultBatch
		}
		bytes += offsetSize * int64(c.Topics.Count(in.Full(c.Application)))
	}
	return int32(min(bytes, defaultBatch))
}

// Options appends the options of the producer to others.
func (b *Batches) Options(opts []kgo.Opt) []kgo.Opt {
	opts = append(opts, kgo.ProducerBatchMaxBytesFn(func(topic string) int32 {
		n := b.limit(topic)
		if _, isOpen := b.isOpen.Load(topic); isOpen || b.admitsAll && topic != "" {
			return maxBatch
		}
		b.limits.Store(topic, n)
		return n
	}))
	if b.request != nil {
		opts = append(opts, b.request)
	}
	return opts
}

func (b *Batches) limit(topic string) int32 {
	if b.most > 0 {
		return min(b.most, b.topics.BatchLimit(topic))
	}
	return b.topics.BatchLimit(topic)
}

// HasRequestLimit reports whether max.request.size is set. A client that was made before the first
// Admit then still refuses large records.
func (b *Batches) HasRequestLimit() bool { return b.most > 0 }

// RequestLimit returns max.request.size; 0 if it is not set.
func (b *Batches) RequestLimit() int { return int(b.most) }

// RecordLimit asks for the largest batch that a topic takes, after compression. Without an answer
// it goes by the last one. If the brokers have never shown the limit, it is assumed.
func (b *Batches) RecordLimit(ctx context.Context, topic string) (bytes int, isAssumed bool) {
	ctx, cancel := context.WithTimeout(ctx, lookUpWithin)
	defer cancel()
	_ = b.topics.readLimits(ctx, topic)
	if n := b.topics.statedLimit(topic).bytes; n > 0 {
		return int(min(n, maxBatch)), false
	}
	return int(min(max(b.most, defaultBatch), maxBatch)), true
}

// Admit leaves it to the producer and the brokers whether a record is too large for a topic, in
// clients that have not written to it yet.
func (b *Batches) Admit(topic string) {
	if b.admitted[topic] != nil {
		return
	}
	if b.admitted == nil {
		b.admitted, b.counts = make(map[string]*batch), true
		if b.request != nil {
			b.request.Opt = kgo.BrokerMaxWriteBytes(mostRequest)
		}
	}
	b.admitted[topic] = &batch{limit: int(b.limit(topic))}
	b.isOpen.Store(topic, true)
	b.hasAdmitted.Store(true)
}

// AdmitAll admits all topics. Call it before the client is made.
func (b *Batches) AdmitAll() {
	b.admitsAll, b.counts, b.admitted = true, true, make(map[string]*batch)
	b.request = nil
	b.hasAdmitted.Store(true)
}

// IsFull counts a record, and reports whether the producer must flush before it sends the record.
func (b *Batches) IsFull(r *kgo.Record) bool { return b.counts && b.count(r) }

func (b *Batches) count(r *kgo.Record) (isFull bool) {
	n := recordOverhead + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		n += recordOverhead + len(h.Key) + len(h.Value)
	}
	if r.Context != nil {
		n += traceOverhead
	}
	if b.admitsAll {
		b.Admit(r.Topic)
	}
	to := b.admitted[r.Topic]
	isFull = to != nil && to.bytes+n+batchOverhead > to.limit ||
		b.most > 0 && b.sent+n+batchOverhead > int(max(b.most, leastRequest))
	if isFull {
		b.sent = 0
		for _, other := range b.admitted {
			other.bytes = 0
		}
	}
	if b.sent += n; to != nil {
		to.bytes += n
	}
	return isFull
}

// Lower makes the batches of a topic smaller, after one was refused whose first record has the
// given size. It returns false if that record would not fit then.
func (b *Batches) Lower(ctx context.Context, topic string, record int) bool {
	if to := b.admitted[topic]; to != nil {
		isLower := b.topics.LowerBatchLimit(ctx, topic, int32(to.limit), record)
		to.limit = min(to.limit, int(b.limit(topic)))
		return isLower
	}
	used, ok := b.limits.Load(topic)
	return ok && b.topics.LowerBatchLimit(ctx, topic, used.(int32), record)
}

// ProduceSync is that of the client. It returns after the first batch that fails.
func (b *Batches) ProduceSync(ctx context.Context, cl *kgo.Client, records []*kgo.Record) (all kgo.ProduceResults) {
	from := 0
	for i, r := range records {
		if b.IsFull(r) && i > from {
			sent := cl.ProduceSync(ctx, records[from:i]...)
			if all, from = append(all, sent...), i; sent.FirstErr() != nil {
				return all
			}
		}
	}
	return append(all, cl.ProduceSync(ctx, records[from:]...)...)
}

const (
	// BatchHeader is the number of bytes that a batch has beside its records.
	BatchHeader = 61
	// RecordCost is about how many bytes a record takes in the client, beside its RecordSize.
	RecordCost = 256
)

// RecordSize returns the bytes of a record's key, value and headers.
func RecordSize(r *kgo.Record) int {
	n := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		n += len(h.Key) + len(h.Value)
	}
	return n
}
