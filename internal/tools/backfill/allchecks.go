package backfill

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// This file has the preconditions that only Options.All has. No state is kept, so it has no
// obstacle by kind of store, and cannot make up for missing history.

// Rehearse is the dry run of Options.All. It recomputes without a pause, because only a run shows
// some obstacles. The application goes on meanwhile, so the numbers are estimates.
func (p *Plan) Rehearse(ctx context.Context) error {
	x := &execution{Plan: p, ledger: newLedger(p)}
	defer x.ledger.close()
	p.isRehearsal = true
	return x.recompute(ctx, func() error {
		if err := x.catchUp(ctx); err != nil {
			return err
		}
		at, _, err := x.position(ctx)
		if err != nil {
			return err
		}
		err = cmp.Or(x.judgeRun(ctx, at), x.checkWallTimers(ctx, x.run))
		if err == nil {
			err = x.repeatCorrections(ctx, at)
		}
		if err != nil {
			return err
		}
		return x.walkAll(ctx, nil, nil)
	})
}

// checkWholeHistory refuses if the recomputation may lack records that the application has had.
func (p *Plan) checkWholeHistory(at recompute.Position) error {
	var whys []string
	next := "give --start a savepoint from before the bug that covers this"
	for _, l := range p.reach.Of(p.scope.Nodes...) {
		switch {
		// With order, a join finds the same rows whenever it runs, so the difference is the fix's. Rows
		// that are gone have a cause of their own.
		case l.Kind == recompute.FewerRows && p.hasKeptOrder(l.Node, at):
		case p.isRehearsal && (l.Kind == recompute.FewerRows || l.Kind == recompute.NoLongerAhead):
			// The application's totals of dropped records are from another position than the run's.
			p.MayBeMissing = appendNew(p.MayBeMissing, l.Why)
		case l.Kind == recompute.ShortStart && p.job.SinceOf(l.Node, at) >= l.Since: // the application lacks them too
			p.since = max(p.since, l.Since)
		case l.Kind == recompute.Failure:
			return savepoint.Refuse("operator %q fails for past records, which would have stopped the application; "+
				"fix its function, or give it a policy with OnError", l.Node.Label())
		case l.Kind == recompute.Compaction:
			isThinned, err := p.reach.IsThinned(l.Topic, at)
			if err != nil {
				return err
			}
			if isThinned {
				whys = appendNew(whys, l.Why)
			}
		case l.Kind == recompute.Replay:
			whys = appendNew(whys, l.Why)
			next = "run the command again if the replay came during it; otherwise " + p.c.Repairs.Reprocess(p.job.Graph)
		case l.Kind == recompute.Restore:
			whys, next = appendNew(whys, l.Why), "give --start a savepoint from after that, and from before the bug"
		case l.Kind == recompute.FewerRows, l.Kind == recompute.NoLongerAhead: // no savepoint from before the bug helps
			return savepoint.Refuse("%s; %s", l.Why, p.c.Repairs.Reprocess(p.job.Graph))
		default:
			whys = appendNew(whys, l.Why)
		}
	}
	if len(whys) == 0 {
		return nil
	}
	return savepoint.Refuse("%s; right values could be replaced with wrong ones, so %s", strings.Join(whys, "; "), next)
}

// hasKeptOrder reports whether all tasks on the way to a node have gone by the log since the start.
func (p *Plan) hasKeptOrder(n *graph.Node, at recompute.Position) bool {
	var since time.Time
	if p.o.Start != nil {
		since = p.o.Start.Created
	}
	upstream := p.scope.Upstream(nil, n)
	for partition, c := range at {
		if slices.Contains(upstream, p.job.Inputs[partition.Topic].Node) && !recompute.HasKeptOrder(c.Meta, since) {
			return false
		}
	}
	return p.job.Graph.IsOrdered
}

// checkErasures refuses the erasures that repeatCorrections cannot repeat. Only the operator of a
// plain table takes back what follows from a key.
func (p *Plan) checkErasures() error {
	for _, c := range p.Corrections {
		i := slices.IndexFunc(p.scope.stores, func(s *store) bool { return s.Name == c.Store })
		if i < 0 || c.FoundNothing() || p.scope.hasTable(p.scope.stores[i]) {
			continue
		}
		if c.Op == correction.Erase && !p.o.AllowsErasedHistory {
			return savepoint.Refuse("a key was erased from store %q at %s, which a recomputation cannot repeat; "+
				"give --start a savepoint from after that, or give --allow-erased-history and erase the key again",
				c.Store, c.Time.UTC().Format(time.RFC3339))
		}
		c.Outcomes[c.Store] = isRecomputed
	}
	return nil
}

// isTable reports whether a store has the present rows of a table.
func (s *store) isTable() bool {
	return !s.Layout.IsInternal && !s.isOfProcessor && s.Layout.Form != state.ByVersion
}

// hasTable reports whether the operator of a store has such a store.
func (s *scope) hasTable(x *store) bool {
	isOwnTable := func(other *store) bool { return other.isTable() && overlap(other.nodes, x.nodes) }
	return slices.ContainsFunc(s.stores, isOwnTable)
}

// mayDifferInTime reports whether it does no harm if a node is at another event time than in the
// application. All state is replaced, and outputs of tables are corrected, so only events could be
// lost or repeated.
func (x *execution) mayDifferInTime(n *graph.Node) bool {
	isOfTable := func(sink *graph.Node) bool {
		return slices.ContainsFunc(x.outputs, func(out *output) bool {
			return !out.HasEvents && slices.Contains(out.sinks, sink)
		})
	}
	sendsEvents := func(m *graph.Node) bool {
		out := x.scope.Output[m]
		return out != nil && !out.Repartition && !isOfTable(m)
	}
	return x.o.All && !slices.ContainsFunc(x.scope.Downstream(nil, n), sendsEvents)
}

// holdsUntilEventTime reports whether the operator of a store's writer does. A join of streams
// holds its unmatched records in the node that merges its sides.
func (s *scope) holdsUntilEventTime(n *graph.Node) bool {
	holds := func(m *graph.Node) bool { return m.Holds == graph.UntilEventTime }
	merges := func(m *graph.Node) bool { return len(m.Parents) > 1 }
	return holds(n) || s.StoreOf(n).Layout.IsAppended && slices.ContainsFunc(s.records.Downstream(merges, n), holds)
}

// holdsOthers is checkClocks for an operator that holds records, with Options.All.
func (x *execution) holdsOthers(n *graph.Node, due int64, liveClocks, ownClocks storedClocks) bool {
	live, own := liveClocks.ofHolder(), ownClocks.ofHolder()
	isBehind := own < live && due <= live
	isAhead := live >= 0 && own > live
	return isBehind || isAhead && !x.sendsAllOf(n)
}
