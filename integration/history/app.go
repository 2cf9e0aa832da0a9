package history

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/bench"
	"github.com/kolkstreams/kolk/integration/chaos"
	"github.com/kolkstreams/kolk/integration/contract"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/integration/wait"
)

// patience is how long an application may make no progress. Kafka Streams stops for up to two
// minutes after an instance was killed.
const patience = 5 * time.Minute

// Bed has the cluster and the folder for applications.
type Bed struct {
	Cluster    *kafka.Cluster
	Name       string // prefix of all topics and groups; each run needs a new one
	Dir        string // for local state
	Contenders []bench.Contender
	Progress   func(format string, args ...any)

	names int
}

// name adds a number to a name, so that each application and topic has a name of its own.
func (b *Bed) name(prefix string) string {
	b.names++
	return fmt.Sprintf("%s-%d", prefix, b.names)
}

// client returns a client that writes to the partitions that records name.
func (b *Bed) client() (*kgo.Client, error) {
	return kgo.NewClient(kgo.SeedBrokers(b.Cluster.Seeds()...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerLinger(0))
}

// app is a contender that processes a topic with one or more instances.
type app struct {
	bed       *Bed
	contender bench.Contender
	flags     contract.Flags
	adm       *kadm.Client
	instances map[int]*bench.Process
}

// newApp creates the output topic of a contender.
func (b *Bed) newApp(ctx context.Context, client *kgo.Client, c bench.Contender, scenario, in string,
	partitions int) (*app, error) {
	id := b.name(in + "-" + c.Name)
	a := &app{bed: b, contender: c, adm: kadm.NewClient(client), instances: map[int]*bench.Process{},
		flags: contract.Flags{
			Brokers: b.Cluster.Seeds(), Scenario: scenario, Guarantee: contract.ExactlyOnce, Threads: 2, AppID: id,
			In: []string{in}, Out: id + "-out", Partitions: partitions,
		}}
	if strings.HasPrefix(scenario, priceJoin) {
		a.flags.In = append(a.flags.In, pricesOf(in))
	}
	return a, b.Cluster.CreateTopics(ctx, int32(partitions), a.flags.Out)
}

// start starts an instance. If an earlier instance had the same number, the new one has its state.
func (a *app) start(number int) error {
	f := a.flags
	f.StateDir = filepath.Join(a.bed.Dir, f.AppID, fmt.Sprint(number))
	if err := os.MkdirAll(f.StateDir, 0o755); err != nil {
		return err
	}
	p, err := a.contender.Start(f)
	if err != nil {
		return fmt.Errorf("start instance %d of %s: %w", number, a.contender.Name, err)
	}
	a.instances[number] = p
	return nil
}

// launch starts three instances. Each one starts when the earlier ones have committed another tenth
// of the orders, which takes seconds. If kill is true, the first instance is killed after a further
// tenth, and started again.
func (a *app) launch(ctx context.Context, orders int64, kill bool) error {
	const instances = 3
	for n := range instances {
		if err := a.committed(ctx, orders*int64(n)/10, orders); err != nil {
			return err
		}
		if err := a.start(n); err != nil {
			return err
		}
	}
	if !kill {
		return nil
	}
	if err := a.committed(ctx, orders*instances/10, orders); err != nil {
		return err
	}
	a.bed.Progress("%s: kill -9 of an instance", a.contender.Name)
	if err := a.instances[0].Kill(); err != nil {
		return err
	}
	return a.start(0)
}

// committed waits until a number of orders is committed.
func (a *app) committed(ctx context.Context, least, orders int64) error {
	if least <= 0 {
		return nil
	}
	what := fmt.Sprintf("%s to commit %d of %d orders", a.contender.Name, least, orders)
	return wait.For{What: what, Limit: patience, Every: 20 * time.Millisecond}.Until(ctx, func() error {
		left, err := chaos.Lag(ctx, a.adm, a.flags.AppID, a.flags.In)
		if err == nil && left <= orders-least {
			a.bed.Progress("%s has committed %d of %d orders", a.contender.Name, orders-left, orders)
			return nil
		}
		if err := a.ended(); err != nil {
			return wait.Abort(err)
		}
		if err != nil {
			return err
		}
		return fmt.Errorf("%d are left", left)
	})
}

// drained waits until the application has committed its input and its repartition topic.
func (a *app) drained(ctx context.Context) error {
	repartition := a.flags.AppID + "-revenue-repartition"
	if strings.HasPrefix(a.flags.Scenario, "article-") {
		repartition = a.flags.AppID + "-by-article-repartition"
	}
	return chaos.Drained(ctx, a.adm, a.flags.AppID, append([]string{repartition}, a.flags.In...), patience, a.ended)
}

// ended returns an error if an instance has ended by itself.
func (a *app) ended() error {
	for _, p := range a.instances {
		select {
		case <-p.Done():
			return fmt.Errorf("%s: %w", a.contender.Name, p.Ended())
		default:
		}
	}
	return nil
}

// stop ends the instances in good order.
func (a *app) stop() (err error) {
	for _, p := range a.instances {
		_, _, failed := p.End()
		err = errors.Join(err, failed)
	}
	clear(a.instances)
	return err
}

// kill kills the instances that still run.
func (a *app) kill() (err error) {
	for _, p := range a.instances {
		err = errors.Join(err, p.Kill())
	}
	return err
}

// alone runs one instance of a contender on a topic while do runs.
func (b *Bed) alone(ctx context.Context, client *kgo.Client, c bench.Contender, scenario, in string, partitions int,
	do func(*app) error) (err error) {
	a, err := b.newApp(ctx, client, c, scenario, in, partitions)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, a.kill()) }()
	if err := a.start(0); err != nil {
		return err
	}
	if err := a.instances[0].WaitRunning(ctx); err != nil {
		return err
	}
	if err := do(a); err != nil {
		return err
	}
	return a.stop()
}

// sideBySide calls a function for all applications at the same time.
func sideBySide(apps []*app, do func(int, *app) error) error {
	errs := make([]error, len(apps))
	var all sync.WaitGroup
	for i, a := range apps {
		all.Go(func() { errs[i] = do(i, a) })
	}
	all.Wait()
	return errors.Join(errs...)
}
