package nexmark

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/kafka"
)

const partitions = 4

// SideValue returns the value of a key in the table of q13.
func SideValue(key int64) string { return fmt.Sprint("side-", key) }

// newTopic creates a topic with a name of its own.
func (s *session) newTopic(ctx context.Context, purpose string) (string, error) {
	s.serial++
	name := fmt.Sprintf("nexmark-%d-%d-%s", s.id, s.serial, purpose)
	return name, s.cluster.CreateTopics(ctx, partitions, name)
}

// fill creates a topic that stays until the session ends, and writes its partitions in turns.
func (s *session) fill(ctx context.Context, purpose string, records func(send func(*kgo.Record))) (string, error) {
	topic, err := s.newTopic(ctx, purpose)
	if err != nil {
		return "", err
	}
	s.filled = append(s.filled, topic)
	first, n := kgo.AbortingFirstErrPromise(s.client), int32(0)
	records(func(r *kgo.Record) {
		r.Topic, r.Partition, n = topic, n, (n+1)%partitions
		s.client.Produce(ctx, r, first.Promise())
	})
	if err := errors.Join(s.client.Flush(ctx), first.Err()); err != nil {
		return "", fmt.Errorf("write %s: %w", topic, err)
	}
	return topic, nil
}

func (s *session) fillSide(ctx context.Context) (err error) {
	s.side, err = s.fill(ctx, "side", func(send func(*kgo.Record)) {
		for key := range int64(sideRows) {
			send(&kgo.Record{Key: binary.BigEndian.AppendUint64(nil, uint64(key)), Value: []byte(SideValue(key))})
		}
	})
	return err
}

// events returns the topic of an input, which is written at its first use.
func (s *session) events(ctx context.Context, in Input) (topic string, err error) {
	if s.inputs[in] == "" {
		s.inputs[in], err = s.fill(ctx, "events", func(send func(*kgo.Record)) {
			for e := range in.All() {
				send(&kgo.Record{Value: e.JSON, Timestamp: e.Time})
			}
		})
	}
	return s.inputs[in], err
}

func (s *session) ends(ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
	ends, err := s.admin.ListEndOffsets(ctx, topics...)
	if err == nil {
		err = ends.Error()
	}
	if err != nil {
		return nil, fmt.Errorf("find the ends of %v: %w", topics, err)
	}
	return ends, nil
}

// read adds the committed records of a topic to a result.
func (s *session) read(ctx context.Context, topic string, result *Result) error {
	return kafka.ReadAll(ctx, strings.Split(s.brokers, ","), topic, func(r *kgo.Record) error {
		if !r.Attrs.IsTransactional() {
			return errors.New("the record was written without a transaction")
		}
		result.Add(r.Key, r.Value)
		return nil
	})
}

// delete deletes topics, also after ctx has ended.
func (s *session) delete(ctx context.Context, topics ...string) error {
	if len(topics) == 0 {
		return nil
	}
	_, err := s.admin.DeleteTopics(context.WithoutCancel(ctx), topics...)
	return err
}
