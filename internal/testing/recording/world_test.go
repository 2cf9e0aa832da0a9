//go:build scenarios

package recording

import (
	"context"
	"errors"
	"hash/crc32"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/global"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/testing/catalog"
	"github.com/kolkstreams/kolk/store/memstore"
)

const (
	app         = "app"
	deadLetters = "dead-letters"
)

// start is when the live cases of the catalogue begin.
var start = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// world has the topics and the tasks of one case.
type world struct {
	*rand.Rand
	t    *testing.T
	c    *catalog.Case
	tape *tape

	graph   *graph.Graph
	group   local.Group
	counts  map[string]int32
	logs    map[local.Partition][]engine.Record // committed records
	tasks   []*task
	globals map[string]*global.Table
	applied map[local.Partition]int // records that global tables have read
	wall    int64

	policy  graph.Policy // for failures; Unset in a case without any
	results int          // that operators have sent
	calls   []func()     // end the calls in flight
}

// policies take turns. Under Stop, only failures that do not repeat are planted.
var policies = []graph.Policy{
	{},
	{Kind: graph.DeadLetter, Topic: deadLetters},
	{Kind: graph.Skip},
	{},
	{Kind: graph.DeadLetter, Topic: deadLetters, Budget: graph.FailureBudget{IsSet: true, Failures: 3, Within: time.Second}},
	{Kind: graph.Stop},
	{Kind: graph.DeadLetter, Topic: deadLetters},
}

func newWorld(t *testing.T, c *catalog.Case, seed uint64, p *tape) *world {
	w := &world{Rand: rand.New(rand.NewPCG(seed, 0)), t: t, c: c, tape: p, wall: start.UnixMilli(),
		logs: make(map[local.Partition][]engine.Record), applied: make(map[local.Partition]int),
		globals: make(map[string]*global.Table), policy: policies[seed%uint64(len(policies))]}
	top, err := c.Build(catalog.Hooks{Work: w.failNowAndThen, Inspect: w.failForSomeValues})
	check(t, err)
	w.graph = graph.GraphOf(top)
	w.countPartitions()
	if w.policy.Kind == graph.DeadLetter {
		w.sendDropsToDeadLetters()
	}
	w.group = local.Group{App: app, Graph: w.graph, Count: w.partitions, Offsets: make(map[local.Partition]local.Offset),
		End: func(p local.Partition) int64 { return int64(len(w.logs[p])) }}
	tasks := func(s *graph.Sub) int32 { return s.Tasks(app, w.counts) }
	_, maxAhead := w.graph.Strict.Resolve(0, c.MaxAhead)
	w.group.Surveyor = progress.Surveyor{Plan: progress.New(w.graph, tasks), MaxAhead: maxAhead.Milliseconds()}
	for _, table := range w.graph.Globals {
		w.globals[table.Store.Name], err = global.Open(context.Background(), table, state.Env{Backend: memstore.New()})
		check(t, err)
	}
	return w
}

func (w *world) countPartitions() {
	users := make(map[string]int32)
	for _, topic := range w.c.Topics {
		users[topic.Name] = topic.Partitions
	}
	for _, in := range w.graph.Inputs() {
		if !in.IsInternal() && users[in.Name] == 0 {
			users[in.Name] = max(in.Match.Partitions, 1)
		}
	}
	counts, misfits := graph.PartitionCounts(w.graph, app, users)
	if len(misfits) > 0 {
		w.t.Fatal(misfits)
	}
	w.counts = users
	for topic, n := range counts {
		w.counts[topic] = n
	}
}

func (w *world) partitions(topic string) int32 { return max(w.counts[topic], 1) }

func (w *world) sendDropsToDeadLetters() {
	rule := graph.DropRule{Policy: w.policy, Reasons: append([]string{"no_row", "closed"}, graph.Lossy...)}
	rule.Policy.Budget.Failures *= 20 // drops are more common than failures
	for _, sub := range w.graph.Subs {
		for _, n := range sub.Nodes {
			n.OnDrop = append(n.OnDrop, rule)
		}
	}
}

// skipsFailures reports whether a task gets past a record that fails each time.
func (w *world) skipsFailures() bool {
	return w.policy.Kind == graph.Skip || w.policy.Kind == graph.DeadLetter
}

func (w *world) failNowAndThen(node string) {
	w.results++
	if w.policy.Kind != graph.Unset && w.results%53 == 0 {
		panic("a result of " + node + " fails")
	}
}

func (w *world) failForSomeValues(value int64) {
	if w.skipsFailures() && value%17 == 0 {
		panic(errors.New("this value always fails"))
	}
}

// refuses reports whether the brokers refuse a record, as they would one that is too large.
func (w *world) refuses(topic string, value []byte) bool {
	isResult := topic != deadLetters && !graph.IsInternalName(app, topic)
	return w.skipsFailures() && isResult && value != nil && crc32.ChecksumIEEE(value)%41 == 0
}

func (w *world) env(t *task) engine.Env {
	maxIdle, maxAhead := w.graph.Strict.Resolve(w.c.MaxIdle, w.c.MaxAhead)
	return engine.Env{App: app, Context: context.Background(), Log: slog.New(slog.DiscardHandler), Output: t,
		Partitions: w.partitions, Wall: func() int64 { return w.wall }, TransactionalID: app, Globals: w.globals,
		MaxIdle: maxIdle.Milliseconds(), MaxAhead: maxAhead.Milliseconds(), CloseIdle: w.c.CloseIdle.Milliseconds(),
		OnDecode: w.policy, OnProcess: w.policy, OnProduce: w.policy,
		Yield:        func(items int, _ bool) bool { return items >= 3 }, // so commits fall between steps
		Delay:        func(end func()) { w.calls = append(w.calls, end) },
		Dropped:      func(d drops.Drop) { w.tape.report("dropped %v", d) },
		Missed:       func(d drops.Drop) { w.tape.report("missed %v", d) },
		DeadLettered: func(node string, err error) { w.tape.report("dead letter of %s: %v", node, err) },
	}
}

func (w *world) append(p local.Partition, r engine.Record) {
	r.Offset = int64(len(w.logs[p]))
	w.logs[p] = append(w.logs[p], r)
}

// play runs the whole case.
func (w *world) play() {
	for i, b := range w.c.Bursts {
		w.wall += b.Pause.Milliseconds()
		w.writeBurst(i)
		if i == 0 {
			w.openTasks()
		}
		isLast := i == len(w.c.Bursts)-1
		if isLast || w.IntN(4) > 0 { // otherwise the next burst makes a backlog
			w.catchUp()
		}
	}
	for range 4 { // idle clocks advance
		w.wall += w.c.Patience.Milliseconds() / 2
		w.catchUp()
	}
	if w.IntN(2) == 0 {
		w.endInput()
	}
	for _, t := range w.tasks {
		check(w.t, t.Close())
	}
}

func (w *world) writeBurst(i int) {
	for _, r := range w.c.OnWire(i) {
		p := local.Partition{Topic: r.Topic, Number: r.Partition}
		isStream := slices.ContainsFunc(w.c.Topics, func(t catalog.Topic) bool { return t.Name == r.Topic && t.IsStream })
		if isStream && w.skipsFailures() && w.IntN(25) == 0 {
			w.append(p, engine.Record{Key: r.Key, Value: []byte("no number"), Time: r.Time})
		}
		w.append(p, engine.Record{Key: r.Key, Value: r.Value, Time: r.Time,
			Headers: []engine.Header{{Key: "trace", Value: []byte{byte(len(w.logs[p]))}}}})
	}
	w.feedGlobals()
}

func (w *world) feedGlobals() {
	for _, table := range w.graph.Globals {
		g := w.globals[table.Store.Name]
		for n := range w.partitions(table.Topic) {
			p := local.Partition{Topic: table.Topic, Number: n}
			var rows []engine.Record
			for _, r := range w.logs[p][w.applied[p]:] {
				dropped, err := g.Check(n, &r)
				check(w.t, err)
				if dropped == "" {
					rows = append(rows, r)
				}
			}
			check(w.t, g.Apply(rows))
			w.applied[p] = len(w.logs[p])
		}
	}
}

func (w *world) openTasks() {
	for _, sub := range w.graph.Subs {
		for p := range sub.Tasks(app, w.counts) {
			t := &task{world: w, sub: sub, partition: p, disk: memstore.NewDisk()}
			t.open()
			w.group.BeginLoads(&t.Task)
			w.tasks = append(w.tasks, t)
		}
	}
}

// mostRounds ends a catch-up that cannot finish, as when a failure budget is used up for now.
const mostRounds = 60

// catchUp gives the tasks turns until none has had anything to do for a while.
func (w *world) catchUp() {
	for round, quiet := 0, 0; round < mostRounds && quiet < 2; round++ {
		quiet++
		for _, i := range w.Perm(len(w.tasks)) {
			hasWorked := w.tasks[i].turn()
			if hasWorked {
				quiet = 0
			}
		}
		if len(w.calls) > 0 {
			w.endSomeCalls()
			quiet = 0
		}
		w.feedGlobals()
	}
}

func (w *world) endSomeCalls() {
	var left []func()
	for _, end := range w.calls {
		if w.IntN(3) == 0 {
			left = append(left, end)
			continue
		}
		end()
		w.tape.events[callEnded]++
	}
	w.calls = left
}

// endInput closes the remaining windows, as a batch job does.
func (w *world) endInput() {
	w.group.Limit = func(p local.Partition) int64 {
		if graph.IsInternalName(app, p.Topic) {
			return engine.NoLimit
		}
		return w.group.End(p)
	}
	round := progress.FirstRound(1)
	for range 8 {
		var remains []progress.Remains
		for _, t := range w.tasks {
			t.stopAt(engine.Stop{Stage: engine.Resting, Clocks: clocks.Goal{Round: new(round)}})
		}
		w.catchUp()
		for _, t := range w.tasks {
			r, err := t.Remains()
			check(w.t, err)
			remains = append(remains, r)
		}
		next, isDone, err := round.Next(remains)
		w.tape.report("round %v: %v %v", round, isDone, err)
		if isDone || err != nil {
			return
		}
		round = next
	}
}
