package markers

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Write commits an empty transaction, and returns when the first n partitions of a topic have its
// marker. No producer of records may use the transactional id.
func (b Brokers) Write(ctx context.Context, id, topic string, n int32, within time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	var producer *kmsg.InitProducerIDResponse
	begin := func() (err error) {
		producer, err = InitProducer(ctx, b.Client, id, within)
		return err
	}
	if err := patiently.Do(ctx, begin); err != nil {
		return err
	}
	var all []partition
	for i := range n {
		all = append(all, partition{topic, i})
	}
	if err := add(ctx, b.Client, id, producer.ProducerID, producer.ProducerEpoch, all); err != nil {
		return err
	}
	err := b.end(ctx, &kmsg.EndTxnRequest{TransactionalID: id, ProducerID: producer.ProducerID,
		ProducerEpoch: producer.ProducerEpoch, Commit: true})
	if err != nil {
		return err
	}
	// The coordinator writes the markers after its response, and refuses a new epoch until it is done.
	return patiently.Do(ctx, begin)
}

// InitProducer asks once for the producer id and epoch of a transactional id. The broker ends its
// transactions after the timeout.
func InitProducer(ctx context.Context, client kmsg.Requestor, id string, timeout time.Duration) (
	*kmsg.InitProducerIDResponse, error) {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &id, int32(timeout.Milliseconds())
	producer, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	return producer, kerr.ErrorForCode(producer.ErrorCode)
}
