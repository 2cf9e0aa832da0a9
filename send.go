package kolk

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/instance"
	"github.com/kolkstreams/kolk/internal/state/token"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// Send writes a record to an input of the application, with the topic's serdes and partitioner, and
// the trace of ctx. A nil pointer is a tombstone. Send returns when the brokers have the record. To
// read its effects, pass the token to store.After.
//
// Send waits up to 30 seconds for the brokers. After a timeout the record may still be written, so
// a retry can write it twice: see docs/requests.md. The error is store.ErrRestoring while the App
// starts, ErrClosed after it has stopped, and store.ErrBusy if too much is unsent.
// The first use of a serde may wait as long for a schema registry, even if ctx ends.
//
// The record is part of no transaction. So call Send in handlers, and not in a topology.
func (a *App) Send[K comparable, V any](
	ctx context.Context, topic topology.Topic[K, V], key K, value V,
) (store.Token, error) {
	return a.SendRecords(ctx, topic, processor.Record[K, V]{Key: key, Value: value})
}

// SendRecords is Send for several records, which may have headers, null keys and times. A zero time
// stands for now. Records of a partition keep their order. After an error, some may be written.
func (a *App) SendRecords[K comparable, V any](
	ctx context.Context, topic topology.Topic[K, V], records ...processor.Record[K, V],
) (store.Token, error) {
	t, err := a.send(ctx, topic.Name(), func(partitions int32) (all []*kgo.Record, err error) {
		defer engine.Catch(&err)
		for _, r := range records {
			e, err := engine.Encode(engine.TopicCodecsOf(topic), r.Key, r.NullKey, r.Value, partitions)
			if err != nil {
				return nil, err
			}
			all = append(all, &kgo.Record{Topic: topic.Name(), Partition: e.Partition, Key: e.Key, Value: e.Value,
				Timestamp: r.Time, Headers: copyHeaders(r.Headers)})
		}
		return all, nil
	})
	if err != nil {
		return "", fmt.Errorf("kolk: send to topic %q: %w", topic.Name(), err)
	}
	return t, nil
}

func (a *App) send(ctx context.Context, topic string, encode func(int32) ([]*kgo.Record, error)) (store.Token, error) {
	in, err := a.running()
	if err != nil {
		return "", err
	}
	s, err := in.(*instance.Instance).Sender()
	if err != nil {
		return "", err
	}
	partitions, err := s.Partitions(topic)
	if err != nil {
		return "", err
	}
	records, err := encode(partitions)
	if err != nil {
		return "", err
	}
	marks, err := s.Send(ctx, records)
	if errors.Is(err, kgo.ErrClientClosed) {
		err = fmt.Errorf("%w: %w", ErrClosed, err)
	}
	return store.Token(token.Format(marks)), err
}

// copyHeaders copies the values too, because a record can outlive a Send that has timed out.
func copyHeaders(h processor.Headers) (all []kgo.RecordHeader) {
	for key, value := range h.All() {
		all = append(all, kgo.RecordHeader{Key: key, Value: append(value[:0:0], value...)})
	}
	return all
}
