package kafka

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// mostEpochs limits the search for a broker's epoch. That is the offset of its registration in the
// metadata log, and so it is small until the broker restarts.
const mostEpochs = 1000

// Fence takes all partitions from the broker until its next heartbeat, as the end of its session
// does. The node must be the active controller.
//
// A Freeze does that only sometimes, since it stops the controller too.
func (n *Node) Fence(ctx context.Context) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(n.controllerAddr))
	if err != nil {
		return err
	}
	defer client.Close()
	for epoch := range int64(mostEpochs) {
		heartbeat := kmsg.BrokerHeartbeatRequest{BrokerID: n.ID, BrokerEpoch: epoch, WantFence: true}
		response, err := heartbeat.RequestWith(ctx, client.SeedBrokers()[0])
		if err == nil {
			err = kerr.ErrorForCode(response.ErrorCode)
		}
		if err == nil {
			return nil
		}
		if !errors.Is(err, kerr.StaleBrokerEpoch) {
			return fmt.Errorf("fence node %d: %w", n.ID, err)
		}
	}
	return fmt.Errorf("fence node %d: its epoch is not below %d", n.ID, mostEpochs)
}
