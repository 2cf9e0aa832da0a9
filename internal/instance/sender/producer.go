package sender

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// linger keeps the client from making a request while a queue still hands it records. The last
	// record ends it. It runs out only where the client buffers records by itself: for a retry, for
	// the rest of a large call, and when it has loaded a topic.
	linger = 100 * time.Microsecond

	// noLeader stands for the leader of a partition that has none, or that the client has not
	// loaded. No broker has this ID, so its queue measures nothing and lets all records pass.
	noLeader = -1
)

// producer is a client whose concurrent callers share requests. It is safe for concurrent use.
//
// A broker serves the requests of a connection one at a time, and an idempotent client sends up to
// five without an answer, which no option changes. Under load, a call would thus wait for five
// writes. So records wait in a queue for their leader until that can begin another request.
type producer struct {
	client *kgo.Client

	mu     sync.Mutex
	queues map[int32]*leaderQueue // by the ID of the broker
}

var (
	_ kgo.HookBrokerWrite = (*producer)(nil)
	_ kgo.HookBrokerE2E   = (*producer)(nil)
)

func newProducer(opts []kgo.Opt) (*producer, error) {
	p := &producer{queues: make(map[int32]*leaderQueue)}
	client, err := kgo.NewClient(append(opts, kgo.ProducerLinger(linger), kgo.WithHooks(p))...)
	if err != nil {
		return nil, err
	}
	p.client = client
	return p, nil
}

// produce writes records of one topic. It returns when each of them is acknowledged or has failed,
// with the first error among them. It does not wait for the records of other callers.
func (p *producer) produce(ctx context.Context, records []*kgo.Record) (err error) {
	results := make(chan error, len(records))
	for leader, part := range p.byLeader(records) {
		p.queue(leader).add(share{ctx: ctx, records: part, results: results})
	}
	for range records {
		err = cmp.Or(err, <-results)
	}
	return err
}

// byLeader groups records by the leader that the client knows. If that is out of date, they only
// wait in the wrong queue: the client still chooses the broker.
func (p *producer) byLeader(records []*kgo.Record) map[int32][]*kgo.Record {
	// Each partition is looked up once. Otherwise a new leader could put its records into two
	// queues, and they would lose their order.
	leaders := make(map[int32]int32)
	parts := make(map[int32][]*kgo.Record)
	for _, r := range records {
		leader, isKnown := leaders[r.Partition]
		if !isKnown {
			leader = p.leaderOf(r)
			leaders[r.Partition] = leader
		}
		parts[leader] = append(parts[leader], r)
	}
	return parts
}

func (p *producer) leaderOf(r *kgo.Record) int32 {
	leader, _, err := p.client.PartitionLeader(r.Topic, r.Partition)
	if err != nil {
		return noLeader
	}
	return leader
}

func (p *producer) queue(broker int32) *leaderQueue {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.queues[broker] == nil {
		p.queues[broker] = newLeaderQueue(p.handOver)
	}
	return p.queues[broker]
}

// handOver gives records to the client, which sends them in one request if they fit.
func (p *producer) handOver(shares []share) {
	for i, s := range shares {
		report := func(_ *kgo.Record, err error) { s.results <- err }
		for j, r := range s.records {
			isLast := i == len(shares)-1 && j == len(s.records)-1
			if !isLast {
				p.client.Produce(s.ctx, r, report)
				continue
			}
			// ProduceSync ends the linger for all partitions of the record's leader. It gets only
			// one record, because it returns no result before it has all.
			go func() { s.results <- p.client.ProduceSync(s.ctx, r).FirstErr() }()
		}
	}
}

// close fails the records that are under way, also those in the queues.
func (p *producer) close() {
	p.client.Close()
	p.mu.Lock()
	queues := slices.Collect(maps.Values(p.queues))
	p.mu.Unlock()
	for _, q := range queues {
		q.stopHolding()
	}
}

// OnBrokerWrite implements kgo.HookBrokerWrite.
func (p *producer) OnBrokerWrite(broker kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	if err == nil && kmsg.Key(key) == kmsg.Produce {
		p.queue(broker.NodeID).written()
	}
}

// OnBrokerE2E implements kgo.HookBrokerE2E.
func (p *producer) OnBrokerE2E(broker kgo.BrokerMetadata, key int16, e2e kgo.BrokerE2E) {
	if e2e.Err() == nil {
		p.queue(broker.NodeID).answered(kmsg.Key(key), e2e.ReadWait+e2e.TimeToRead)
	}
}
