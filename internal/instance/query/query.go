// Package query answers questions about the state of a running application. A question about a
// partition goes to the task that has it: in this process, or in the instance to which the group
// has assigned the task. That instance is asked over HTTP, and asks others only to follow a token.
//
// Queries and entries are encoded keys and values, so they go to other instances as they are. A
// stale read may also go to a standby. Packages worker and standby say how each reads its stores.
//
// A watcher polls with the changelog position that it has seen. So the owner keeps no queue for a
// slow reader, and an owner that was replaced cannot go back in time. This costs two requests for
// each change, and every 5 s without one.
package query

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/stale"
	"github.com/kolkstreams/kolk/internal/state/token"
)

// Instance is the part of the application that runs in this process.
type Instance interface {
	// Process returns the id of the instance.
	Process() string
	// Partitions returns the number of partitions of a topic; 0 if the topic is not known.
	Partitions(topic string) int32
	// Producers is as in state.View.
	Producers(ctx context.Context, topic string, mayWait bool) (hash graph.KeyHash, isSure bool)
	// Ask asks a store of a task. isHere is false if the instance does not have the task.
	Ask(ctx context.Context, sub *graph.Sub, partition int32, slot int,
		q *state.Question, visit func(state.Found) bool) (isHere bool, err error)
	// AskGlobal asks a global table.
	AskGlobal(ctx context.Context, store string, q *state.Question, visit func(state.Found) bool) error
	// Owner returns the instance to which the group has assigned a task. ok is false while the task is
	// on its way.
	Owner(sub *graph.Sub, partition int32) (o state.Owner, ok bool)
	// Graph returns the graph that the tasks run.
	Graph() *graph.Graph
	// HasTasks reports whether the group has assigned tasks to the instance.
	HasTasks() bool
	// GroupReadsOtherRepartitions reports whether a member reads a repartition topic that Graph lacks.
	GroupReadsOtherRepartitions() bool
	// PauseReasons describes the pauses that keep records from being processed.
	PauseReasons() []string
	// CheckMark returns an error unless the record of a mark exists, or has existed.
	CheckMark(ctx context.Context, m state.Mark) error
	// Await answers a question whose operation Awaits.
	Await(ctx context.Context, q *state.Question) ([]state.Found, error)
	// Standbys returns the instances with a standby or a warm-up of a task.
	Standbys(sub *graph.Sub, partition int32) []state.Owner
	// AskStandby asks a store of a standby in this process, if it is as recent as ctx demands.
	AskStandby(ctx context.Context, sub *graph.Sub, partition int32, slot int,
		q *state.Question, visit func(state.Found) bool) error
}

// Config is what a Service needs to know.
type Config struct {
	Application string
	Graph       *graph.Graph
	MaxIdle     time.Duration // see kolk.Config
	MoveWithin  time.Duration // see the constant; with 0, a query does not wait
	// Instance returns the running instance, or the reason why there is none.
	Instance  func() (Instance, error)
	Transport http.RoundTripper // for requests to other instances
	Log       *slog.Logger      // gets a line for each request
	LogKeys   bool              // the lines have the keys
}

// Service answers the questions to one application.
type Service struct {
	cfg    Config
	stores map[string]*place
	client http.Client
	// Stop ends the polls of other instances, so that those who wait learn that the App has stopped.
	Stop    context.CancelFunc
	stopped context.Context

	// Callers are those whom a planned stop waits for.
	Callers Callers

	ranges, lateRanges, fetches, waiters, delayed, watchers, awaits, polls limit

	fetching chan struct{} // has an element for each of the fetches that is being answered

	noAddress atomic.Pointer[failure] // the last question for an instance without an address
}

// failure is a question that could not be asked.
type failure struct {
	process string // id of the instance with the partition
	at      time.Time
}

// failureLasts is how long a failed question counts as a present problem.
const failureLasts = 10 * time.Minute

// NoAddress returns the id of an instance that could not be asked lately because it has no address.
// NoAddress returns the empty string if there is none.
func (s *Service) NoAddress() (process string) {
	if f := s.noAddress.Load(); f != nil && time.Since(f.at) < failureLasts {
		return f.process
	}
	return ""
}

// place is where a store is in the graph.
type place struct {
	decl   *state.Decl
	sub    *graph.Sub // nil for a global table
	slot   int        // index of the store in the sub-topology
	format string     // of the rows: instances with another format cannot answer each other

	routing sync.Once
	route   *progress.Route
}

// New returns a Service.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, stores: make(map[string]*place),
		ranges:     limit{most: mostRanges, what: "queries of ranges"},
		lateRanges: limit{most: mostRanges, what: "queries of ranges with a token"},
		fetches:    limit{most: mostWaiters, what: "queries of one key or prefix"},
		fetching:   make(chan struct{}, mostFetching),
		waiters:    limit{most: mostWaiters, what: "queries with a token"},
		delayed:    limit{most: mostWaiters, what: "queries that wait for a task"},
		watchers:   limit{most: mostWatchers, what: "watchers"},
		polls:      limit{most: mostPolls, what: "watchers of other instances"},
		awaits:     limit{most: mostPolls, what: "tokens of other instances"}}
	s.stopped, s.Stop = context.WithCancel(context.Background())
	s.client.Transport = cfg.Transport
	s.client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	for _, sub := range cfg.Graph.Subs {
		for slot, d := range sub.Stores {
			s.stores[d.Name] = &place{decl: d, sub: sub, slot: slot, format: d.Full() + " " + meta.StoreFormat(d)}
		}
	}
	for _, g := range cfg.Graph.Globals {
		s.stores[g.Store.Name] = &place{decl: g.Store}
	}
	return s
}

// View returns the stores of a declaration, for a reader. d is nil if the user's handle names no
// store.
func (s *Service) View(d *state.Decl) state.View {
	v := view{s: s}
	if d == nil {
		v.fault = errors.New("the handle names no store: take one from package store, or from the Store method of a table")
		return v
	}
	at := s.stores[d.Name]
	switch {
	case at == nil || at.decl.Read == nil:
		v.fault = errors.New("the topology has no such store")
	case at.decl.Kind != d.Kind || at.decl.Key != d.Key || at.decl.Value != d.Value:
		v.fault = fmt.Errorf("the topology declares it as %s of %s and %s, not as %s of %s and %s",
			at.decl.Kind, at.decl.Key, at.decl.Value, d.Kind, d.Key, d.Value)
	default:
		v.at = at
	}
	return v
}

// view is a state.View of one store.
type view struct {
	s     *Service
	at    *place
	fault error // why the store cannot be read at all
}

func (v view) Err() error {
	if v.fault != nil {
		return v.fault
	}
	_, err := v.s.cfg.Instance()
	return err
}

func (v view) App() string { return v.s.cfg.Application }

func (v view) Topic() string {
	if v.at.sub == nil {
		return v.at.decl.Source
	}
	return graph.Changelog(v.s.cfg.Application, v.at.decl)
}

func (v view) Partitions(topic string) int32 {
	in, err := v.s.cfg.Instance()
	if err != nil {
		return 0
	}
	return in.Partitions(topic)
}

func (v view) Producers(ctx context.Context, topic string, mayWait bool) (uint8, bool) {
	in, err := v.s.cfg.Instance()
	if err != nil {
		return uint8(graph.Java), false
	}
	hash, isSure := in.Producers(ctx, topic, mayWait)
	return uint8(hash), isSure
}

func (v view) Tasks() int32 { return v.tasksOf(v.at.sub) }

func (v view) tasksOf(sub *graph.Sub) (n int32) {
	if sub == nil {
		return 1
	}
	for _, input := range sub.Inputs {
		n = max(n, v.Partitions(input.Full(v.s.cfg.Application)))
	}
	return n
}

func (v view) Ask(ctx context.Context, partition int32, q *state.Question, visit func(state.Found) bool) error {
	if q.Seen != nil { // a watcher tries again by itself
		endRequest(ctx)
		return v.askOnce(ctx, partition, q, visit)
	}
	return v.askPatiently(ctx, partition, q, visit)
}

func (v view) askOnce(ctx context.Context, partition int32, q *state.Question, visit func(state.Found) bool) error {
	in, err := v.s.cfg.Instance()
	if err != nil {
		return err
	}
	w := token.Of(ctx)
	if w != nil || q.Seen != nil { // a standby knows neither its records nor the next commit
		ctx = stale.Allow(ctx, 0, func(time.Duration) {})
	}
	if w != nil && !q.HasWaited {
		return v.askAfter(ctx, in, w, partition, *q, visit)
	}
	if _, ok := stale.MaxAge(ctx); ok && v.at.sub != nil {
		return staleQuery{v, in, partition, q, visit}.ask(ctx)
	}
	return v.askOwner(ctx, in, partition, q, visit)
}

func (v view) askOwner(ctx context.Context, in Instance, partition int32, q *state.Question,
	visit func(state.Found) bool) error {
	isHere, err := v.s.askHere(ctx, in, v.at, partition, q, visit)
	if isHere {
		return err
	}
	owner, ok := in.Owner(v.at.sub, partition)
	if !ok || owner.IsHere { // if it is here, it is about to be opened
		return state.ErrMoved
	}
	return v.s.askThere(ctx, in.Process(), owner, v.at, partition, q, visit)
}

func (v view) Owner(partition int32) (state.Owner, error) {
	in, err := v.s.cfg.Instance()
	if err != nil {
		return state.Owner{}, err
	}
	if v.at.sub == nil {
		return state.Owner{Process: in.Process(), IsHere: true}, nil
	}
	owner, ok := in.Owner(v.at.sub, partition)
	if !ok {
		return state.Owner{}, state.ErrMoved
	}
	return owner, nil
}

// askHere asks the task in this process, if there is one.
func (s *Service) askHere(ctx context.Context, in Instance, at *place, partition int32,
	q *state.Question, visit func(state.Found) bool) (isHere bool, err error) {
	if len(q.After) > 0 {
		q.OtherCalls = s.routeTo(at, in).OtherCalls
	}
	if q.Op == state.OpAwait && len(q.Since) > 0 {
		f := &follower{view: view{s: s, at: at}, in: in}
		return true, f.answerDelegated(ctx, q.Since, partition, visit)
	}
	if q.Op.Awaits() {
		return true, answerAwait(ctx, in, q, visit)
	}
	if at.sub == nil {
		return true, in.AskGlobal(ctx, at.decl.Name, q, visit)
	}
	if len(q.Others) > 0 {
		if o, _ := in.Owner(at.sub, partition); !o.IsHere {
			return false, nil
		}
		return true, state.AwaitInAll(ctx, partition, *q, func(ctx context.Context, p int32, q *state.Question) error {
			if isHere, err := in.Ask(ctx, at.sub, p, at.slot, q, visit); isHere {
				return err
			}
			return state.ErrMoved
		})
	}
	return in.Ask(ctx, at.sub, partition, at.slot, q, visit)
}
