package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/cluster/markers"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
)

// BrokerTime returns what a broker's clock has shown during the call, in ms. No request of Kafka
// asks for that. So it begins an empty transaction under an id that nobody else may use, and looks
// when that has started.
func (c *Cluster) BrokerTime(ctx context.Context, id string) (at int64, err error) {
	const timeout = 10 * time.Second // ends the transaction if the process dies
	var producer *kmsg.InitProducerIDResponse
	err = whileBusy.Do(ctx, func() (err error) {
		producer, err = markers.InitProducer(ctx, c.Client, id, timeout)
		return err
	})
	if err != nil {
		return 0, err
	}
	add := &kmsg.AddOffsetsToTxnRequest{TransactionalID: id, ProducerID: producer.ProducerID,
		ProducerEpoch: producer.ProducerEpoch, Group: c.Application}
	added, err := add.RequestWith(ctx, c.Client)
	if err == nil {
		err = kerr.ErrorForCode(added.ErrorCode)
	}
	if err != nil {
		return 0, err
	}
	abort := &kmsg.EndTxnRequest{TransactionalID: id, ProducerID: add.ProducerID, ProducerEpoch: add.ProducerEpoch}
	defer abort.RequestWith(ctx, c.Client) // if it fails, the timeout ends the transaction

	described, err := c.Admin.DescribeTransactions(ctx, id)
	if err != nil {
		return 0, err
	}
	if described[id].Err == nil && described[id].StartTimestamp <= 0 {
		return 0, errors.New("the broker does not say when a transaction has started")
	}
	return described[id].StartTimestamp, described[id].Err
}

// whileBusy waits for a coordinator that is loading, or is ending the last transaction of an id.
var whileBusy = retry.Policy{If: isBusy, Pause: 20 * time.Millisecond}

func isBusy(err error) bool {
	return kerr.IsRetriable(err) || errors.Is(err, kerr.ConcurrentTransactions)
}
