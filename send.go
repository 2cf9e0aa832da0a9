package kolk

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/instance"
	"github.com/kolkstreams/kolk/internal/instance/query"
	"github.com/kolkstreams/kolk/internal/instance/sender"
	"github.com/kolkstreams/kolk/internal/state/token"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// Send writes a record to an input of the application, with the topic's serdes and the trace of
// ctx. A nil pointer is a tombstone. Send returns when the brokers have the record. To read its
// effects, pass the token to store.After. The record is part of no transaction, so call Send in
// handlers, and not in a topology. It needs the ACL WRITE on the topic.
//
// Pass the Topic that the topology reads, so that the record gets the right serdes and partition.
// Another Topic of that name may have other Go types, but Send refuses a serde that writes another
// format than the topology's, or other bytes for a key. serde.Bytes sends any value. A partitioner
// that the topology declares applies, unless both use PartitionedBy. If neither declares one, Send
// uses Java's. For the input of a store it uses that of librdkafka or sarama if a sample of its
// keys fits.
//
// Send does not run your operators, so it also succeeds for a record that is then dropped or fails.
// But it refuses a record that would stop the application on arrival: one that its source cannot
// decode under the policy Stop, or whose key is sure to reach a store and is too long for it (about
// 64,000 bytes). It does not decode the record while the source's schema registry is down.
//
// Send waits up to 30 seconds for the brokers. After a timeout the record may still be written,
// even after one that you send later, so a retry can write it twice. A minute after Send has
// returned, kolk no longer transmits the record. The first use of a serde may wait as long for a
// schema registry, even if ctx ends. At the application's first start, Send also waits until start
// positions such as Latest are committed.
//
// The error is store.ErrRestoring while the App starts, and store.ErrBusy if 16 MiB are waiting for
// the brokers. It is ErrClosed once a stopping App has handed over its tasks. Requests in flight
// then get a sixth of what is left of Config.CloseTimeout, so raise that if deploys cut them off.
// In a dual run, only the live version can send. After the cut-over, it cannot send to a topic that
// the topology writes too.
func (a *App) Send[K comparable, V any](
	ctx context.Context, topic topology.Topic[K, V], key K, value V,
) (store.Token, error) {
	return a.SendRecords(ctx, topic, processor.Record[K, V]{Key: key, Value: value})
}

// SendRecords is Send for several records, which may have headers, null keys and times. A zero time
// stands for now. Records of a partition keep their order. If one record is refused, none is
// written. After any other error, some may be written.
func (a *App) SendRecords[K comparable, V any](
	ctx context.Context, topic topology.Topic[K, V], records ...processor.Record[K, V],
) (store.Token, error) {
	t, err := a.send(ctx, topic.Name(), len(records), func(i int, partitions int32) (_ outgoing, err error) {
		defer current.Catch(&err)
		r := &records[i]
		e, err := engine.Encode(engine.TopicCodecsOf(topic), r.Key, r.NullKey, r.Value, partitions)
		return outgoing{e, r.Time, r.Headers}, err
	})
	if err != nil {
		return "", fmt.Errorf("kolk: send to topic %q: %w", topic.Name(), err)
	}
	return t, nil
}

// outgoing is a record of SendRecords without its types.
type outgoing struct {
	engine.Encoded
	time    time.Time
	headers processor.Headers
}

// stoppedError is ErrClosed with the advice for a request.
type stoppedError struct{}

func (stoppedError) Error() string {
	return "this instance is stopping or has stopped; retry on another instance"
}
func (stoppedError) Unwrap() error        { return ErrClosed }
func (stoppedError) Is(target error) bool { return target == query.ErrStopped }

func (a *App) send(ctx context.Context, topic string, count int,
	encode func(i int, partitions int32) (outgoing, error)) (store.Token, error) {
	if a.refusesSend.Load() {
		return "", stoppedError{}
	}
	a.queries.Callers.Begin()
	defer a.queries.Callers.End()
	ctx, cancel := context.WithTimeout(ctx, sender.LongestSend)
	defer cancel()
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
	records := make([]*kgo.Record, count)
	for i := range records {
		r, err := encode(i, partitions)
		if err == nil {
			err = s.Fit(ctx, topic, partitions, &r.Encoded, r.headers)
		}
		if err != nil {
			return "", err
		}
		records[i] = &kgo.Record{Topic: topic, Partition: r.Partition, Key: r.Key, Value: r.Value,
			Timestamp: r.time, Headers: copyHeaders(r.headers)}
	}
	marks, err := s.Send(ctx, records)
	if errors.Is(err, kgo.ErrClientClosed) {
		err = fmt.Errorf("%w: %w", stoppedError{}, err)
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
