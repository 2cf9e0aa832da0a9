package network

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/contract"
	"github.com/kolkstreams/kolk/integration/requests"
)

const callRate = 100 // calls a second

func (r *run) calls(ctx context.Context) error {
	if !r.isKolk() {
		load := requests.Load{Rate: callRate, WarmUp: r.warmUp(), Length: r.Length}
		return r.applyLoad(ctx, load, r.cluster.ProxiedSeeds(), 0)
	}
	err := r.launch(r.job.In[0], contract.Network{CallRate: callRate, Hops: r.hops, WarmUp: r.warmUp(), Length: r.Length})
	if err != nil {
		return err
	}
	called, err := r.await(ctx, "called")
	if err != nil {
		return err
	}
	r.recordLatency(called.Median, called.P99)
	return errors.Join(r.writeProfiles(ctx), r.stop())
}

func (r *run) startUp(ctx context.Context) error {
	began := time.Now()
	err := r.start(ctx, r.job.In[0], contract.Network{})
	if err != nil {
		return err
	}
	r.record(StartTime, time.Since(began).Seconds())
	return r.callThroughTopics(ctx, r.cluster.Seeds(), 0, func(call requests.Call) (int, error) {
		return 1, call(ctx, "first")
	})
}

// applyLoad starts the product, and measures the time from its input topic to its output topic.
func (r *run) applyLoad(ctx context.Context, load requests.Load, seeds []string, linger time.Duration) error {
	err := r.start(ctx, r.job.In[0], contract.Network{})
	if err != nil {
		return err
	}
	return r.callThroughTopics(ctx, seeds, linger, func(call requests.Call) (int, error) {
		took, err := load.Measure(ctx, call)
		r.recordLatency(took.Median, took.P99)
		return took.Calls, err
	})
}

func (r *run) recordLatency(median, p99 time.Duration) {
	r.record(Median, 1000*median.Seconds())
	r.record(P99, 1000*p99.Seconds())
}

// newCaller returns a client that sends the input, and reads the committed output.
func newCaller(seeds []string, linger time.Duration, out string) (*kgo.Client, error) {
	return kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.ProducerLinger(linger),
		kgo.ConsumeTopics(out), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
}

// callThroughTopics lets use make calls, which check their own answers. Then it stops the product,
// and checks that the output has no further records.
func (r *run) callThroughTopics(ctx context.Context, seeds []string, linger time.Duration,
	use func(requests.Call) (calls int, _ error)) error {
	client, err := newCaller(seeds, linger, r.job.Out)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if r.scenario == timedLeftJoin {
		go sendFillers(ctx, client, r.job.In[0])
	}
	calls, err := use(requests.ThroughTopics(ctx, client, r.job.In[0], r.hops))
	err = errors.Join(err, r.writeProfiles(ctx), r.stop())
	if err != nil {
		return err
	}
	answers := 0
	err = r.job.ReadOutput(ctx, func(answer *kgo.Record) {
		if !bytes.HasPrefix(answer.Key, []byte(fillerPrefix)) {
			answers++
		}
	})
	if err == nil && answers != calls {
		return fmt.Errorf("%d output records for %d input records", answers, calls)
	}
	return err
}

const fillerPrefix = "filler-"

// sendFillers sends 20 further records a second until ctx ends. A join of Kafka Streams with a grace
// period holds a record until a later one comes, so the first and last calls would get no answer.
func sendFillers(ctx context.Context, client *kgo.Client, topic string) {
	tick := time.Tick(50 * time.Millisecond)
	for n := 0; ctx.Err() == nil; n++ {
		client.Produce(ctx, &kgo.Record{Topic: topic, Key: fmt.Append(nil, fillerPrefix, n), Value: make([]byte, 8)}, nil)
		<-tick
	}
}
