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

// probeEvery is how often the leaders are probed while a request for offsets has no answer.
const probeEvery = 200 * time.Millisecond

// unlessLeaderIsDead calls ask, which sends a request to the leaders of some topics. If one of them
// refuses connections, the context of ask ends early, and the refusal is returned in place of the
// error of ask. The answers of the other leaders are there by then.
//
// franz-go retries such a leader until the metadata names another, and holds all answers back
// meanwhile. After a crash, that takes the broker's session timeout, 9 s by default. Without this
// function, `status` and the tasks of healthy partitions would wait as long.
func unlessLeaderIsDead(
	ctx context.Context, client *kgo.Client, topics []string, ask func(context.Context) error,
) error {
	asking, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	probes := time.AfterFunc(probeEvery, func() { cancel(awaitRefusal(asking, client, topics)) })
	defer probes.Stop()

	err := ask(asking)
	wasCutShort := asking.Err() != nil && ctx.Err() == nil
	if err != nil && wasCutShort {
		return context.Cause(asking)
	}
	return err
}

// awaitRefusal returns the error of a leader that refuses connections, or nil once ctx has ended.
func awaitRefusal(ctx context.Context, client *kgo.Client, topics []string) error {
	for ctx.Err() == nil {
		// A request that is cancelled closes its connection, and so fails the others on it.
		refusal := probeLeaders(context.WithoutCancel(ctx), client, topics)
		// Also after a refusal: on a slow link, the other leaders may have answered the probe just
		// before they answer the request.
		retry.Sleep(ctx, probeEvery)
		if refusal != nil {
			return refusal
		}
	}
	return nil
}

// probeLeaders waits until each leader of some topics has answered a request or failed. It returns
// the error of one to which no connection could be opened, if there is any.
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
