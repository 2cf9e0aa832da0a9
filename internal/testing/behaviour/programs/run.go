//go:build scenarios

package programs

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
)

const (
	application = "app"
	// numberHeader has the position of a record in the input.
	numberHeader = "number"
	// settleTime passes after each start, and before a stop.
	settleTime = 3 * time.Second
)

// Run runs a program, and returns what a user would see. It must be called in a bubble of
// testing/synctest, and leaves goroutines behind, so the process should end afterwards. Each
// attempt delays requests in another way. An error is one of the test, not of the program.
func Run(name Name, attempt uint64, stateDir string) (*Outcome, error) {
	r := &run{program: draw(name), attempt: attempt, knownTopics: make(map[string]bool)}
	time.Sleep(time.Until(r.startAt))
	r.observer = newObserver(r.Description)
	err := r.startBroker()
	if err != nil {
		return nil, err
	}
	r.config.StateDir = stateDir
	for i := range len(r.steps) + 1 {
		if i == r.backlog {
			r.start()
		}
		hasDowntime := r.downFrom < r.downTo
		if hasDowntime && i == r.downFrom {
			time.Sleep(settleTime)
			r.stop()
		}
		if r.LosesDisk && i == r.emptyDiskAt {
			err = r.loseDisk()
			if err != nil {
				return nil, err
			}
		}
		if hasDowntime && i == r.downTo {
			r.start()
		}
		if i < len(r.steps) {
			err = r.write(r.steps[i])
		}
		if err != nil {
			return nil, err
		}
	}
	time.Sleep(r.patience)
	r.stop()
	time.Sleep(time.Second) // for the results of the last commit
	return r.observer.outcome(), nil
}

// run is a program that runs.
type run struct {
	*program
	attempt     uint64
	network     kfake.VirtualNetwork
	producer    *kgo.Client
	knownTopics map[string]bool // to the producer
	written     int
	instance    *instance // nil while none runs
}

// instance is an App whose Run was called.
type instance struct {
	app     *kolk.App
	cancel  context.CancelFunc
	running sync.WaitGroup
}

const broker = "localhost:9092"

// startBroker starts the broker with the program's topics, and a consumer of the outputs.
func (r *run) startBroker() error {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.Ports(9092), kfake.ListenFn(r.network.Listen),
		kfake.BrokerConfigs(map[string]string{"group.initial.rebalance.delay.ms": "0"}))
	if err != nil {
		return err
	}
	if r.HasAborts {
		r.abortTransactions(cluster)
	}
	client := func(options ...kgo.Opt) (*kgo.Client, error) {
		return kgo.NewClient(append(options, kgo.SeedBrokers(broker), kgo.Dialer(r.network.DialContext),
			kgo.MetadataMinAge(10*time.Millisecond), kgo.DisableClientMetrics())...)
	}
	r.producer, err = client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ManualFlushing())
	if err != nil {
		return err
	}
	for _, t := range r.topics {
		config := map[string]*string{"retention.ms": new("-1")}
		if t.isCompact { // a century's lag keeps all records
			config["cleanup.policy"], config["min.compaction.lag.ms"] = new("compact"), new("3155760000000")
		}
		_, err = kadm.NewClient(r.producer).CreateTopic(context.Background(), t.partitions, 1, config, t.name)
		if err != nil {
			return fmt.Errorf("create topic %s: %w", t.name, err)
		}
	}
	consumer, err := client(kgo.ConsumeTopics(slices.Collect(maps.Keys(r.Outputs))...),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return err
	}
	go func() {
		for {
			consumer.PollFetches(context.Background()).EachRecord(r.observer.noteResult)
		}
	}()
	return nil
}

// write waits for the moment of a step, and writes its records.
func (r *run) write(s step) error {
	if s.at.IsZero() {
		time.Sleep(s.pause)
	} else {
		time.Sleep(time.Until(s.at))
	}
	if s.hasCall && r.call != nil && r.instance != nil {
		go r.callService(r.instance.app)
	}
	var sent kgo.FirstErrPromise
	hasNewTopic := false
	for _, record := range s.records {
		r.written++
		record.Headers = []kgo.RecordHeader{{Key: numberHeader, Value: []byte(strconv.Itoa(r.written))}}
		r.producer.Produce(context.Background(), record, sent.Promise())
		hasNewTopic = hasNewTopic || !r.knownTopics[record.Topic]
		r.knownTopics[record.Topic] = true
	}
	if hasNewTopic {
		// A topic whose partitions the producer has yet to look up would get a request of its own.
		time.Sleep(30 * time.Millisecond)
	}
	r.observer.noteCause()
	err := r.producer.Flush(context.Background())
	if err != nil {
		return err
	}
	return sent.Err()
}

func (r *run) callService(app *kolk.App) {
	sentAt := time.Now()
	response, err := r.call(app)
	r.observer.noteResponse(sentAt, response, err)
}

// start starts an instance, unless Build or New fails.
func (r *run) start() {
	defer time.Sleep(settleTime)
	r.observer.noteCause()
	top, err := r.build()
	if err != nil {
		r.observer.noteEnding("Build fails", err)
		return
	}
	app, err := kolk.New(top, r.instanceConfig())
	if err != nil {
		r.observer.noteEnding("New fails", err)
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	r.instance = &instance{app: app, cancel: cancel}
	r.instance.running.Go(func() {
		err := app.Run(ctx)
		switch {
		case ctx.Err() == nil:
			r.observer.noteEnding("Run ends by itself", err)
		case err != nil:
			r.observer.noteEnding("Run fails at the stop", err)
		default:
			r.observer.noteEnding("Run ends at the stop", nil)
		}
	})
}

// stop stops the instance, if there is one, and waits for it.
func (r *run) stop() {
	if r.instance == nil {
		return
	}
	r.instance.cancel()
	r.instance.running.Wait()
	r.instance = nil
}

func (r *run) instanceConfig() kolk.Config {
	c := r.config
	c.Application, c.Brokers, c.Memory, c.MinFreeDisk = application, []string{broker}, 32<<20, 1
	c.InternalTopics.Config = map[string]string{"retention.ms": "-1"}
	c.Kafka = []kgo.Opt{kgo.Dialer(r.dial), kgo.DisableClientMetrics()}
	c.Hooks = &kolk.Hooks{OnDrop: r.observer.noteDrop, OnCommit: r.observer.noteCommit,
		OnRestore: r.observer.noteRestore}
	c.Logger = slog.New(slog.DiscardHandler)
	if os.Getenv("KOLK_LOG") != "" {
		c.Logger = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
	}
	return c
}
