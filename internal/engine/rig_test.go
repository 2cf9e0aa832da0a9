//go:build scenarios

package engine_test

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/engine/readers"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/testing/sketch"
)

// rig is task 0 of a sketched sub-topology. Its records are only times, and these are its operators:
//
//	window    drops what is more than 10 ms behind its clock
//	hold      sends a record once its clock is 30 ms past it, and drops one that is late for that
//	timer     passes its records on, and sends its time every 100 ms
//	process   sends a record from a keyed timer, 30 ms later
//	call      sends a record once the test has let it
//	final     sends nothing, and has the time of its clock as its hold
//	odd       passes only odd times on
type rig struct {
	*engine.Task
	t        failer
	graph    *graph.Graph
	env      engine.Env
	surveyor progress.Surveyor
	now      int64
	// sent has the times that sinks have got, as in "!out 30", and dropped records, as in "late 20".
	sent []string
	// held has the state of the operators by their names, and saved is that of the last commit.
	held, saved map[string][]int64
	answers     int // how many calls may end
	committed   []engine.InputOffset
	ends        []int64 // of the inputs, on the broker; -1 if the leader is away
	// upstream is how far the other partitions of sources are committed. They have more records.
	upstream    int64
	upstreamEnd int64 // their end; their committed offset is now
	stores      map[string]*layers
}

type failer interface {
	Helper()
	Fatalf(string, ...any)
}

// newRig returns a rig for the last of some sub-topologies with "; " between them. Each has two tasks.
func newRig(t failer, text string, change ...func(*rig)) *rig {
	r := &rig{t: t, graph: sketch.Graph(strings.Split(text, "; ")...), now: 1000, upstream: -1,
		upstreamEnd: engine.NoLimit}
	r.env = engine.Env{App: "app", Log: slog.New(slog.DiscardHandler), Wall: func() int64 { return r.now },
		Plan: progress.New(r.graph, func(*graph.Sub) int32 { return 2 })}
	for _, f := range change {
		f(r)
	}
	r.surveyor.Plan, r.surveyor.Patience = r.env.Plan, progress.PatienceOf(r.env.MaxIdle, r.env.CloseIdle)
	r.ends = make([]int64, len(r.sub().Inputs))
	r.reopen()
	r.commit()
	return r
}

func (r *rig) sub() *graph.Sub { return r.graph.Subs[len(r.graph.Subs)-1] }

func (r *rig) must(err error) {
	if r.t.Helper(); err != nil {
		r.t.Fatalf("%v", err)
	}
}

// reopen gives the task to a new owner, at its last commit.
func (r *rig) reopen() {
	s, env := r.sub(), r.env
	s.Build, r.stores = r.build, make(map[string]*layers)
	for _, d := range s.Stores {
		r.stores[d.Name] = new(layers)
		d.Open = func(e state.Env) state.Live { r.stores[d.Name].env = e; return r.stores[d.Name] }
	}
	env.Committed = slices.Repeat([]meta.Committed{{Meta: meta.Meta{PartitionTime: -1}}}, len(s.Inputs))
	for i, o := range r.committed {
		env.Committed[i] = meta.Committed{Next: o.Next, Known: true, Meta: *r.metaOf(i)}
	}
	task, err := engine.Open(s, 0, env)
	r.must(err)
	r.Task = task
	for i, c := range env.Committed {
		r.Start(i, c.Next, c.Next, c.Meta)
	}
	r.must(r.Begin())
}

func (r *rig) metaOf(input int) *meta.Meta {
	m, err := meta.DecodeMeta(r.committed[input].Metadata)
	r.must(err)
	return &m
}

func (r *rig) commit() {
	r.must(r.Prepare())
	r.committed, r.saved = r.Offsets(), cloned(r.held)
	r.must(r.Committed())
}

func cloned(m map[string][]int64) map[string][]int64 {
	out := make(map[string][]int64)
	for name, times := range maps.All(m) {
		out[name] = slices.Clone(times)
	}
	return out
}

// add gives an input records. The last one is at the end of its partition. A record with a negative
// time is dropped when it is decoded.
func (r *rig) add(input int, times ...int64) {
	recs, end := make([]engine.Record, len(times)), r.Inputs().Position(input)
	for i, at := range times {
		recs[i], end = engine.Record{Time: at, Offset: end}, end+1
	}
	r.ends[input] = max(r.ends[input], end)
	r.Add(input, recs, end, end)
}

func (r *rig) step() bool {
	did, err := r.Process(r.now)
	r.must(err)
	return did
}

func (r *rig) run() {
	r.t.Helper()
	for n := 0; r.step(); n++ {
		if n > 100_000 {
			r.t.Fatalf("Process does not come to an end")
		}
	}
}

// take adds records to the first input, and processes them.
func (r *rig) take(times ...int64) { r.add(0, times...); r.run() }

func (r *rig) needs() clocks.Needs {
	n, err := r.Needs(r.now)
	r.must(err)
	return n
}

// ask asks for a survey, and returns the function that hands it over.
func (r *rig) ask() (answer func() (isNew bool)) {
	r.needs()
	q, all := r.Question(r.now), []progress.Partition(nil)
	for _, in := range r.graph.Inputs() {
		p := progress.Partition{TopicPartition: progress.TopicPartition{Topic: in.Full("app")}, Input: in,
			Next: r.now, End: r.upstreamEnd, Limit: engine.NoLimit, Meta: &meta.Meta{PartitionTime: r.upstream}}
		if i := slices.Index(r.sub().Inputs, in); i >= 0 {
			p.Next, p.End, p.Meta = r.committed[i].Next, r.ends[i], r.metaOf(i)
		}
		all = append(all, p)
	}
	s := r.surveyor.Survey(all, time.UnixMilli(r.now))
	return func() bool {
		isNew, err := r.Answer(q, s)
		r.must(err)
		return isNew
	}
}

// watermark answers a survey in which the tasks upstream are at a time, and processes what follows.
func (r *rig) watermark(at int64) { r.upstream = at; r.ask()(); r.run() }

// pass lets some ms pass, and answers a survey whenever the task needs one.
func (r *rig) pass(ms int64) {
	for until := r.now + ms; ; r.now++ {
		r.run()
		if n := r.needs(); n.Survey.IsUrgent || n.Ends.IsUrgent || min(n.Survey.At, n.Ends.At) <= r.now {
			r.ask()()
			r.run()
		}
		if r.now == until {
			return
		}
	}
}

// expect checks what was sent since the last call.
func (r *rig) expect(when, want string) {
	r.t.Helper()
	if got := strings.Join(r.sent, ", "); got != want {
		r.t.Fatalf("%s:\n got %q\nwant %q", when, got, want)
	}
	r.sent = nil
}

func (r *rig) build(t *engine.Context) error {
	r.held = cloned(r.saved)
	operators := make(map[*graph.Node]func(at int64))
	for _, n := range t.Sub.Nodes {
		operators[n] = r.operator(t, n, func(at int64) {
			for _, child := range t.Sub.Nodes {
				if slices.Contains(child.Parents, n) {
					operators[child](at)
				}
			}
		})
	}
	for i, in := range t.Sub.Inputs {
		t.Readers().Register(i, timeReader{send: operators[in.Node]})
	}
	return nil
}

func (r *rig) operator(t *engine.Context, n *graph.Node, next func(int64)) func(int64) {
	note := func(what string, at int64) { r.sent = append(r.sent, fmt.Sprint(what, " ", at)) }
	q := &waiting{r, n.Name, next}
	switch kind := sketch.Kind(n); {
	case kind[0] == '!' || kind[0] == '@':
		return func(at int64) { note(n.Name, at) }
	case kind == "odd":
		return func(at int64) {
			if at%2 == 1 {
				next(at)
			}
		}
	case kind == "timer":
		t.OnBegin(func() error {
			_, err := t.Clocks().Every(100, clocks.PeriodicTimers, n, func(at int64) error { note(n.Name, at); return nil })
			return err
		})
	case kind == "process":
		due := q.due()
		t.Clocks().AddKeyedTimers(n, clocks.KeyedTimers, n.Name, &due, func() error { q.pop(); due = q.due(); return nil }, nil)
		return func(at int64) { q.push(at); due = q.due() }
	case kind == "final":
		clock := t.Clocks().Time(n.Name, ":time")
		t.Clocks().AddItem(clocks.Item{Node: n, Time: clock, Hold: clock.Now})
		return func(at int64) { clock.Observe(at) }
	case kind == "call":
		t.Clocks().AddCaller(n, q)
		return func(at int64) { r.held[n.Name] = append(r.held[n.Name], at) }
	case kind == "window" || kind == "hold":
		clock, grace, hold := t.Clocks().Time(n.Name, ":time"), int64(sketch.Grace), func(at int64) { next(at) }
		if kind == "window" {
			t.Clocks().AddItem(clocks.Item{Node: n, Time: clock})
		} else {
			grace, hold = sketch.Waits, q.holdBy(t, n, clock)
		}
		return func(at int64) {
			if clock.Observe(at); at < clock.Now()-grace {
				note("late", at)
			} else {
				hold(at)
			}
		}
	}
	return next
}

// waiting is the state of an operator of a rig. It is also an inflight.Caller.
type waiting struct {
	r    *rig
	name string
	next func(int64)
}

func (q *waiting) holdBy(t *engine.Context, n *graph.Node, clock *clocks.Clock) func(int64) {
	var item *clocks.Item
	release := func(*engine.Rec) {
		for !q.IsEmpty() && q.due() <= clock.Now() && !item.Yield() {
			q.pop()
		}
	}
	item = t.Clocks().AddItem(clocks.Item{Node: n, Time: clock, Due: q.due, Hold: q.Hold, Run: release})
	return func(at int64) { item.Finish(); q.push(at); release(nil) }
}

func (q *waiting) push(at int64) {
	q.r.held[q.name] = append(q.r.held[q.name], at)
	slices.Sort(q.r.held[q.name])
}

func (q *waiting) pop() {
	at := q.r.held[q.name][0]
	q.r.held[q.name] = q.r.held[q.name][1:]
	q.next(at)
}

func (q *waiting) due() int64 { return min(q.Hold(), engine.Never-sketch.Waits) + sketch.Waits }

func (q *waiting) Hold() int64 { return slices.Min(append([]int64{engine.Never}, q.r.held[q.name]...)) }

func (q *waiting) Since() int64              { return q.Hold() }
func (q *waiting) IsEmpty() bool             { return len(q.r.held[q.name]) == 0 }
func (q *waiting) IsFull() bool              { return len(q.r.held[q.name]) >= 3 }
func (q *waiting) CanGoOn() bool             { return q.r.answers > 0 && !q.IsEmpty() }
func (q *waiting) GoOn()                     { q.r.answers--; q.pop() }
func (q *waiting) HasKey([]byte) bool        { return !q.IsEmpty() }
func (q *waiting) IsStuck() bool             { return false }
func (q *waiting) FirstOffset(int) int64     { return engine.Never }
func (q *waiting) Save()                     {}
func (q *waiting) Trouble() (string, string) { return "", "" }

type timeReader struct {
	readers.Reader
	send func(int64)
}

func (timeReader) Decode(r *engine.Record) (int64, bool) { return r.Time, r.Time >= 0 }
func (x timeReader) Process(r *engine.Rec)               { x.send(r.Time) }
