// Package sender writes the records of callers to the inputs of their application, and checks their
// tokens. Its producer is idempotent, has no transactions, and is made at the first use.
package sender

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/intake"
	"github.com/kolkstreams/kolk/internal/instance/group"
	"github.com/kolkstreams/kolk/internal/instance/keysample"
	"github.com/kolkstreams/kolk/internal/state"
)

// LongestSend is how long a caller waits for the brokers.
const LongestSend = 30 * time.Second

const (
	// A client with a record that is unacknowledged after giveUpAfter is closed lastChance later.
	// The sum is below the minute that App.Send promises.
	giveUpAfter = 50 * time.Second
	lastChance  = 5 * time.Second

	mostUnsent = 16 << 20 // bytes
)

// Sender is safe for concurrent use.
type Sender struct {
	c      *cluster.Cluster
	grown  func(topic string) int32
	intake intake.Config
	keys   *keysample.Sampler
	unsent atomic.Int64

	hasBegun atomic.Bool   // see awaitStart
	asking   chan struct{} // is full while a caller finds that out

	open     context.Context // ends with Close
	end      context.CancelFunc
	retiring sync.WaitGroup

	mu      sync.Mutex
	current *producer // nil until a call needs one
	inputs  map[string]*intake.Topic
	shapes  map[string]shape     // of the topics that current has written
	ends    map[state.Mark]int64 // offsets that partitions have reached; the keys have no Next
}

type shape struct {
	id         [16]byte
	partitions int32
}

// New returns a Sender without a connection. grown returns how many partitions of a topic global
// tables read, which follow its growth.
func New(c *cluster.Cluster, app intake.Config, keys *keysample.Sampler, grown func(topic string) int32) *Sender {
	open, end := context.WithCancel(context.Background())
	return &Sender{c: c, keys: keys, grown: grown, shapes: make(map[string]shape), ends: make(map[state.Mark]int64),
		asking: make(chan struct{}, 1), intake: app, inputs: make(map[string]*intake.Topic), open: open, end: end}
}

func (s *Sender) count(topic string) int32 { return max(s.c.Topics.Count(topic), s.grown(topic)) }

// Close fails the records that are under way, and returns when all clients are closed.
func (s *Sender) Close() {
	s.mu.Lock()
	p := s.current
	s.end()
	s.mu.Unlock()
	if p != nil {
		p.close()
	}
	s.retiring.Wait()
}

func (s *Sender) producer(topic string) (_ *producer, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open.Err() != nil {
		return nil, kgo.ErrClientClosed
	}
	now := shape{s.c.Topics.ID(topic), s.count(topic)}
	if was, ok := s.shapes[topic]; ok && was != now && s.current != nil { // a client never adopts a new topic id
		s.retire()
	}
	s.shapes[topic] = now
	if s.current == nil {
		s.current, err = newProducer(s.c.Batches().Options(append(s.c.Options("send"),
			kgo.RecordPartitioner(kgo.ManualPartitioner()),
			kgo.MaxBufferedRecords(2*mostUnsent/cluster.RecordCost), kgo.MaxBufferedBytes(0))))
	}
	return s.current, err
}

// retire closes the present client, after time for its records to healthy partitions. s.mu must be
// held.
func (s *Sender) retire() {
	p := s.current
	s.current = nil
	clear(s.shapes)
	s.retiring.Go(func() {
		retry.Sleep(s.open, lastChance)
		p.close()
	})
}

// giveUp drops the records of a client. An idempotent producer would retry a batch for ever, and
// could overwrite what its caller has long since written through another instance.
func (s *Sender) giveUp(p *producer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current == p && s.open.Err() == nil {
		s.retire()
	}
}

var errGivenUp = fmt.Errorf("%w: the brokers have not acknowledged the producer's records", context.DeadlineExceeded)

// Partitions returns the number of partitions of an input.
func (s *Sender) Partitions(topic string) (int32, error) {
	app := s.c.Application
	if graph.IsDual(app) && slices.Contains(s.c.Graph.Between(), graph.TrialTopic(app, topic)) {
		return 0, errors.New("the topology writes it too, so a version of a dual run reads only its own copy; " +
			"give callers a topic of their own")
	}
	if !s.c.Graph.Takes(app, topic) {
		return 0, errors.New("the topology does not read it; write other topics with a sink, or with a client of your own")
	}
	if n := s.count(topic); n > 0 {
		return n, nil
	}
	return 0, errors.New("it matches a pattern, but is not read yet; create it, and look for a notice in Health")
}

// Send returns when the brokers have the records, which are of one topic. A negative partition
// stands for any. Nothing is written if a record is refused beforehand. ctx must end within
// LongestSend. Concurrent calls share requests, and each gets the result of its own records.
//
// Within a minute of a failure, the producer's connection is closed and the records are dropped.
// Other calls that still wait on that producer then fail with a timeout. Only bytes that the
// operating system or a broker has already accepted can arrive later.
func (s *Sender) Send(ctx context.Context, records []*kgo.Record) ([]state.Mark, error) {
	if len(records) == 0 || ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	p, err := s.producer(records[0].Topic)
	if err != nil {
		return nil, err
	}
	bytes, err := s.admit(records)
	if err != nil {
		return nil, err
	}
	if err := s.awaitStart(ctx); err != nil {
		s.unsent.Add(-bytes)
		return nil, fmt.Errorf("wait for the tasks to commit where they begin: %w; nothing was written, so try again", err)
	}
	// The end of a record's context fails all records of its partition, also those of other callers.
	sending, cancel := context.WithTimeout(group.Sending(context.WithoutCancel(ctx)), LongestSend)
	result := make(chan error, 1)
	go func() {
		defer cancel()
		overdue := time.AfterFunc(giveUpAfter, func() { s.giveUp(p) })
		err := p.produce(sending, records)
		overdue.Stop()
		if errors.Is(err, kgo.ErrClientClosed) && s.open.Err() == nil {
			err = errGivenUp
		}
		s.unsent.Add(-bytes)
		result <- err
	}()
	select {
	case err = <-result:
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	var marks []state.Mark
	if err == nil {
		marks, err = s.marksOf(ctx, records)
	}
	if cluster.IsDenied(err) {
		return nil, fmt.Errorf("%w; grant WRITE on the topic", err)
	} else if err != nil {
		return nil, fmt.Errorf("%w; the records may still be written within a minute", err)
	}
	return marks, nil
}

// awaitStart waits until the tasks have committed where the inputs with a Start begin. Before that,
// they could begin after the caller's records, or after what follows from those.
func (s *Sender) awaitStart(ctx context.Context) error {
	if s.hasBegun.Load() {
		return nil
	}
	select {
	case s.asking <- struct{}{}:
		defer func() { <-s.asking }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	inputs := slices.DeleteFunc(s.c.Graph.Inputs(), func(in *graph.Input) bool { return in.Start == graph.Start{} })
	for len(inputs) > 0 && !s.hasBegun.Load() {
		offsets, err := s.c.FetchCommitted(ctx, s.c.Application, false)
		inputs = slices.DeleteFunc(inputs, func(in *graph.Input) bool {
			topic, hasAll := in.Full(s.c.Application), err == nil
			for p := range s.c.Topics.Count(topic) {
				hasAll = hasAll && offsets.At(topic, p).Err == nil && offsets.At(topic, p).Next >= 0
			}
			return hasAll
		})
		if len(inputs) > 0 && (errors.Is(err, kgo.ErrClientClosed) || !retry.Sleep(ctx, 100*time.Millisecond)) {
			return errors.Join(context.Cause(ctx), err)
		}
	}
	s.hasBegun.Store(true)
	return nil
}

// admit refuses what would fail a whole batch, which callers share, and reserves memory.
func (s *Sender) admit(records []*kgo.Record) (bytes int64, err error) {
	topic, topics, now := records[0].Topic, s.c.Topics, time.Now()
	limit, anywhere := int(topics.BatchLimit(topic)), rand.Int32N(max(1, topics.Count(topic)))
	for _, r := range records {
		size := cluster.RecordCost + len(r.Key) + len(r.Value)
		for _, h := range r.Headers {
			size += len(h.Key) + len(h.Value)
		}
		if bytes += int64(size); r.Partition < 0 {
			r.Partition = anywhere
		}
		switch {
		case size > limit:
			err = fmt.Errorf("a record has about %d bytes, and the limit is %d; raise max.message.bytes of the topic",
				size, limit)
		case r.Key == nil && topics.NeedsKeys(topic):
			err = errors.New("the topic is compacted, so each record needs a key")
		case r.Timestamp.IsZero():
		case r.Timestamp.UnixMilli() < 0:
			err = fmt.Errorf("a record has the time %v; Kafka has no times before 1970", r.Timestamp.UTC())
		default:
			err = cmp.Or(err, topics.Refusal(topic, r.Timestamp.UnixMilli(), now.UnixMilli()))
		}
	}
	if err != nil {
		return 0, err
	}
	if bytes > mostUnsent {
		return 0, fmt.Errorf("the records have more than %d MiB; send fewer in a call", mostUnsent>>20)
	}
	if s.unsent.Add(bytes) > mostUnsent {
		s.unsent.Add(-bytes)
		return 0, fmt.Errorf("%w: up to %d MiB may wait for the brokers; nothing was written, so try again later",
			state.ErrBusy, mostUnsent>>20)
	}
	return bytes, nil
}

func (s *Sender) marksOf(ctx context.Context, records []*kgo.Record) (marks []state.Mark, err error) {
	id := s.c.Topics.ID(records[0].Topic)
	for _, r := range records {
		m := state.Mark{Topic: r.Topic, ID: id, Partition: r.Partition, Next: r.Offset + 1}
		if r.Offset < 0 { // a broker may acknowledge a duplicate without its offset
			if m.Next, err = cluster.List(ctx, s.c.Client, cluster.Written, m.Topic).At(m.Topic, m.Partition); err != nil {
				return nil, err
			}
		}
		s.reach(m, m.Next)
		marks = append(marks, m)
	}
	return marks, nil
}
