package instance

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/patterns"
	"github.com/kolkstreams/kolk/internal/cluster/retention"
	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/repair"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/instance/failover"
	"github.com/kolkstreams/kolk/internal/instance/globals"
	"github.com/kolkstreams/kolk/internal/instance/keysample"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/instance/sender"
	"github.com/kolkstreams/kolk/internal/instance/serve"
	"github.com/kolkstreams/kolk/internal/instance/statedir"
	"github.com/kolkstreams/kolk/internal/instance/worker"
	"github.com/kolkstreams/kolk/internal/instance/writers"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/rebalance"
)

// Config is how to run an application. kolk.Config documents the fields.
type Config struct {
	worker.Config
	Graph        *graph.Graph
	Declared     *graph.Graph // from which graph.Graph.For has made Graph
	Brokers      []string
	StateDir     string
	Rack         string
	Kafka        []kgo.Opt
	Internal     cluster.InternalTopics
	Workers      int
	Standbys     int
	CloseTimeout time.Duration
	URL          string // at which other instances ask this one about its state; empty if they cannot
	HTTP         serve.Config
	Observer     *report.Status
	Log          *slog.Logger
	KafkaLog     *slog.Logger
	Failover     *Failover // nil if standbys wait for the session timeout
}

// Cluster returns the settings for the connection of a process to the brokers.
func (cfg *Config) Cluster(process string) cluster.Config {
	return cluster.Config{
		Application: cfg.Application, Process: process, Graph: cfg.Graph, Brokers: cfg.Brokers, Rack: cfg.Rack,
		Kafka: cfg.Kafka, Internal: cfg.Internal, CommitEvery: cfg.CommitEvery,
		TransactionTimeout: cfg.TransactionTimeout, Notice: cfg.Observer.Notice, Log: cfg.Log, KafkaLog: cfg.KafkaLog,
		AllowDroppedFields: cfg.AllowDroppedFields,
		Repairs:            repair.Situation{IsAtLeastOnce: cfg.Guarantee == exactlyonce.AtLeastOnce},
	}
}

// Instance is an application that runs in this process.
type Instance struct {
	cfg     Config
	env     *worker.Env
	cancel  context.CancelFunc // ends env.Context
	fatal   chan error         // the first error that ends the instance
	globals *globals.Tables
	sender  *sender.Sender
	keys    *keysample.Sampler
	workers []*worker.Worker
	group   atomic.Pointer[rebalance.Membership] // nil while the instance is out of the group
	member  rebalance.MembershipConfig
	owners  *failover.Monitor // nil without Config.Failover
	background
	tasks tasks
	agent sync.WaitGroup // of env.Pauses, watchWriters and watchKeys

	hasMetOldMember atomic.Bool   // see acceptAssignment
	drainTook       time.Duration // of CloseTimeout
	isFirst         bool          // the application had no offsets at the start
}

// Start connects to the brokers, and compares state and offsets with the topology. Join follows.
func Start(ctx context.Context, cfg Config, setKeys worker.SetKeys) (_ *Instance, err error) {
	steps := watchStart(ctx, cfg.Observer)
	isDual, err := pause.IsDual(ctx, cfg.startingCluster("role"))
	if err != nil {
		return nil, err
	} else if !isDual && graph.IsDual(cfg.Application) {
		cfg.Graph = cfg.Declared
	}
	in := &Instance{cfg: cfg, fatal: make(chan error, 1), tasks: newTasks()}
	env := &worker.Env{Config: cfg.Config, Graph: cfg.Graph, Host: in, Observer: cfg.Observer, Log: cfg.Log,
		SetKeys: setKeys}
	in.env = env
	env.Context, in.cancel = context.WithCancel(context.WithoutCancel(ctx))
	defer context.AfterFunc(ctx, in.cancel)() // ctx only ends the start, because a drain outlives it
	env.Context = env.ForSerdes(env.Context)
	defer func() {
		if err != nil {
			in.close()
		}
	}()
	if env.Dir, err = statedir.Open(cfg.StateDir, cfg.Application, cfg.Graph); err != nil {
		return nil, err
	}
	env.Cluster, err = cluster.Open(env.Context, cfg.startingCluster(env.Dir.Process()))
	if err != nil {
		return nil, err
	}
	in.keys = in.newSampler()
	in.sender = in.newSender()
	go env.Cluster.WatchBrokers(env.Context)
	env.Patterns = patterns.New(env.Cluster, cfg.OnDecode.Topic, cfg.OnProcess.Topic, cfg.OnProduce.Topic)
	withGroup := func(doing string) step {
		return step{doing: doing, cluster: env.Cluster, needs: cluster.OfGroups, key: cfg.Application}
	}
	steps.begin(withGroup("looking for the topics of patterns"))
	var keys usertopic.KeyChanges // Graph.Bind lacks the topics that patterns match
	match := func() error { return env.Patterns.Start(keys.Collect(env.Context)) }
	if err := env.Retry(env.Context, worker.Owner{Name: "patterns"}, match); err != nil {
		return nil, err
	}
	env.Retention = retention.New(env.Cluster)
	env.Surveyor = worker.NewSurveyor(env)
	if cfg.Guarantee == exactlyonce.AtLeastOnce && env.Surveyor.Plan.WaitsForCommits() {
		env.CommitEvery = min(env.CommitEvery, time.Second) // tasks behind a repartition topic wait for commits
	}
	env.Pauses = in.newAgent(isDual)
	env.Surveyor.Pauses = env.Pauses
	env.Copier = in.newCopier()
	in.logLimits()
	in.shareMemory()
	steps.begin(step{})
	if in.globals, err = globals.Open(env, cfg.Graph.Globals); err != nil {
		return nil, err
	}
	if err := in.openWorkers(steps); err != nil {
		return nil, err
	}
	steps.begin(withGroup("comparing state and offsets with the topology"))
	committed, err := in.checkState(env.Context)
	if err != nil {
		return nil, err
	}
	in.agent.Go(func() { env.Pauses.Run(env.Context) })
	if err := in.readRoleAndReplays(steps, committed); err != nil {
		return nil, err
	}
	steps.begin(withGroup("looking for other writers of the outputs"))
	err = writers.CheckNewcomer(env.Context, env.Cluster, committed, env.SharedOutputs, env.SessionTimeout)
	if err != nil {
		return nil, err
	}
	if err := in.checkSerdesAndKeys(steps, &keys); err != nil {
		return nil, err
	}
	steps.begin(withGroup("waiting for the group to assign tasks"))
	in.prepareMember()
	in.prepareFailover()
	env.Cluster.EndStart()
	return in, nil
}

// Join joins the group. Tasks may run before it returns. A failure goes to Err.
func (in *Instance) Join() {
	if err := in.joinGroup(); err != nil {
		in.Fail(err)
		return
	}
	in.watch()
}

// openWorkers also ends what a former process with this state directory left open. That takes
// a dozen requests for each worker, so they open concurrently.
func (in *Instance) openWorkers(steps *startup) error {
	env := in.env
	if env.Graph.HasOnlyGlobals() {
		return nil
	}
	results := make([]func() (*worker.Worker, error), in.cfg.Workers)
	for i := range results {
		results[i] = openWorker(env, i)
	}
	var firstErr error
	for i, await := range results {
		steps.begin(step{doing: fmt.Sprint("opening the producer of worker ", i), cluster: env.Cluster,
			needs: cluster.OfTransactions, key: env.TransactionalID(i)})
		w, err := await()
		if err == nil {
			in.workers = append(in.workers, w) // also after an error, so that close finds it
		} else if firstErr == nil {
			firstErr = err
			in.cancel() // the others may wait for their coordinators for ever
		}
	}
	if firstErr != nil {
		return firstErr
	}
	steps.begin(step{doing: "ending the transactions of former workers"})
	in.endSurplus()
	return nil
}

// openWorker opens a worker in the background.
func openWorker(env *worker.Env, index int) (await func() (*worker.Worker, error)) {
	var w *worker.Worker
	var err error
	var opening sync.WaitGroup
	opening.Go(func() { w, err = worker.New(env, index) })
	return func() (*worker.Worker, error) {
		opening.Wait()
		return w, err
	}
}

// watch starts the goroutines that run beside the tasks.
func (in *Instance) watch() {
	env := in.env
	go in.maintain()
	go in.watchGrowth()
	go env.Patterns.Run(env.Context, in.Rejoin)
	go in.watchWorkers()
	go in.balanceWorkers()
	in.agent.Go(in.watchWriters)
	in.agent.Go(in.watchKeys)
	go env.Cluster.WatchInputs(env.Context)
	go env.Cluster.WatchMarkers(env.Context)
	go func() { in.Fail(env.Cluster.WatchTopics(env.Context)) }()
}

// shareMemory divides the memory budget. Go's collector lets the heap grow to twice what is in use,
// so a quarter of the budget is for rows and another quarter for the memtables of the backends. Of
// the first quarter, a quarter is for changes that wait for a checkpoint.
func (in *Instance) shareMemory() {
	env := in.env
	var tasks int64
	for _, s := range env.Graph.Subs {
		if s.Stateful() {
			tasks += int64(env.Cluster.Topics.Tasks(s))
		}
	}
	tasks = max(1, tasks)
	env.Budget = state.NewBudget(env.Memory / 4)
	env.Loads = worker.NewLoads(env.Memory / 4) // stores that are being filled have no rows in memory yet
	env.Limits = worker.Limits{
		Dirty:   max(1<<20, env.Memory/16/int64(in.cfg.Workers)),
		Pending: max(1<<20, env.Memory/8/tasks),
		Held:    env.Budget.Limit() / 4 / tasks,
		Queued:  env.Memory / 16 / int64(in.cfg.Workers),
	}
}

// checkState looks at all tasks before the instance joins the group. Each task is compared again
// when it is opened, because another version of the application may have run meanwhile. It
// returns the offsets of the group.
func (in *Instance) checkState(ctx context.Context) (cluster.GroupOffsets, error) {
	env := in.env
	var found cluster.StateCheck
	compare := func() error {
		return env.Cluster.Retry(ctx, "offsets", func() (err error) {
			found, err = env.Cluster.CheckState(ctx, env.AllowMovedOffsets)
			if err != nil {
				return err
			}
			return errors.Join(found.Faults...)
		})
	}
	err := compare()
	if err != nil {
		err = env.RecheckRefusal(ctx, worker.Owner{Name: "the group"}, err, compare)
	}
	if err != nil {
		return nil, err
	}
	env.Past, in.isFirst = found.Result, found.IsFirst
	env.LookForOldOffsets(ctx, found.Committed)
	if env.Guarantee == exactlyonce.AtLeastOnce {
		found.Notices = append(found.Notices, upgrade.AtLeastOnceNotices(env.Graph)...)
	}
	for _, n := range found.Notices {
		env.Observer.Notice(n)
	}
	return found.Committed, env.Cluster.CompareShapes(ctx)
}

// checkSerdesAndKeys binds the serdes first, because a sample of the inputs encodes keys with them.
func (in *Instance) checkSerdesAndKeys(steps *startup, changes *usertopic.KeyChanges) error {
	steps.begin(step{doing: "preparing the serdes"})
	if err := in.bindSerdes(changes); err != nil {
		return err
	}
	steps.begin(step{doing: "sampling the keys of the inputs"})
	return in.keys.CheckStart(in.env.Context)
}

// bindSerdes prepares all serdes. If one fails, the instance does not join the group: a task that
// cannot be opened here must stay where it runs.
//
// Serdes that are ready are not asked again. Otherwise a registry that limits the requests of a
// client would never answer for all serdes of a large topology.
func (in *Instance) bindSerdes(keys *usertopic.KeyChanges) error {
	env := in.env
	waiting := slices.Clone(env.Graph.Bind)
	ctx := keys.Collect(env.ForSerdes(env.Context))
	err := env.Retry(env.Context, worker.Owner{Name: "the topology"}, func() error {
		var errs []error
		waiting = slices.DeleteFunc(waiting, func(bind func(context.Context, string) error) bool {
			err := in.bindSerde(ctx, bind)
			errs = append(errs, err)
			return err == nil
		})
		return errors.Join(errs...)
	})
	if err != nil {
		return err
	}
	env.ConfluentKeys = meta.Number{Value: meta.KeysAsBefore, IsSet: keys.AreConfluent()}
	if len(keys.All()) > 0 {
		env.ConfluentKeys.Value = meta.KeysChanged
	}
	return env.Cluster.CheckKeyChanges(env.Context, keys.All())
}

func (in *Instance) bindSerde(ctx context.Context, bind func(context.Context, string) error) (err error) {
	defer current.Catch(&err)
	return bind(ctx, in.env.Application)
}

// Err returns a channel with the first error that ends the instance.
func (in *Instance) Err() <-chan error { return in.fatal }

// Fail implements worker.Host and rebalance.Listener. It ends the instance with its first error.
func (in *Instance) Fail(err error) {
	if err == nil {
		return
	}
	if grown, ok := errors.AsType[*rebalance.GrownError](err); ok {
		if cluster.Pinned(in.env.Context, grown.Topic) > 0 {
			return
		}
		err = in.env.Cluster.GrowthError(in.env.Context, grown.Topic, 0)
	}
	attrs := []any{"error", err}
	if stack := current.StackOf(err); stack != "" {
		attrs = append(attrs, "stack", stack)
	}
	select {
	case in.fatal <- err:
		in.cfg.Log.Error("stopping after an error", attrs...)
	default:
		in.cfg.Log.Error("further error while stopping", attrs...)
	}
}

// Stop ends the instance. With commit it commits what is done and hands the tasks over. Without
// commit it drops what is not committed.
func (in *Instance) Stop(commit bool) error {
	ctx, cancel := context.WithTimeout(context.Background(), in.cfg.CloseTimeout-in.drainTook)
	defer cancel()
	in.cancel() // tasks that are being opened give up
	in.tasks.end()
	in.background.end()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		var all sync.WaitGroup
		for _, w := range in.workers {
			all.Go(func() { w.Finish(ctx, commit) })
		}
		all.Wait()
		in.background.Wait() // last, because user code may not return while a task is opened or closed
		for _, t := range in.tasks.all() {
			t.Close() // those that no worker has taken over
		}
		in.tasks.standbys.Wait()
	}()
	var late error
	select {
	case <-ended:
	case <-ctx.Done():
	}
	if ctx.Err() != nil { // also if all has ended: the workers have given up their commits then
		late = fmt.Errorf("kolk: not everything was committed and closed within Config.CloseTimeout, %v; "+
			"what is missing is processed again at the next start", in.cfg.CloseTimeout)
		if since, err := in.hang(); since >= in.cfg.CloseTimeout/2 && err != nil {
			late = fmt.Errorf("%w; %w", late, err)
		}
		for _, w := range in.workers {
			w.Cancel()
		}
		for _, t := range in.tasks.all() {
			t.Cancel()
		}
		select { // user code that hangs must not keep Stop from returning
		case <-ended:
		case <-time.After(5 * time.Second):
		}
	}
	close(in.tasks.closed)
	in.close()
	return late
}

// close closes what the instance holds: the membership first, so that other members can take over
// at once.
func (in *Instance) close() {
	in.cancel()
	if group := in.group.Load(); group != nil {
		group.Close()
	}
	in.freeTasksForOldMember()
	for _, w := range in.workers {
		w.Cancel()
	}
	for _, w := range in.workers {
		w.Close()
	}
	in.globals.Close()
	in.env.Copier.Close()
	if in.env.Cluster != nil {
		in.sender.Close()
		in.keys.Wait()
		in.env.Cluster.Close()
	}
	in.agent.Wait()
	if in.env.Dir != nil {
		in.env.Dir.Close()
	}
}

// background runs functions beside the workers.
type background struct {
	sync.WaitGroup
	mu       sync.Mutex
	isEnding bool
}

// Go implements worker.Host.
func (b *background) Go(f func()) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.isEnding {
		b.WaitGroup.Go(f)
	}
	return !b.isEnding
}

// end makes Go refuse further functions, so that Wait can be called.
func (b *background) end() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.isEnding = true
}
