package fetcher

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/cluster"
)

// prefetcher polls the client while the worker waits for a transaction to begin or to commit. The
// client buffers one fetch for each broker, and sends the next only after a poll. Without these
// polls, a record that arrives during one commit would also miss the next.
//
// It extends the client's buffer, and never touches a queue. So whoever makes the client discard a
// partition must call forget. Only the worker's goroutine calls the methods.
type prefetcher struct {
	cancel context.CancelFunc // nil after stop
	done   chan struct{}

	// Between start and stop, these belong to the polling goroutine.
	polls    []kgo.Fetches
	bytes    map[exactlyonce.TopicPartition]int
	largest  int // of bytes
	hasError bool
}

// start polls in the background until a partition has room bytes, or there is an error.
func (p *prefetcher) start(ctx context.Context, room int, poll func(context.Context) kgo.Fetches) {
	p.stop()
	ctx, p.cancel = context.WithCancel(ctx)
	p.done = make(chan struct{})
	go func() {
		defer close(p.done)
		for p.largest < room && !p.hasError {
			fs := poll(ctx)
			if isInterrupted(fs) {
				return
			}
			p.add(fs) // also after stop, because the client has moved past these records
		}
	}()
}

// isInterrupted reports whether a poll has only an error without a topic: that of its context, of a
// closed client, or of a client that gets no metadata. No reader has to know of it.
func isInterrupted(fs kgo.Fetches) bool {
	return len(fs) == 1 && len(fs[0].Topics) == 1 && fs[0].Topics[0].Topic == ""
}

func (p *prefetcher) add(fs kgo.Fetches) {
	if p.bytes == nil {
		p.bytes = make(map[exactlyonce.TopicPartition]int)
	}
	p.polls = append(p.polls, fs)
	fs.EachPartition(func(part kgo.FetchTopicPartition) {
		key := exactlyonce.TopicPartition{Topic: part.Topic, Partition: part.Partition}
		total := p.bytes[key]
		for _, r := range part.Records {
			total += cluster.RecordSize(r) + cluster.RecordCost
		}
		p.bytes[key] = total
		p.largest = max(p.largest, total)
		p.hasError = p.hasError || part.Err != nil
	})
}

func (p *prefetcher) stop() {
	if p.cancel != nil {
		p.cancel()
		<-p.done
		p.cancel = nil
	}
}

// mayHaveRecords reports whether drain may find anything.
func (p *prefetcher) mayHaveRecords() bool { return p.cancel != nil || len(p.polls) > 0 }

// drain stops polling, and passes the polls to take, which may call forget. They stay separate,
// because a report of lost records applies to earlier polls, and not to the records of its own.
func (p *prefetcher) drain(take func(kgo.Fetches)) (hadPolls bool) {
	p.stop()
	hadPolls = len(p.polls) > 0
	for len(p.polls) > 0 {
		fs := p.polls[0]
		p.polls = p.polls[1:]
		take(fs)
	}
	p.polls, p.largest, p.hasError = nil, 0, false
	clear(p.bytes)
	return hadPolls
}

// forget stops polling, and discards the records and errors of a partition. A reader that has
// rolled back would otherwise skip all records between its last commit and these.
func (p *prefetcher) forget(topic string, partition int32) {
	p.stop()
	isIt := func(part kgo.FetchPartition) bool { return part.Partition == partition }
	for _, fs := range p.polls {
		for _, f := range fs {
			for i, t := range f.Topics {
				if t.Topic == topic {
					f.Topics[i].Partitions = slices.DeleteFunc(t.Partitions, isIt)
				}
			}
		}
	}
}

// Prefetch keeps polling in the background until TakePrefetched. The records count against the
// queues that they are for, so no input exceeds its share of memory by more than one poll.
func (f *Fetcher) Prefetch(ctx context.Context) {
	limit := f.share / 2 // a full queue would pause its partition, which discards a fetch
	room := limit
	for _, r := range f.readers {
		for _, q := range r.queues {
			if !f.paused[q] {
				room = min(room, limit-q.bytes())
			}
		}
	}
	client := f.config.Client() // a commit may replace it, which the other goroutine must not see
	f.prefetcher.start(ctx, room, func(ctx context.Context) kgo.Fetches {
		return client.PollRecords(ctx, PollRecords)
	})
}

// TakePrefetched ends Prefetch, and hands its polls to the worker. It reports whether there were
// any. Call it before any other poll, or records would come out of order.
func (f *Fetcher) TakePrefetched() (hadPolls bool) { return f.prefetcher.drain(f.take) }

// MayHavePrefetched reports whether TakePrefetched may find anything.
func (f *Fetcher) MayHavePrefetched() bool { return f.prefetcher.mayHaveRecords() }
