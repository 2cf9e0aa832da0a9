package kolk

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance"
	"github.com/kolkstreams/kolk/internal/instance/buildinfo"
	"github.com/kolkstreams/kolk/internal/instance/container"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/instance/figures"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/instance/query"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/instance/serve"
	"github.com/kolkstreams/kolk/internal/instance/worker"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/metrics"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// App runs a topology in this process. Its methods are safe for concurrent use, except for Handle.
type App struct {
	hosted
	graph *graph.Graph
	// declared is graph without the changes for a dual run.
	declared *graph.Graph
	config   Config
	fit      container.Fit
	status   *report.Status
	hooks    *guardedHooks
	ran      atomic.Bool
	instance atomic.Value // see instanceOf
	queries  *query.Service
	routes   []serve.Route // what Handle has added

	adaptsCommits bool        // config.CommitEvery is the default
	refusesSend   atomic.Bool // the App is about to stop
}

type hosted = host.Field

// instanceOf returns what answers queries; nil unless the App runs. No field or method of App names
// this type, or each user's package would compile the generic types that it reaches.
func instanceOf(a *App) *instance.Instance {
	in, _ := a.instance.Load().(*instance.Instance)
	return in
}

// New returns an App. It checks the configuration, and does no I/O except to read the limits of its
// container. The error joins everything that is wrong.
func New(t *topology.Topology, c Config) (*App, error) {
	if t == nil {
		return nil, errors.New("kolk: the topology is nil; check the error of Build")
	}
	g := graph.GraphOf(t).For(c.Application)
	adaptsCommits := c.CommitEvery == 0
	c.MaxIdle, c.MaxAhead = g.Strict.Resolve(c.MaxIdle, c.MaxAhead) // commands get theirs from an App too
	fit := c.fill()
	if err := c.validate(g); err != nil {
		return nil, err
	}
	c.Logger = c.Logger.With("application", c.Application)
	hooks := guardHooks(c.Hooks, c.Logger)
	a := &App{graph: g, declared: graph.GraphOf(t), config: c, fit: fit, adaptsCommits: adaptsCommits,
		hooks: hooks, status: report.NewStatus(hooks.forStatus(), c.Logger)}
	a.queries = query.New(query.Config{
		Application: c.Application, Graph: g, Instance: a.running, Transport: serve.Config(c.HTTP).Client(),
		Log: c.Logger, LogKeys: c.HTTP.LogKeys, MaxIdle: c.MaxIdle, MoveWithin: query.MoveWithin,
	})
	current := func() *instance.Instance { return instanceOf(a) }
	if c.HTTP.WriteToken != "" {
		a.routes = append(a.routes, correction.Server{Instance: current, View: a.queries.View,
			IsAtLeastOnce: c.Guarantee == AtLeastOnce, Log: c.Logger}.Route())
	}
	if c.HTTP.CopyStores {
		a.routes = append(a.routes, copyRoute(a))
	}
	host.Set(&a.hosted, &host.Inside{
		Settings: a.settings,
		Instance: current,
		Snapshot: a.snapshot,
		Listen:   net.Listen,
		Mount:    func(r ...serve.Route) { a.routes = append(a.routes, r...) },

		RewordWith: func(f func(string) string) { a.status.Reword = f },
	})
	return a, nil
}

// CreateTopics creates the topics that a topology reads and writes, unless they exist. Then it
// checks all topics, and creates the internal ones, as Run does. It is for development and tests.
//
// A topic that is joined with an existing one gets as many partitions. All others get the given
// number. New topics keep records of any age. Of your topics, only those of global tables and of
// tables with SourceIsChangelog are compacted.
func CreateTopics(ctx context.Context, t *topology.Topology, c Config, partitions int) error {
	a, err := New(t, c)
	if err != nil {
		return err
	}
	if partitions < 1 {
		return fmt.Errorf("kolk: CreateTopics was given %d partitions; give at least 1", partitions)
	}
	settings := a.settings()
	err = public(cluster.CreateTopics(ctx, settings.Cluster("setup"), int32(partitions),
		settings.OnDecode.Topic, settings.OnProcess.Topic, settings.OnProduce.Topic))
	switch {
	case err == nil || ctx.Err() == nil:
		return err
	case errors.Is(ctx.Err(), context.DeadlineExceeded): // err says what took so long
		return fmt.Errorf("kolk: create topics: %w: %w", context.Cause(ctx), err)
	}
	return fmt.Errorf("kolk: create topics: %w", context.Cause(ctx))
}

// Run joins the group and processes records until ctx ends. Then it commits, hands over its tasks
// and returns nil. If processing has to stop earlier, Run returns an error; see the package
// comment. An App runs only once: further calls return ErrClosed.
//
// If other instances stay, Run drains: it processes records after ctx has ended, until they can
// take the tasks; see Config.CloseTimeout. So functions of the topology should not depend on ctx.
// If a record fails then, no error policy applies: the drain ends, Run returns nil, and the next
// owner processes the record.
//
// A panic in a serde's Bind, in GlobalTable.OnChange or in a hook ends Run with an error. kolk does
// not recover panics of a log handler, of HTTP.Transport, or of the hooks and dialers in
// Config.Kafka.
func (a *App) Run(ctx context.Context) error {
	if !a.ran.CompareAndSwap(false, true) {
		return ErrClosed
	}
	err := a.hooks.untilPanic(ctx, a.run)
	if err != nil {
		err = reworded(public(err), a.status.Reword)
		a.status.Fail(err)
		if failed := host.Of(a).Failed; failed != nil {
			failed(ctx, err)
		}
		return err
	}
	a.status.Set(report.Stopped, "the context of Run ended")
	return a.hooks.err() // OnState may have panicked just now
}

func (a *App) run(ctx context.Context) (err error) {
	a.config.Logger.Info("starting", "version", Version, "build", buildinfo.Describe())
	failover, routes, stopFailover := failoverOf(&a.config)
	routes = slices.Concat(routes, a.routes, a.stateRoutes())
	server, err := serve.ListenWith(host.Of(a).Listen, serve.Config(a.config.HTTP), a.config.Logger, append(routes,
		serve.Route{Pattern: "/livez", Handler: a.Live(), Open: true},
		serve.Route{Pattern: "/readyz", Handler: a.Ready(), Open: true},
		serve.Route{Pattern: "/activez", Handler: a.Active(), Open: true, Added: true},
		serve.Route{Pattern: "/startupz", Handler: a.Started(), Open: true})...)
	if err != nil {
		return fmt.Errorf("kolk: start the HTTP server: %w", err)
	}
	var stopBy time.Time // stays zero after an error
	defer func() { a.closeServer(server, stopBy) }()
	defer stopFailover()
	defer a.queries.Stop()
	defer host.Of(a).StartBeside(ctx)()
	if server.URL() == "" && a.config.HTTP.Listen != "" && slices.ContainsFunc(a.graph.Subs, (*graph.Sub).Stateful) {
		a.config.Logger.Info("other instances cannot ask this one about its state: HTTP.Listen names no host; "+
			"if there are others, set HTTP.URL", "listen", a.config.HTTP.Listen)
	}
	a.status.SetURL(server.URL())
	a.status.Set(report.Joining, "connecting to the brokers")
	settings := host.Of(a).Settings()
	settings.URL = server.URL()
	settings.Failover = failover
	ctx, drain := a.withDrain(ctx)
	in, err := instance.Start(ctx, settings, correction.SetKeys)
	if err != nil {
		if ctx.Err() != nil {
			return nil // ctx ended during the start
		}
		if stack := current.StackOf(err); stack != "" {
			a.config.Logger.Error("stopping after an error", "error", err, "stack", stack)
		}
		return err
	}
	a.instance.Store(in)
	defer a.instance.Store((*instance.Instance)(nil))
	in.Join() // after the Store, or WaitReady could return while queries still fail
	select {
	case <-ctx.Done():
		stopBy = time.Now().Add(a.config.CloseTimeout)
		a.queries.Callers.Leave()
		err = drain()
	case err = <-in.Err():
	}
	a.status.Set(report.Stopping, "committing and handing tasks over")
	late := in.Stop(err == nil)
	if err == nil {
		select {
		case err = <-in.Err(): // the last commit failed
		default:
			err = late
		}
	}
	return err
}

// settings returns the configuration for package instance.
func (a *App) settings() instance.Config {
	c := &a.config
	return instance.Config{
		Config: worker.Config{
			Application: c.Application, InstanceID: c.InstanceID, Guarantee: exactlyonce.Guarantee(c.Guarantee),
			CommitEvery: c.CommitEvery, AdaptsCommits: a.adaptsCommits, CheckpointEvery: c.CheckpointEvery,
			SessionTimeout: c.SessionTimeout, TransactionTimeout: c.TransactionTimeout,
			MaxIdle: c.MaxIdle, MaxAhead: c.MaxAhead, CloseIdle: c.CloseIdle,
			Memory: c.Memory, Fit: a.fit, MinFreeDisk: c.MinFreeDisk, AllowMovedOffsets: c.AllowMovedOffsets,
			OnDecode:  graph.PolicyOf(c.OnDecodeError),
			OnProcess: graph.PolicyOf(c.OnProcessError),
			OnProduce: graph.PolicyOf(c.OnProduceError),
			Dropped:   dropHook(c.Hooks.OnDrop), Missed: dropHook(c.Hooks.OnMiss), DeadLettered: c.Hooks.OnDeadLetter,
			Trace: c.Hooks.OnProcess, SkipRecords: slices.Clone(c.SkipRecords),
			SharedOutputs: slices.Clone(c.SharedOutputs), AllowDroppedFields: c.AllowDroppedFields,
		},
		Graph: a.graph, Declared: a.declared, Brokers: c.Brokers, StateDir: c.StateDir, Rack: c.Rack, Kafka: c.Kafka,
		Internal: cluster.InternalTopics{Replicas: c.InternalTopics.Replicas, Config: c.InternalTopics.Config},
		Standbys: c.Standbys, HTTP: serve.Config(c.HTTP),
		Workers: c.Workers, CloseTimeout: c.CloseTimeout, Observer: a.status, Log: c.Logger, KafkaLog: c.KafkaLogger,
	}
}

// WaitReady waits until all tasks of this instance are restored and run. Call it while Run runs in
// another goroutine. A new instance also waits for the warm-ups of the group: see Health.Ready.
// Unlike Health.Ready, it also waits while a standby takes over.
//
// WaitReady returns an error if ctx ends, or if the App stops or fails. It also returns nil in a
// retired version, which must be able to start for the rollback of a cut-over.
func (a *App) WaitReady(ctx context.Context) error {
	for {
		s := a.status.Snapshot()
		switch {
		case s.IsReady && s.State == report.Running: // a promoted standby answers no query until it runs
			return nil
		case s.State == report.Failed:
			return fmt.Errorf("kolk: not ready: %w", s.Err)
		case s.State == report.Stopped:
			return fmt.Errorf("kolk: not ready: %w", ErrClosed)
		}
		select {
		case <-s.Changed:
		case <-ctx.Done():
			return fmt.Errorf("kolk: not ready, %s: %w", s.Reason, context.Cause(ctx))
		}
	}
}

// Health returns the current state of the App, its tasks and its stores.
func (a *App) Health() Health { return healthOf(a.snapshot()) }

// Metrics returns the present metrics. Packages metrics/promcollector and metrics/otelproducer give
// them to Prometheus and OpenTelemetry.
func (a *App) Metrics() metrics.Snapshot { return figures.Metrics(a.config.Application, a.snapshot()) }

// Live returns the handler of a liveness probe. It answers 503 if the App has failed or stopped, or
// if a worker hangs: only then does a restart help. An App that restores, lags or waits for its
// group or for brokers is alive.
func (a *App) Live() http.Handler { return figures.Handler(figures.Live, a.snapshot) }

// Ready returns the handler of a readiness probe. It answers 503 unless Health.Ready is true. The
// response says what the instance waits for. It omits the error of Run, which may quote a record.
func (a *App) Ready() http.Handler { return figures.Handler(figures.Ready, a.snapshot) }

// Started returns the handler of a startup probe. It answers 503 until the group has assigned tasks
// for the first time. It does not wait for the restores of tasks. It does wait for global tables,
// for brokers that are down at the start, and for an absent static member that holds up the first
// assignment.
func (a *App) Started() http.Handler { return figures.Handler(figures.Started, a.snapshot) }

// Store returns a reader of a store, wherever the state is: in this instance or in others. See
// package store for the readers. The reader may be made before Run, and used by many goroutines.
//
// A reader runs the store's serdes on your goroutine, so their panics reach your code. If the
// topology lacks the store, every read fails.
func (a *App) Store[R any](h store.Queryable[R]) R {
	return state.Read(h, a.queries.View(state.Of(h))).(R)
}

// Handle adds a handler to the built-in server, under a pattern of http.ServeMux such as
// "GET /customers/{id}". Config.HTTP says who may send requests. Call Handle before Run, which
// returns an error if two patterns conflict. App.Handler does not serve these handlers, so in a
// server of your own, add them to your own mux.
//
// The routes that package cli adds never conflict with yours. Your pattern wins if it names a
// segment, as /metrics does. A pattern of wildcards alone, such as /, gets all other requests.
//
// A stopping App lets your handlers finish within Config.CloseTimeout. After its drain, they can
// read stores for another sixth of what is left of that time, and then get ErrClosed. Send returns
// ErrClosed as soon as the drain is over.
func (a *App) Handle(pattern string, h http.Handler) {
	h = a.queries.Callers.Track(serve.Logged(h, a.config.Logger))
	a.routes = append(a.routes, serve.Route{Pattern: pattern, Handler: h})
}

// Handler returns the handler through which other instances, and people with curl, read the state
// of this one: the stores at /stores, and Health at /health. If Config.HTTP.Listen is empty, mount
// it in your own server, under any prefix with http.StripPrefix, and set Config.HTTP.URL to that
// address. It responds to those whom Token and Authorize of Config.HTTP let pass, and without
// either only on the loopback interface. For an App of cli.New, it also serves the web UI, metrics
// and probes.
//
// # The HTTP API
//
// GET /stores lists the stores, and GET /stores/NAME reads one, on any instance. Keys that are not
// strings are written as JSON, as commands print them. The parameters depend on the kind of store:
//
//   - Key-value: key, or from and to, or prefix. from and to compare the encoded keys.
//   - Windows and sessions: from and to as times, with or without key.
//   - Versioned: key, and at for an earlier time. With neither, you get the newest version of each
//     key.
//   - Maps, lists and timers: key, and element for one of its elements. A list's element is a
//     position, which need not begin at 0. A timer's element is its name, and its value is the time
//     when it is due.
//
// A misspelt parameter, or one for another kind of store, is refused. Other unknown ones are
// ignored, and listed in the header Kolk-Ignored.
//
// A range has one entry on each line. limit is 100 by default and at most 10,000, and the line
// {"more":true} says that entries remain. limit=all streams them all, and ends with a line that has
// an error if it fails. A client that reads nothing for 30 seconds is cut off.
//
// To page, add an empty cursor= to the first request, and then pass the cursor from the line with
// "more". Each page shows the state of its own moment. Windows, sessions and versioned stores have
// no cursor.
//
// after_token waits for the records of a store.Token. max_stale=30s allows stale reads. The header
// Kolk-Stale then has the standby's age, and in a range a line such as {"stale":"1.2s"} precedes
// each partition from a standby.
//
// After a failure, the header Kolk-Reason has the cause, and the status is one of these:
//
//   - 400: the query or its token is wrong.
//   - 403: the credentials are wrong, or the host name is foreign.
//   - 404: the store or the entry is missing, or only its operator reads the store.
//   - 413: the query is too large.
//   - 502: the key's owner does not respond.
//   - 503: the task is still restoring or moving after five seconds, this instance is stopping, or
//     too many queries are in flight.
//   - 504: the query has taken 30 seconds, or with a token as long as store.After allows.
//   - 508: the request was forwarded twice.
func (a *App) Handler() http.Handler {
	routes := a.stateRoutes()
	for _, r := range a.routes {
		if r.Added { // the others are from Handle
			routes = append(routes, r)
		}
	}
	return serve.Config(a.config.HTTP).Handler(routes, a.config.Logger)
}

// stateRoutes returns the routes of health and queries.
func (a *App) stateRoutes() []serve.Route {
	queries := a.queries.Handler()
	return []serve.Route{{Pattern: "/health", Handler: a.healthHandler()},
		{Pattern: "/stores", Handler: queries}, {Pattern: "/stores/", Handler: queries}}
}

// running returns the instance that answers queries.
func (a *App) running() (query.Instance, error) {
	if in := instanceOf(a); in != nil {
		if err := in.Pauses().Role.Retired(a.config.Application); err != nil { // its state stands still
			return nil, state.Lasting{Err: fmt.Errorf("%w: %w", store.ErrMoved, err)}
		}
		return in, nil
	}
	if a.status.Snapshot().State >= report.Stopping {
		return nil, stoppedError{}
	}
	return nil, fmt.Errorf("%w: the application has not joined its group yet", store.ErrRestoring)
}

// withDrain returns the context of Run for the instance, and a function that drains the instance
// once this context has ended. A failure ends the drain, even if it comes before that call.
func (a *App) withDrain(ctx context.Context) (_ context.Context, drain func() error) {
	drains := sync.OnceValue(func() bool {
		in := instanceOf(a)
		return in != nil && (in.CanDrain() || a.queries.Callers.AreWaiting())
	})
	draining, cancel := context.WithCancelCause(context.Background())
	end := func(cause error) bool {
		if ctx.Err() == nil || !drains() {
			return false
		}
		if draining.Err() == nil {
			a.config.Logger.Warn("a failure ends the drain; the next owner of the task tries again", "error", cause,
				"remedy", "if a function uses the context of Run, give it one that lasts until Run has returned")
		}
		cancel(cause)
		return true
	}
	return current.WithDrain(ctx, end), func() error {
		in := instanceOf(a)
		if drains() && in.CanDrain() {
			a.status.Set(report.Stopping, "draining: tasks run here until other instances can take them")
			err := in.Drain(draining)
			if err != nil {
				return err
			}
		}
		a.refusesSend.Store(true) // a steady flow of requests would never end
		if !drains() || !a.queries.Callers.AreWaiting() {
			return nil
		}
		a.status.Set(report.Stopping, "answering the callers that wait")
		return in.AnswerCallers(draining, a.queries.Callers.AreWaiting)
	}
}

// closeServer gives the user's handlers until stopBy. Others are not worth that wait, such as the
// download of a peer, or a connection on which a browser has sent nothing yet.
func (a *App) closeServer(server *serve.Server, stopBy time.Time) {
	if a.queries.Callers.HaveRequests() {
		server.CloseWithin(time.Until(stopBy))
		return
	}
	server.Close()
}

// PauseHealth describes a pause of the application.
type PauseHealth struct {
	// Holder is "operator" for App.Pause and the command pause. Otherwise it is the name of the
	// command that needs the pause, or "until-end" for run --until-end.
	Holder string
	Reason string
	Since  time.Time
	// Stage is "approaching" on the way to a command's offsets, then "draining" and "stopping", and
	// "paused" once every task has acknowledged the pause.
	Stage string
}

// Pause pauses all instances of the application, and returns when every task has acknowledged that.
// No task processes or writes then, but queries and SQL sinks continue. The pause is stored in
// Kafka and lasts until Resume, even if ctx ends first. This App does not have to be running.
//
// Do not wait for Pause in a function of the topology or in a hook: their task could not stop.
func (a *App) Pause(ctx context.Context, reason string) error {
	return withPauses(a, "pause", func(c *pause.Client) error {
		r, err := c.Plan(ctx, a.graph, pause.Request{Reason: reason})
		if err != nil {
			return err
		}
		p, err := c.Store(ctx, r)
		if err == nil {
			_, err = c.Confirm(ctx, p)
		}
		return err
	})
}

// Resume ends the pause of Pause or the command pause, if there is one.
func (a *App) Resume(ctx context.Context) error {
	return withPauses(a, "resume", func(c *pause.Client) error { return c.Remove(ctx, pause.Operator) })
}

// withPauses is no method for the same reason as instanceOf.
func withPauses(a *App, doing string, f func(*pause.Client) error) error {
	settings := a.settings()
	c, err := cluster.New(settings.Cluster(doing))
	if err == nil {
		defer c.Close()
		client := pause.NewClient(c)
		defer client.Close()
		err = f(client)
	}
	if err != nil {
		return fmt.Errorf("kolk: %s: %w", doing, public(err))
	}
	return nil
}
