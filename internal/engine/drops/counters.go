package drops

import (
	"log/slog"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/notice"
)

// Config is what the counters of a task need from it.
type Config struct {
	App       string
	Sub       *graph.Sub
	Partition int32
	Current   *current.Record
	Queues    *input.Queues
	Log       *slog.Logger
	// OnDecode, OnProcess and OnProduce are the policies for nodes without one of their own. Unset
	// means Stop.
	OnDecode, OnProcess, OnProduce graph.Policy
	// These follow from the fields of engine.Env.
	IsReplay, HasMaxAhead, HasOtherProducers, KeepsDrops bool

	Wall       func() int64
	Partitions func(topic string) int32
	// Emit writes a dead letter, as engine.Sink does.
	Emit func(topic string, partition int32, key, value []byte, at int64, headers []input.Header) error
	// Lateness compares the event time of a dropped record with the task's clocks.
	Lateness func(at int64) Lateness

	// The hooks of engine.Env. Each may be nil.
	Dropped, Missed func(Drop)
	DeadLettered    func(node string, err error)
}

// Counters has the drops, misses and failures of a task. It outlives the operators, and must not be
// copied once it is in use.
type Counters struct {
	config Config
	task   string // its id
	keptIn string // graph.DroppedTopic

	counters map[counterKey]*Counter
	misses   map[missKey]*Misses
	nodes    map[*graph.Node]*Node
	failures int64

	budgets    map[budgetKey]*recentFailures
	timestamps []recentTimestamps // by input
	estimates  []int64            // by input: see NoteEstimate

	lost                   map[string]meta.Lost  // as committed; it is replaced, never changed
	openRedated            meta.Lost             // since the last commit
	unjoined, openUnjoined int64                 // meta.Remarks.Unjoined as committed, and since then
	wrong                  map[notice.Kind]int64 // see NoteWrong; it is replaced, never changed
	choices                choices
	strays                 []*graph.Node

	hasUncommitted  bool
	hasOpenEstimate bool // NoteEstimate was called since the last commit
}

// New returns the counters of a task that has just been opened.
func New(c Config) Counters {
	return Counters{config: c, task: c.Sub.TaskID(c.Partition), keptIn: graph.DroppedTopic(c.App),
		counters: make(map[counterKey]*Counter), misses: make(map[missKey]*Misses), nodes: make(map[*graph.Node]*Node),
		budgets: make(map[budgetKey]*recentFailures), timestamps: make([]recentTimestamps, len(c.Sub.Inputs)),
		estimates: make([]int64, len(c.Sub.Inputs))}
}

// Start takes over the totals in the metadata of an input's committed offset.
func (s *Counters) Start(m *meta.Meta) {
	s.choices.inherit(m)
	s.unjoined = max(s.unjoined, m.Unjoined)
	if s.lost == nil { // only the offset of one input has the totals
		s.lost = m.Lost
	}
	if s.wrong == nil {
		s.wrong = m.Wrong
	}
}

// HasUncommitted reports whether a dead letter was sent, or NoteWrong was called, since the last
// commit or rollback.
func (s *Counters) HasUncommitted() bool { return s.hasUncommitted }

// Committed adds the losses of the transaction to the totals.
func (s *Counters) Committed() {
	s.lost = s.lostSoFar()
	s.unjoined += s.openUnjoined
	for _, f := range s.budgets {
		f.commit()
	}
	for i := range s.timestamps {
		s.timestamps[i].commit()
	}
	s.endTransaction()
}

// Rollback forgets the losses and failures of the aborted transaction, whose records come again.
func (s *Counters) Rollback() {
	for _, c := range s.counters {
		c.lastLetter = noLetter // its dead letter was aborted too, and must be sent again
	}
	for _, f := range s.budgets {
		f.rollback()
	}
	for i := range s.timestamps {
		s.timestamps[i].rollback()
	}
	s.endTransaction()
}

func (s *Counters) endTransaction() {
	for _, c := range s.counters {
		c.open = meta.Lost{}
	}
	s.openUnjoined, s.openRedated = 0, meta.Lost{}
	s.hasUncommitted, s.hasOpenEstimate = false, false
}
