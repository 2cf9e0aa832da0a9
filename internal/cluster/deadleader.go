package cluster

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/cluster/retry"
)

// probeEvery is how often the leaders are probed while a request for offsets has no response.
const probeEvery = 200 * time.Millisecond

// unlessLeaderIsDead calls send, which sends a request to the leaders of some topics. If one of
// them refuses connections, the context of send ends early, and the refusal is returned in place of
// the error of send. The other leaders have responded by then.
//
// franz-go retries such a leader until the metadata names another, and holds all responses back
// meanwhile. After a crash, that takes the broker's session timeout, 9 s by default. Without this
// function, `status` and the tasks of healthy partitions would wait as long.
func unlessLeaderIsDead(
	ctx context.Context, client *kgo.Client, topics []string, send func(context.Context) error,
) error {
	sending, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	probes := time.AfterFunc(probeEvery, func() { cancel(awaitRefusal(sending, client, topics)) })
	defer probes.Stop()

	err := send(sending)
	wasCutShort := sending.Err() != nil && ctx.Err() == nil
	if err != nil && wasCutShort {
		return context.Cause(sending)
	}
	return err
}

// awaitRefusal returns the error of a leader that refuses connections, or nil once ctx has ended.
func awaitRefusal(ctx context.Context, client *kgo.Client, topics []string) error {
	for ctx.Err() == nil {
		refusal := probeLeaders(ctx, client, topics)
		// Also after a refusal: on a slow link, the other leaders may have responded to the probe just
		// before they respond to the request.
		retry.Sleep(ctx, probeEvery)
		if refusal != nil {
			return refusal
		}
	}
	return nil
}

// probeLeaders waits until each leader of some topics has responded to a request or failed. It
// returns the error of one to which no connection could be opened, if there is any.
func probeLeaders(ctx context.Context, client *kgo.Client, topics []string) error {
	req := kmsg.NewPtrMetadataRequest()
	for _, topic := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	metadata, err := client.RequestCachedMetadata(ctx, req, 0)
	if err != nil {
		return nil // the request itself needs the metadata, and reports why there is none
	}
	leaders := make(map[int32]bool)
	for _, topic := range metadata.Topics {
		for _, p := range topic.Partitions {
			if p.Leader >= 0 {
				leaders[p.Leader] = true
			}
		}
	}
	refusals := make(chan error, len(leaders))
	var probing sync.WaitGroup
	for leader := range leaders {
		probing.Go(func() {
			ping := kmsg.NewPtrMetadataRequest()
			ping.Topics = []kmsg.MetadataRequestTopic{} // nil would ask for all topics
			_, err := client.Broker(int(leader)).Request(ctx, ping)
			failed, isOfNetwork := errors.AsType[*net.OpError](err)
			if isOfNetwork && failed.Op == "dial" {
				refusals <- err
			}
		})
	}
	probing.Wait()
	close(refusals)
	return <-refusals
}
