package backfill

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/repair"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// A processor upstream runs again in the recomputation, but the application keeps its state and its
// timers. So both must be at the same point. If a trip has timed out in only one of them, the
// replaced stores would count it twice, or never.

func (s *scope) processors() []*graph.Node {
	return filter(s.upstream, func(n *graph.Node) bool { return n.IsProcessor })
}

// checkInitialTimers lets the dry run refuse the wall-clock timers that processors start in Init.
func (p *Plan) checkInitialTimers(ctx context.Context) error {
	if len(p.scope.processors()) == 0 {
		return nil
	}
	return p.job.WithoutRecords(func(run *recompute.Run) error { return p.checkWallTimers(ctx, run) })
}

// checkWallTimers refuses a processor that has used the wall clock. No recomputation fires such
// timers.
func (p *Plan) checkWallTimers(ctx context.Context, run *recompute.Run) error {
	processors := p.scope.processors()
	if len(processors) == 0 {
		return nil
	}
	for t := range run.Tasks {
		agenda, err := engine.Inspect(t.Task, clocks.View.Agenda)
		if err != nil {
			return err
		}
		for _, work := range agenda {
			if work.Kind.IsOnWall() && slices.Contains(processors, work.Node) {
				next := p.c.Situation(ctx).RunAgain(p.job.Graph)
				if p.o.All { // a dual run corrects no output
					next = p.c.Repairs.Reprocess(p.job.Graph)
				}
				return savepoint.Refuse("processor %q has wall-clock timers, which cannot be repeated; %s",
					work.Node.Label(), next)
			}
		}
	}
	return nil
}

// checkProcessorCorrections refuses if a command has changed the state of a processor since the
// start. The recomputation would send results for the erased or replaced rows, also after that.
func (p *Plan) checkProcessorCorrections() error {
	if p.o.AllowsErasedHistory {
		return nil
	}
	for _, n := range p.scope.processors() {
		for _, store := range n.Stores {
			if c := p.correctionOf(store); c != nil {
				return savepoint.Refuse("a key of store %q was erased or set at %s, which the recomputation of processor "+
					"%q cannot repeat; give --start a savepoint from after that, or accept it with --allow-erased-history",
					store, c.Time.UTC().Format(time.RFC3339), n.Label())
			}
		}
	}
	return nil
}

// correctionOf returns the last correction since the start that has changed a store, or nil.
func (p *Plan) correctionOf(store string) (last *Correction) {
	for _, c := range p.Corrections {
		isLater := last == nil || c.Time.After(last.Time)
		if c.Store == store && !c.FoundNothing() && isLater {
			last = c
		}
	}
	return last
}

// checkProcessorClocks refuses if other timers of stream time have fired in the recomputation than
// in the application.
func (x *execution) checkProcessorClocks(at recompute.Position) error {
	processors, committed := x.scope.processors(), x.job.Goal(at).Clocks
	for t := range x.run.Tasks {
		if !overlap(t.Sub.Nodes, processors) {
			continue
		}
		agenda, err := engine.Inspect(t.Task, clocks.View.Agenda)
		if err != nil {
			return err
		}
		for _, work := range agenda {
			if !slices.Contains(processors, work.Node) || work.Kind == clocks.Expiry || x.mayDifferInTime(work.Node) {
				continue
			}
			live, own := clockOf(work.Node, committed[t.ID]), clockOf(work.Node, recompute.MetadataOf(t))
			isAhead := live >= 0 && own > live
			isBehind := own < live && work.Due <= live
			if isAhead || isBehind {
				return refuseOtherTime(work.Node, t.ID)
			}
		}
	}
	return nil
}

// clockOf returns the stream time of a processor in the offsets of its task; -1 before any record.
func clockOf(processor *graph.Node, offsets []meta.Meta) int64 {
	latest := int64(-1)
	for i := range offsets {
		latest = max(latest, offsets[i].TimeOf("/"+processor.Name))
	}
	return latest
}

// checkProcessorStores refuses a processor whose state differs from the recomputed one.
func (x *execution) checkProcessorStores(ctx context.Context, h horizons, at recompute.Position) error {
	// The other stores are known to differ, and a flag has accepted the reason.
	compared := filter(x.scope.stores, func(s *store) bool {
		return s.isOfProcessor && len(x.reach.Of(s.nodes...)) == 0 && x.correctionOf(s.Name) == nil
	})
	if len(compared) == 0 {
		return nil
	}
	committed := x.job.Goal(at).Clocks
	// An entry stays in the changelog until a sweep finds it, and each side sweeps at other times.
	isPastTTL := func(s *store, r row) bool {
		now := clockOf(s.nodes[0], committed[s.sub.TaskID(r.partition)])
		return r.Value == nil || s.TTL > 0 && span.Add(r.Time, s.TTL) <= now
	}
	var differing *store
	err := x.ledger.walkStores(func(s *store, want, got row) error {
		if !slices.Contains(compared, s) || x.isAlike(s, h, want, got) {
			return nil
		}
		if !isPastTTL(s, want) || !isPastTTL(s, got) {
			differing = cmp.Or(differing, s)
		}
		return nil
	})
	if err != nil || differing == nil {
		return err
	}
	return savepoint.Refuse("store %q of processor %q has other rows than the recomputation, so results could be lost "+
		"or repeated; unless newer records will replace those rows, %s",
		differing.Name, differing.nodes[0].Label(), x.c.Situation(ctx).Rebuild(x.c.Resolved()))
}

// Uncorrected is an output that gets results of a processor upstream, and nothing from the
// backfill. A bug in the processor stays there.
type Uncorrected struct {
	Name string `json:"name"`
	// Step is what repairs it.
	Step string `json:"step"`
}

func (p *Plan) uncorrectedOutputs(ctx context.Context) (all []Uncorrected) {
	s := p.scope
	results := s.records.Downstream(nil, s.processors()...)
	isTable := func(n *graph.Node) bool { return n.WrittenStore != "" && n.SendsUpdates() }
	canBeNamed := func(n *graph.Node) bool {
		return isTable(n) && slices.Contains(results, n) && repair.CanBackfill(p.job.Graph, p.c.Repairs, n.WrittenStore)
	}
	repairAll := sync.OnceValue(func() string { return p.c.Situation(ctx).WrongFunction(p.job.Graph) })
	for _, sink := range results {
		out := s.Output[sink]
		if out == nil || out.Repartition || slices.Contains(s.downstream, sink) {
			continue
		}
		u := Uncorrected{Name: cmp.Or(out.Name, sink.Label())}
		if tables := filter(s.records.Upstream(isTable, sink), canBeNamed); len(tables) > 0 {
			u.Step = fmt.Sprintf("name store %q too", tables[0].WrittenStore)
		} else {
			u.Step = repairAll()
		}
		if !slices.Contains(all, u) {
			all = append(all, u)
		}
	}
	return all
}
