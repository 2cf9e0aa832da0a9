package reconcile

import (
	"context"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
)

// facts is what holds for a whole command. Like view, it has plain values and no client, so doubts
// and verdicts are tested without an application.
type facts struct {
	Options
	*flow
	mode    mode
	graph   *graph.Graph
	catalog *text.Catalog
	targets []*target
	leftOut []*target

	inputs    map[string]*graph.Input // by topic
	counts    map[string]int32        // their partitions
	compacted map[string]bool         // whether they may be compacted
	atStart   recompute.Position      // their offsets in Options.Start
	// isUnmatchedCopy is that of recompute.Job.
	isUnmatchedCopy func(local.Partition, *engine.Record) bool

	reset     *control.Reset // may be nil
	heir      string         // who has got the outputs from the application
	isTrial   bool           // the application is a dual run before its cut-over
	wasDual   bool           // it has taken part in a dual run
	wasResent bool           // its outputs may have changed hands without a cut
}

// newFacts returns what the topology alone tells.
func newFacts(ctx context.Context, g *graph.Graph, o Options, m mode) *facts {
	f := &facts{Options: o, flow: newFlow(g), mode: m, graph: g, catalog: text.New(ctx, g, o.Env.App),
		inputs: map[string]*graph.Input{}, counts: map[string]int32{}, compacted: map[string]bool{},
		atStart: recompute.Position{}}
	for _, in := range g.Inputs() {
		f.inputs[in.Full(o.Env.App)] = in
	}
	return f
}

// is reports whether the comparison is one of m.
func (f *facts) is(m mode) bool { return f.mode&m != 0 }

// view adds the facts of one look at the application, and the doubts that follow from them.
type view struct {
	*facts
	recompute.Span

	// Read from Kafka.
	before, after recompute.Position // see position.go
	passed        recompute.Position // between them, with the repartition topics passed; may be nil
	rival         recompute.Position // of the other version of a dual run
	isRunning     bool
	unreadInputs  nodes              // under at-least-once, those of a stopped application
	backlogs      []string           // repartition topics that the application has not read to the end
	waiting       recompute.Waiting  // it accounts for other backlogs
	inFlight      int64              // no record of yet other backlogs has an earlier place
	letterEnds    []changelog.Range  // of the dead letter topics, between the positions
	incomplete    map[*target]string // why rows may be absent from its log
	overtaken     []*target          // stores whose expired windows were deleted during the read
	journal       []correction.Entry // of `state set` and `state erase`

	// Found by the recomputation.
	tasks   []taskFacts
	lost    []taskLosses
	records int64 // in the span
	trail   trail
	// missingOf is recompute.Inputs.MissingOf.
	missingOf func(topic string) recompute.Missing
	// limitsOf is recompute.Reach.Of after withUnread. seeRow is the hook of that Reach for rows,
	// and may be nil.
	limitsOf func(...*graph.Node) recompute.Limits
	seeRow   func(partition int32, d *state.Decl, key, value []byte, at int64) error

	// Derived.
	doubts    []*doubt
	hasTimers nodes                    // the processors that may have timers of stream time
	ends      map[*graph.Node]orderEnd // nil without event-time order
	thinned   []*graph.Node            // sources that may have lost records to compaction
}

func (f *facts) newView() *view {
	return &view{facts: f, inFlight: engine.Never, incomplete: make(map[*target]string),
		missingOf: func(string) recompute.Missing { return recompute.Missing{} },
		limitsOf:  func(...*graph.Node) recompute.Limits { return nil }}
}

// taskFacts describes a task at the end of a recomputation.
type taskFacts struct {
	sub       *graph.Sub
	partition int32
	agenda    []clocks.Pending
	inputs    []inputFacts
	newest    int64 // event time of its records
	reached   int64 // by any clock, here or in the application
}

type inputFacts struct {
	*graph.Input
	time int64 // the largest event time
}

// taskLosses has what a task of a recomputation has lost so far.
type taskLosses struct {
	id     string
	sub    *graph.Sub
	losses []drops.Loss
	totals meta.Remarks
}

// byTask returns the metadata of a position, by the id of the task.
func (f *facts) byTask(at recompute.Position) map[string][]meta.Meta {
	all := make(map[string][]meta.Meta)
	for p, c := range at {
		task := f.Sub[f.inputs[p.Topic].Node].TaskID(p.Number)
		all[task] = append(all[task], c.Meta)
	}
	return all
}
