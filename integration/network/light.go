package network

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/bench"
	"github.com/kolkstreams/kolk/integration/requests"
)

// inputLinger is the default of Kafka's producer. A request for each record would keep the broker
// busy.
const inputLinger = 5 * time.Millisecond

// lightWarmUps is the number of runs in warmUpLight. With the default length, they take over a
// minute.
const lightWarmUps = 4

// NoProduct stands in the report for the run that has only the driver's input and reader.
const NoProduct = "none"

// light measures what a product costs while it keeps up with its input.
func (r *run) light(ctx context.Context) error {
	load := requests.Load{Rate: r.lightRate, WarmUp: r.warmUp(), Length: r.Length, Meter: r.meterLight}
	return r.applyLoad(ctx, load, r.cluster.Seeds(), inputLinger)
}

// meterLight returns a function that records the requests and the CPU time since now.
func (r *run) meterLight() (stop func()) {
	began, meter, stopCounting := time.Now(), r.job.Meter(r.process.Pid()), r.countRequests()
	return func() {
		seconds, spent := time.Since(began).Seconds(), meter()
		stopCounting()
		r.record(ClientShare, 100*spent.CPU/seconds)
		r.record(BrokerShare, max(0, 100*spent.BrokerCPU/seconds-r.inputShare))
		r.record(OtherCores, spent.OtherCPU/seconds)
	}
}

// warmUpLight runs the first light case without a report. On a cold broker, the input alone would
// take more CPU time than the next run with a product.
func (s *session) warmUpLight(ctx context.Context, t trial, product bench.Contender) error {
	if s.isWarmForLight {
		return nil
	}
	s.isWarmForLight = true
	for range lightWarmUps {
		_, err := s.runOnce(ctx, t, product, "warm-up")
		if err != nil {
			return err
		}
	}
	return nil
}

// measureInput sends the records of a light case while no product runs, and the reader waits in
// vain. It returns the CPU time of the brokers, in % of a core.
func (s *session) measureInput(ctx context.Context, w workload) (share float64, err error) {
	const noProcess = -1
	limited, cancel := context.WithTimeout(ctx, time.Minute+s.Length)
	defer cancel()
	job, err := bench.NewJob(limited, s.cluster, bench.Contender{Name: NoProduct}, w.scenario, w.partitions, "in")
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, job.Remove(ctx)) }()
	client, err := newCaller(s.cluster.Seeds(), inputLinger, job.Out)
	if err != nil {
		return 0, err
	}
	defer client.Close()
	meter := func() (stop func()) {
		began, spent := time.Now(), job.Meter(noProcess)
		return func() { share = 100 * spent().BrokerCPU / time.Since(began).Seconds() }
	}
	load := requests.Load{Rate: w.lightRate, WarmUp: time.Second, Length: s.Length, Meter: meter}
	_, err = load.Measure(limited, func(ctx context.Context, key string) error {
		return client.ProduceSync(ctx, &kgo.Record{Topic: job.In[0], Key: []byte(key), Value: make([]byte, 8)}).FirstErr()
	})
	if err != nil {
		return 0, fmt.Errorf("send the input without a product: %w", err)
	}
	return share, nil
}
