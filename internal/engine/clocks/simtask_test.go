package clocks

import (
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/carried"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/inflight"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/engine/stores"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/testing/sketch"
)

// simulation is one history of a task, with its broker and the tasks upstream. It calls the clocks
// in the order of engine.Task. Its records are only event times.
type simulation struct {
	*simOwner
	simCase
	t       *testing.T
	seed    uint64
	random  *rand.Rand
	history []simEvent

	now        int64     // the wall clock, which is also the event time of new records in sources
	upstream   int64     // how far the writers of the repartition topic have committed
	logs       [][]int64 // by input: the records in the broker
	mayEnd     int       // how many calls may end
	isDeployed bool

	// The last commit:
	offsets    []simOffset
	saved      simState
	savedTimes map[string]int64
}

// simOwner is what a move of the task loses.
type simOwner struct {
	graph    *graph.Graph
	sub      *graph.Sub
	surveyor progress.Surveyor

	queues  *input.Queues
	current current.Record
	carried carried.Facts
	drops   drops.Counters
	stores  stores.Set
	calls   inflight.Calls
	clocks  Clocks

	operators []*simOperator // by node
	state     simState
	checker   Checker
	asked     *simSurvey   // whose answer is on its way
	answered  []*simSurvey // since the last rollback
}

type simOffset struct {
	next     int64
	metadata string
}

type simSurvey struct {
	question *Question
	answer   *progress.Survey
	upstream int64
	ends     []int // by input
}

// open gives the task to a new owner, at its last commit.
func (s *simulation) open() {
	text := s.text
	if s.isDeployed {
		text += ", added > !other"
	}
	g := sketch.Graph(strings.Split(text, "; ")...)
	s.simOwner = &simOwner{graph: g, sub: g.Subs[len(g.Subs)-1]}
	s.surveyor.Plan = progress.New(g, func(*graph.Sub) int32 { return 2 })
	s.surveyor.Patience = progress.PatienceOf(0, s.closeIdle)
	var committed []meta.Committed
	for i := range s.sub.Inputs {
		if i == len(s.logs) {
			s.logs, s.saved.taken = append(s.logs, nil), append(s.saved.taken, 0)
		}
		committed = append(committed, s.committed(i))
	}
	s.openParts(committed)
	s.build(false)
	for i, c := range committed {
		trusted := s.clocks.BeforeStart(i, &c.Meta)
		s.queues.Start(i, c.Next, int64(len(s.logs[i])), &c.Meta, trusted)
		s.carried.Start(i, c.Next, &c.Meta)
		s.clocks.Start(i, &c.Meta, false)
	}
	s.clocks.InheritSteps()
	s.begin()
}

func (s *simulation) openParts(committed []meta.Committed) {
	sub, plan, wall := s.sub, s.surveyor.Plan, func() int64 { return s.now }
	var topics []string
	for _, in := range sub.Inputs {
		topics = append(topics, in.Full("app"))
	}
	for _, d := range sub.Stores {
		d.Open = func(state.Env) state.Live { return simStore{s: s, name: d.Name} }
	}
	s.queues = input.New(input.Config{App: "app", Sub: sub, Plan: plan, CloseIdle: s.closeIdle})
	s.current = current.New(current.Config{Topics: topics})
	s.carried = carried.New(carried.Config{App: "app", Sub: sub, Committed: committed})
	s.drops = drops.New(drops.Config{App: "app", Sub: sub, Current: &s.current, Queues: s.queues, Wall: wall,
		Log: slog.New(slog.DiscardHandler)})
	s.must(s.stores.Open(stores.Config{App: "app", Graph: s.graph, Sub: sub, Current: &s.current, Queues: s.queues,
		Carried: &s.carried, Drops: &s.drops, Locations: meta.CheckpointData{}.Locations(sub.Stores)}))
	s.calls.Open(inflight.Config{Sub: sub, Current: &s.current, Queues: s.queues, Carried: &s.carried})
	s.clocks.Open(Config{App: "app", Sub: sub, Topics: topics, Queues: s.queues, Current: &s.current,
		Carried: &s.carried, Drops: &s.drops, Stores: &s.stores, Calls: &s.calls, Plan: plan, CloseIdle: s.closeIdle,
		Wall: wall, RoomForBookmarks: func(int) int { return 10 },
		Yield: func(int, bool) bool { return s.random.IntN(3) == 0 }})
}

func (s *simulation) must(err error) { s.require(err == nil, "%v", err) }

func (s *simulation) committed(input int) meta.Committed {
	if input >= len(s.offsets) {
		return meta.Committed{Meta: meta.Meta{PartitionTime: -1}}
	}
	m, err := meta.DecodeMeta(s.offsets[input].metadata)
	s.must(err)
	return meta.Committed{Next: s.offsets[input].next, Known: true, Meta: m}
}

func (s *simulation) build(isRebuilt bool) {
	s.clocks.ForgetOperators()
	s.stores.ForgetOperators()
	s.calls.ForgetOperators()
	s.current.Reset()
	s.state, s.operators = s.saved.clone(), nil
	for _, n := range s.sub.Nodes {
		s.operators = append(s.operators, newSimOperator(s, n))
	}
	s.clocks.Bind(isRebuilt)
}

func (s *simulation) begin() {
	s.current.SetInitializing(true)
	for _, o := range s.operators {
		o.begin()
	}
	s.clocks.Begin()
	s.current.SetInitializing(false)
	s.fetchSources()
}

func (s *simulation) pass(ms int64) {
	s.now += ms
	s.note("now", s.now)
}

func (s *simulation) moveUpstream(to int64) {
	s.upstream = to
	s.note("upstream", to)
}

func (s *simulation) endCalls(n int) {
	s.mayEnd = n
	s.note("calls may end", int64(n))
}

// produce writes a record. Those of a repartition topic are out of order, but never behind what
// their writers have committed.
func (s *simulation) produce(input int) {
	at := s.now
	if s.sub.Inputs[input].HasUpstream() {
		at -= s.random.Int64N(min(s.now-s.upstream, sketch.Life) + 1)
	}
	s.logs[input] = append(s.logs[input], at)
	s.note(s.sub.Inputs[input].Name, at)
	s.fetchSources()
}

// fetchSources is called at once for each record, or those of two sources could be out of order.
func (s *simulation) fetchSources() {
	for i, in := range s.sub.Inputs {
		if !in.HasUpstream() {
			s.fetchInput(i)
		}
	}
}

func (s *simulation) fetch() {
	s.note("fetch", 0)
	for i := range s.logs {
		s.fetchInput(i)
	}
}

func (s *simulation) fetchInput(i int) {
	var records []input.Record
	end := int64(len(s.logs[i]))
	for offset := s.queues.Position(i); offset < end; offset++ {
		records = append(records, input.Record{Time: s.logs[i][offset], Offset: offset})
	}
	s.must(s.queues.Add(i, records, end, end))
}

// ask begins a survey, unless one is on its way. The sources upstream always have more records.
func (s *simulation) ask() {
	if s.asked != nil {
		return
	}
	s.note("ask", s.now)
	s.clocks.Needs(s.now)
	s.asked = &simSurvey{question: s.clocks.Question(s.now), upstream: s.upstream}
	var all []progress.Partition
	for _, in := range s.graph.Inputs() {
		p := progress.Partition{TopicPartition: progress.TopicPartition{Topic: in.Full("app")}, Input: in,
			Next: s.now, End: input.NoLimit, Limit: input.NoLimit, Meta: &meta.Meta{PartitionTime: s.upstream}}
		if i := slices.Index(s.sub.Inputs, in); i >= 0 {
			c := s.committed(i)
			p.Next, p.End, p.Meta = c.Next, int64(len(s.logs[i])), &c.Meta
		}
		all = append(all, p)
	}
	for _, log := range s.logs {
		s.asked.ends = append(s.asked.ends, len(log))
	}
	s.asked.answer = s.surveyor.Survey(all, time.UnixMilli(s.now))
}

func (s *simulation) answer() {
	if s.asked == nil {
		return
	}
	s.note("answer", s.asked.upstream)
	s.clocks.Answer(s.asked.question, s.asked.answer)
	s.answered, s.asked = append(s.answered, s.asked), nil
}

// simMostSteps is more than any run needs to come to rest.
const simMostSteps = 10_000

// run processes until the task has nothing to do, or has done some steps.
func (s *simulation) run(steps int) {
	s.note("run", int64(steps))
	for range steps {
		did := s.process()
		s.checkNoClockIsBack()
		if !did {
			s.checkRest()
			return
		}
	}
	s.require(steps < simMostSteps, "the task does not come to rest")
}

// process is engine.Task.Process without pauses and ordering.
func (s *simulation) process() (did bool) {
	if s.clocks.MustContinue() {
		s.clocks.Continue()
		return true
	}
	if c := s.calls.Ready(); c != nil {
		s.clocks.SendResult(c)
		return true
	}
	hasRoom := s.calls.Turns().HasRoom()
	return hasRoom && (s.clocks.RunDue() || s.processRecord())
}

func (s *simulation) processRecord() (did bool) {
	for i := range s.sub.Inputs {
		if r := s.queues.Undecoded(i); r != nil {
			s.queues.SetTime(i, input.EventTime{At: r.Time})
		}
	}
	i := s.queues.Choose(s.now)
	if i < 0 {
		return s.clocks.FollowAtRest()
	}
	if !s.queues.IsDecoded(i) {
		s.calls.Turns().SetRecordWaiting(false)
		return s.clocks.FollowAtRest()
	}
	if obstacle := s.clocks.Obstacle(i); obstacle != NoObstacle {
		s.calls.Turns().SetRecordWaiting(obstacle == CallsFirst)
		return s.clocks.FollowAtRest()
	}
	hasStepped := s.clocks.Before(i)
	if !hasStepped {
		s.take(i)
	}
	return true
}

func (s *simulation) take(i int) {
	r := s.queues.Head(i)
	s.note("take", r.Time)
	s.state.taken[i]++
	s.clocks.Take(i)
	s.current.Take(i, r, r.Time)
	s.send(s.sub.Inputs[i].Node, r.Time)
	s.must(s.queues.Pop(i))
	s.carried.NoteRecord(i)
	s.clocks.After()
	s.current.Finish()
}

func (s *simulation) commit() {
	s.note("commit", 0)
	s.clocks.Prepare(nil)
	s.calls.Save()
	s.clocks.NoteHolds()
	s.offsets = nil
	for i := range s.sub.Inputs {
		m := meta.Meta{PartitionTime: s.queues.PartitionTime(i)}
		s.carried.Save(i, s.queues.Next(i), &m)
		s.clocks.Save(i, &m, new(meta.Marks))
		s.clocks.SaveStep(i, &m)
		s.offsets = append(s.offsets, simOffset{s.queues.Next(i), m.Encode()})
	}
	s.calls.Committed()
	s.queues.Committed()
	s.clocks.Committed()
	s.carried.Committed()
	s.checkNoClockIsBack()
	s.saved, s.savedTimes = s.state.clone(), s.clockTimes()
}

func (s *simulation) rollback() {
	s.note("rollback", 0)
	s.carried.Rollback()
	s.clocks.Rollback()
	s.queues.Rollback()
	s.calls.Rollback()
	s.asked, s.answered = nil, nil
	s.build(true)
	s.begin()
	s.checkClocksAreCommitted()
}

func (s *simulation) changeOwner() {
	s.note("new owner", 0)
	s.open()
	s.checkClocksAreCommitted()
}

// deploy starts a version with one more input, whose offset has no times yet. The first owner of
// that version must pass all clocks on to the next.
func (s *simulation) deploy() {
	s.note("deploy", 0)
	s.isDeployed = true
	s.commit()
	s.changeOwner()
	s.commit()
	s.changeOwner()
}
