package cluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// epochCheck knows whether the brokers can check a consumer's leader epoch.
type epochCheck struct{ isMissing bool }

// firstForConsumers is the first version of OffsetForLeaderEpoch that consumers can use.
const firstForConsumers = 2

// lookUp asks a broker for its requests. It is called before the workers start.
func (e *epochCheck) lookUp(ctx context.Context, client *kgo.Client) error {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "kolk", "1"
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return fmt.Errorf("ask a broker which requests it has: %w", err)
	}
	if resp.ErrorCode != 0 { // a proxy may refuse the question, and must not prevent the start
		return nil
	}
	e.isMissing = !slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
		return k.ApiKey == kmsg.OffsetForLeaderEpoch.Int16() && k.MaxVersion >= firstForConsumers
	})
	return nil
}

// ResumeAt returns where a consumer goes on after a record of a leader epoch, which is -1 if it is
// not known. With the epoch, the client first finds out whether the broker has lost records.
func (c *Cluster) ResumeAt(next int64, epoch int32) kgo.Offset {
	at := kgo.NewOffset().At(next)
	if c.epochCheck.isMissing { // the client would try the check for ever, and fetch nothing
		return at
	}
	return at.WithEpoch(epoch)
}
