package backfill

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// checkHistory judges what shows before any record is processed, and names what may show later.
func (p *Plan) checkHistory(ctx context.Context, at recompute.Position) (err error) {
	var inputs [][]changelog.Range
	for _, n := range p.scope.upstream {
		if in := p.scope.Input[n]; in != nil && !in.IsInternal() {
			ranges, err := p.rangesOf(in, at)
			if err != nil {
				return err
			}
			inputs = append(inputs, ranges)
		}
	}
	if err := p.checkStart(); err != nil {
		return err
	}
	if err := p.checkDeletes(ctx); err != nil {
		return err
	}
	p.reach, err = p.job.Reach(at, p.span, p.catalog, p.scope.upstream...)
	if err != nil {
		return err
	}
	if p.o.All { // its dry run finds the other causes too
		rebuild := recompute.Rebuild{Inputs: inputs, IsInPlace: true}
		return cmp.Or(p.checkWholeHistory(at), rebuild.Check(ctx, p.c, p.o.Consent))
	}
	p.nameUnreadReplays(ctx, at)
	for _, c := range p.reach.Expected() {
		// Without the flag the others are refused, and the settings give no sign of them.
		if p.o.AllowsMissingHistory || c.Kind == recompute.Compaction {
			p.MayBeMissing = appendNew(p.MayBeMissing, c.Why)
		}
	}
	rebuild := rebuildWith(p.keepWindows(at))
	rebuild.Inputs = inputs
	return rebuild.Check(ctx, p.c, p.o.Consent)
}

func appendNew(all []string, s string) []string {
	if slices.Contains(all, s) {
		return all
	}
	return append(all, s)
}

// judgeHistory refuses for the causes found so far, unless keeping windows or the flag covers them.
func (p *Plan) judgeHistory(at recompute.Position) error {
	if p.o.All {
		return p.checkWholeHistory(at)
	}
	if refused := p.keepWindows(at); len(refused) > 0 {
		return rebuildWith(refused).RefuseLacks("")
	}
	return nil
}

// keepWindows decides what each store and output keeps, by the causes found so far. It returns
// those for which keeping windows is not enough, unless the flag accepts them.
func (p *Plan) keepWindows(at recompute.Position) []*recompute.Cause {
	newest := int64(-1)
	for _, c := range at {
		newest = max(newest, c.Meta.PartitionTime)
	}
	var refused []*recompute.Cause
	judge := func(k *Keeping, ends, windowed []*graph.Node) {
		*k = p.keepingOf(ends, windowed, at)
		for _, l := range p.reach.Of(ends...) {
			p.since = max(p.since, l.Since)
			// If all windows were kept, the command would succeed, and repair nothing.
			leavesWindows := len(windowed) > 0 && l.Starts.From <= newest
			splitsSessions := slices.ContainsFunc(l.Splits, func(s *recompute.Split) bool { return s.GoesOn })
			switch {
			case p.o.AllowsMissingHistory:
				p.MissingHistory = appendNew(p.MissingHistory, l.Why)
				k.IsAtRisk = k.IsAtRisk || splitsSessions
			case l.OnlyLacksRows:
				k.KeepsUnmatched, k.IsAtRisk = true, false
				k.KeptBecause = appendNew(k.KeptBecause, l.Why)
			case !leavesWindows:
				refused = append(refused, l.Cause)
			case splitsSessions:
				refused = append(refused, &recompute.Cause{Kind: l.Kind,
					Why: l.Why + ", and a key has not paused since, so MaxLength would split its sessions at other times"})
			}
		}
	}
	for i, s := range p.scope.replaced() {
		judge(&p.Stores[i].Keeping, s.nodes, s.windowedNodes())
	}
	for _, out := range p.outputs {
		judge(&out.Keeping, out.sinks, p.scope.windowsBefore(out.sinks))
		out.GetsCutWindows = out.GetsCutWindows && !out.HasEvents
	}
	return refused
}

// checkKept refuses if a named store keeps all its windows. judgeHistory has only times, and cannot
// tell whether any window begins between the last kept one and the newest record.
func (x *execution) checkKept() error {
	open := make(map[*store]*Keeping) // the stores that have shown no replaced window yet
	for i, s := range x.scope.replaced() {
		if k := &x.Stores[i].Keeping; k.KeptBefore > 0 && slices.Contains(x.o.Stores, s.Name) {
			open[s] = k
		}
	}
	if len(open) == 0 || x.o.AllowsMissingHistory {
		return nil
	}
	hasKeptRows := make(map[*store]bool)
	err := x.ledger.walkStores(func(s *store, want, got row) error {
		switch k := open[s]; {
		case k == nil, want.Value == nil && got.Value == nil:
		case k.keepsRow(s, want):
			hasKeptRows[s] = true
		default:
			delete(open, s)
		}
		if len(open) == 0 { // the application is paused
			return cluster.ErrStop
		}
		return nil
	})
	if err != nil && !errors.Is(err, cluster.ErrStop) {
		return err
	}
	for _, s := range x.scope.replaced() {
		if open[s] == nil || !hasKeptRows[s] {
			continue
		}
		var causes []*recompute.Cause
		for _, l := range x.reach.Of(s.nodes...) {
			causes = append(causes, l.Cause)
		}
		return rebuildWith(causes).RefuseLacks(", so all windows of " + s.Name + " would be kept")
	}
	return nil
}

// rebuildWith returns the evidence of some causes. It has no erasures, since a backfill repeats
// them.
func rebuildWith(causes []*recompute.Cause) recompute.Rebuild {
	which := "that covers this"
	if slices.ContainsFunc(causes, func(c *recompute.Cause) bool { return c.Kind == recompute.Restore }) {
		which = "from after the restore or the start of the dual run"
	}
	return recompute.Rebuild{Lacks: causes, IsInPlace: true, Instead: "give --start a savepoint " + which}
}

// rangesOf returns what the recomputation reads of an input.
func (p *Plan) rangesOf(in *graph.Input, at recompute.Position) ([]changelog.Range, error) {
	var ranges []changelog.Range
	for n := range p.c.Topics.Count(in.Name) {
		partition := local.Partition{Topic: in.Name, Number: n}
		if p.job.StartOf(partition) > max(at[partition].Next, 0) {
			return nil, savepoint.Refuse("the start is ahead of the application in %s; give --start an earlier savepoint",
				partition)
		}
		read := p.span.Ranges[partition]
		ranges = append(ranges,
			changelog.Range{Topic: in.Name, Partition: n, ID: p.c.Topics.ID(in.Name), From: read.From, End: read.End})
	}
	return ranges, nil
}

// checkStart refuses a savepoint whose rows this build cannot read.
func (p *Plan) checkStart() error {
	saved, err := p.job.StartPosition()
	if err != nil {
		return err
	}
	for _, d := range p.job.Graph.Stores() {
		if d.MayLag || !overlap(p.scope.Writers[d.Name], p.scope.upstream) {
			continue
		}
		for _, c := range saved {
			if part := partOf(&c.Meta, d); part != nil && !hasFormat(part, d) {
				return savepoint.Refuse("store %q has another format in the savepoint; give --start a later one", d.Name)
			}
		}
	}
	return nil
}
