package scale

import (
	"context"
	"fmt"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// patience is how long a running product may go without a result that is due.
const patience = 3 * time.Minute

// ledger compares the committed output with the results that the input must have.
type ledger struct {
	mu        sync.Mutex
	want, got results
	due       map[results]time.Time
	latencies []time.Duration
}

// expect notes a result. Its latency counts from due, unless that is zero.
func (l *ledger) expect(r results, due time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.want.add(r)
	if !due.IsZero() {
		l.due[r] = due
	}
}

func (l *ledger) see(record *kgo.Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := result(record.Key, record.Value)
	l.got.add(r)
	if due, ok := l.due[r]; ok {
		l.latencies = append(l.latencies, time.Since(due))
		delete(l.due, r)
	}
}

// missing returns how many results have yet to come. If none has, they must be the right ones.
func (l *ledger) missing() (uint64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.got.n > l.want.n:
		return 0, fmt.Errorf("%d output records, %d expected", l.got.n, l.want.n)
	case l.got.n == l.want.n && l.got != l.want:
		return 0, fmt.Errorf("the %d output records differ from those that the input must have", l.got.n)
	}
	return l.want.n - l.got.n, nil
}

// percentile returns a latency in ms.
func (l *ledger) percentile(p int) float64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.latencies) == 0 {
		return 0
	}
	slices.Sort(l.latencies)
	return l.latencies[len(l.latencies)*p/100].Seconds() * 1000
}

// client returns a client that lives as long as the turn.
func (t *turn) client(opts ...kgo.Opt) (*kgo.Client, error) {
	cl, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(t.job.Brokers...), kgo.MaxBufferedRecords(50_000),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression())}, opts...)...)
	if err == nil {
		context.AfterFunc(t.ctx, cl.Close)
	}
	return cl, err
}

// connect makes the producers, and begins to read the output.
func (t *turn) connect() (err error) {
	if t.bulk, err = t.client(kgo.TransactionalID("driver-"+t.job.AppID),
		kgo.TransactionTimeout(10*time.Minute)); err != nil {
		return err
	}
	if t.live, err = t.client(kgo.ProducerLinger(0), kgo.ConsumeTopics(t.job.Out),
		kgo.FetchIsolationLevel(kgo.ReadCommitted())); err != nil {
		return err
	}
	go func() {
		for t.ctx.Err() == nil {
			fetches := t.live.PollFetches(t.ctx)
			t.check(fetches.Err())
			fetches.EachRecord(t.ledger.see)
		}
	}()
	return nil
}

func (t *turn) produce(cl *kgo.Client, r *kgo.Record, key []byte) {
	whole := r.Key
	r.Key = key
	r.Partition = int32(t.byKey.Partition(r, t.job.Partitions))
	r.Key = whole
	cl.Produce(t.ctx, r, func(_ *kgo.Record, err error) { t.check(err) })
}

// seed writes the state into the changelogs.
func (t *turn) seed() error {
	_, topics, policy := t.load.topics()
	if len(topics) == 0 {
		return nil
	}
	t.job.IsSeeded = true
	for i, store := range topics {
		topics[i] = t.job.AppID + "-" + store + "-changelog"
	}
	codec := kgo.NoCompression()
	if t.load.isPacked {
		codec = kgo.Lz4Compression()
	}
	cl, err := t.client(kgo.ProducerBatchCompression(codec))
	if err != nil {
		return err
	}
	if err := t.cluster.CreateTopics(t.ctx, int32(t.job.Partitions), topics...); err != nil {
		return err
	}
	altered, err := kadm.NewClient(cl).AlterTopicConfigs(t.ctx,
		[]kadm.AlterConfig{{Name: "cleanup.policy", Value: &policy}}, topics...)
	t.check(err)
	for _, a := range altered {
		t.check(a.Err)
	}
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // gigabytes pass through a small heap
	for i := 0; i < t.load.rows && t.ctx.Err() == nil; i++ {
		r, key := t.load.row(uint64(i), topics)
		t.produce(cl, r, key)
	}
	return cl.Flush(t.ctx)
}

func (t *turn) send(cl *kgo.Client, due time.Time) {
	r, want := t.load.next(t.job.In)
	t.ledger.expect(want, due)
	t.produce(cl, r, r.Key)
}

// stage writes n records in a transaction that stays open. So the product gets them all at once, and
// does not share the machine with their producer.
func (t *turn) stage(n int) {
	t.check(t.bulk.BeginTransaction())
	for i := 0; i < n && t.ctx.Err() == nil; i++ {
		t.send(t.bulk, time.Time{})
	}
	t.check(t.bulk.Flush(t.ctx))
}

// release commits the staged records, and waits for their results.
func (t *turn) release() {
	t.check(t.bulk.EndTransaction(t.ctx, kgo.TryCommit))
	t.await()
}

// probe checks that the product has stored its input.
func (t *turn) probe() {
	if t.scenario != joinHour && t.scenario != dedup {
		return
	}
	t.check(t.bulk.BeginTransaction())
	t.load.probes(t.job.In, func(r *kgo.Record, want results) {
		t.ledger.expect(want, time.Time{})
		t.produce(t.bulk, r, r.Key)
	})
	t.check(t.bulk.Flush(t.ctx))
	t.release()
}

// trickle sends records at a fixed rate. Latencies count from when a record should have been sent.
func (t *turn) trickle(length time.Duration, isTimed bool) (n int) {
	const step = 10 * time.Millisecond
	began := time.Now()
	for at := step; at <= length && sleep(t.ctx, time.Until(began.Add(at))) == nil; at += step {
		var due time.Time
		if isTimed {
			due = began.Add(at)
		}
		for ; n < int(at*time.Duration(t.Rate)/time.Second); n++ {
			t.send(t.live, due)
		}
	}
	return n
}

// await waits for the results of all input so far, and checks them.
func (t *turn) await() {
	for last, since := uint64(0), time.Now(); sleep(t.ctx, 10*time.Millisecond) == nil; {
		switch n, err := t.ledger.missing(); {
		case n == 0:
			t.check(err)
			return
		case n != last:
			last, since = n, time.Now()
		case time.Since(since) > patience:
			t.check(fmt.Errorf("%d results are missing, and none has come for %v", n, patience))
		}
	}
}
