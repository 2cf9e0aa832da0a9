//go:build scenarios

package simulator

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/testing/catalog"
)

// client returns a client that no fault reaches.
func (s *run) client(opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(opts, kgo.SeedBrokers(s.Brokers...), kgo.Dialer(s.Dial), kgo.MetadataMinAge(10*ms),
		kgo.DisableClientMetrics())...)
}

// createTopics creates the topics of the user, and returns when they have leaders.
func (s *run) createTopics() error {
	r := rand.New(rand.NewPCG(s.Seed, 3))
	all := slices.Clone(s.Case.Topics)
	for _, x := range s.extras() {
		all = append(all, s.Case.TopicsOf(x)...)
	}
	for _, t := range all {
		err := s.createTopic(t)
		for p := int32(0); p < t.Partitions && s.SetLeader != nil && err == nil; p++ {
			err = s.SetLeader(t.Name, p, r.IntN(len(s.Brokers)))
		}
		if err != nil {
			return fmt.Errorf("create topic %s: %w", t.Name, err)
		}
	}
	names := s.topics(func(catalog.Topic) bool { return true })
	for _, t := range []struct {
		name       string
		partitions int32
		isUsed     bool
	}{{lettersTopic, 1, s.has(lettersMove) || s.hasFailingBug()}, {callsTopic, 2, s.Settings.Callers}} {
		if !t.isUsed {
			continue
		}
		names = append(names, t.name)
		if err := s.createTopic(catalog.Topic{Name: t.name, Partitions: t.partitions}); err != nil {
			return fmt.Errorf("create topic %s: %w", t.name, err)
		}
	}
	for end := time.Now().Add(time.Minute); ; s.sleep(100 * ms) {
		if _, err := s.ends(names); err == nil || time.Now().After(end) {
			return err
		}
	}
}

func (s *run) createTopic(t catalog.Topic) error {
	configs := map[string]*string{"retention.ms": new("-1")}
	if t.IsCompact { // a century's lag keeps all records for the oracle
		configs["cleanup.policy"], configs["min.compaction.lag.ms"] = new("compact"), new("3155760000000")
	}
	_, err := s.admin.CreateTopic(s.ctx, t.Partitions, -1, configs, t.Name)
	return err
}

func (h *History) topics(is func(catalog.Topic) bool) (names []string) {
	for _, t := range h.Case.Topics {
		if is(t) {
			names = append(names, t.Name)
		}
	}
	return names
}

func isInput(t catalog.Topic) bool  { return t.IsInput }
func isOutput(t catalog.Topic) bool { return t.IsOutput }

// ends returns up to where readers of committed records can read.
func (s *run) ends(topics []string) (kadm.ListedOffsets, error) {
	ends, err := s.admin.ListCommittedOffsets(context.Background(), topics...)
	return ends, errors.Join(err, ends.Error())
}

// partitions returns those of the inputs, or of all topics of the history.
func (s *run) partitions(ofAll bool) (out []partition) {
	all, err := s.admin.ListTopics(context.Background())
	s.check(err)
	for _, t := range all.Sorted() {
		if ofAll || slices.Contains(s.topics(isInput), t.Topic) {
			for p := range int32(len(t.Partitions)) {
				out = append(out, partition{t.Topic, t.ID, p})
			}
		}
	}
	return out
}

// write writes a burst, which the instances see in all its partitions at once.
func (s *run) write(burst []catalog.Record) error {
	if len(burst) == 0 {
		return nil
	}
	if err := s.producer.BeginTransaction(); err != nil {
		return err
	}
	// A fetch returns whole batches, so small fetches need small batches.
	size := len(burst)
	if s.Settings.FetchBytes > 0 {
		size = 1 + size/8
	}
	for part := range slices.Chunk(burst, size) {
		var records []*kgo.Record
		for _, r := range part {
			records = append(records, &kgo.Record{Topic: r.Topic, Partition: r.Partition, Key: r.Key,
				Value: r.Value, Timestamp: time.UnixMilli(r.Time)})
		}
		if err := s.producer.ProduceSync(s.ctx, records...).FirstErr(); err != nil {
			return err
		}
	}
	if s.IsVirtual {
		return s.producer.EndTransaction(s.ctx, kgo.TryCommit)
	}
	// Kafka writes the markers one by one, after it has answered.
	defer s.net.hold()()
	err := s.producer.EndTransaction(s.ctx, kgo.TryCommit)
	for err == nil && !s.isStable(s.topics(isInput)) && s.sleep(5*ms) {
	}
	return err
}

// produce writes records that are no part of the case.
func (s *run) produce(records []*kgo.Record) error {
	cl, err := s.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableIdempotentWrite())
	if err != nil {
		return err
	}
	defer cl.Close()
	return cl.ProduceSync(context.Background(), records...).FirstErr()
}

// isStable reports whether no transaction is open in the topics.
func (s *run) isStable(topics []string) bool {
	last, err := s.admin.ListEndOffsets(s.ctx, topics...)
	stable, err2 := s.ends(topics)
	isStable := errors.Join(err, last.Error(), err2) == nil
	last.Each(func(o kadm.ListedOffset) { isStable = isStable && stable[o.Topic][o.Partition].Offset >= o.Offset })
	return isStable
}

// reader reads the committed records of some topics.
type reader struct {
	client  *kgo.Client
	topics  []string
	next    map[partition]int64
	from    kadm.ListedOffsets // earlier records are left out
	records []*kgo.Record
}

func (s *run) newReader(topics []string) (*reader, error) {
	cl, err := s.client(kgo.ConsumeTopics(topics...), kgo.KeepControlRecords(),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(5*time.Second))
	return &reader{client: cl, topics: topics, next: make(map[partition]int64)}, err
}

// read reads up to the present ends, and reports whether there were new records.
func (s *run) read(o *reader) (hasNew bool, err error) {
	before := len(o.records)
	ends, err := s.ends(o.topics)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	ends.Each(func(end kadm.ListedOffset) {
		for err == nil && o.next[partition{topic: end.Topic, number: end.Partition}] < end.Offset {
			fetches := o.client.PollFetches(ctx)
			err = fetches.Err()
			for r := range fetches.RecordsAll() {
				o.next[partition{topic: r.Topic, number: r.Partition}] = r.Offset + 1
				isHidden := r.Attrs.IsControl() || o == s.outputs && s.versions.isCorrection(r)
				if !isHidden && r.Offset >= o.from[r.Topic][r.Partition].Offset {
					o.records = append(o.records, r)
				}
			}
		}
	})
	if err != nil {
		return false, fmt.Errorf("read the outputs: %w", err)
	}
	return len(o.records) > before, nil
}

// readAll returns the committed records of some topics. It waits for open transactions.
func (s *run) readAll(topics []string) ([]*kgo.Record, error) {
	o, err := s.newReader(topics)
	if err != nil {
		return nil, err
	}
	defer o.client.Close()
	for end := time.Now().Add(time.Minute); !s.isStable(topics) && time.Now().Before(end) && s.sleep(100*ms); {
	}
	_, err = s.read(o)
	return o.records, err
}
