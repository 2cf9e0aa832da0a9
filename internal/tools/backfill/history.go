package backfill

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/tools/grown"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// checkHistory judges what shows before any record is processed, and names what may show later.
func (p *Plan) checkHistory(ctx context.Context, at recompute.Position) (err error) {
	for _, n := range p.scope.upstream {
		if in := p.scope.Input[n]; in != nil && !in.IsInternal() {
			if err := p.checkInput(ctx, in, at); err != nil {
				return err
			}
		}
	}
	if err := p.checkStart(); err != nil {
		return err
	}
	p.reach, err = p.job.Reach(at, p.span, p.catalog, p.scope.upstream...)
	if err != nil {
		return err
	}
	p.nameUnreadReplays(ctx, at)
	for _, c := range p.reach.Expected() {
		// Without the flag the others are refused, and the settings give no sign of them.
		if p.o.AllowsMissingHistory || c.Kind == recompute.Compaction {
			p.MayBeMissing = appendNew(p.MayBeMissing, c.Why)
		}
	}
	p.noteCompactedInputs()
	return p.judgeHistory(at)
}

func appendNew(all []string, s string) []string {
	if slices.Contains(all, s) {
		return all
	}
	return append(all, s)
}

// judgeHistory decides what each store and output keeps, by the causes found so far. It refuses if
// keeping windows is not enough, unless the flag accepts that.
func (p *Plan) judgeHistory(at recompute.Position) error {
	newest := int64(-1)
	for _, c := range at {
		newest = max(newest, c.Meta.PartitionTime)
	}
	var refused []*recompute.Cause
	judge := func(k *Keeping, ends, windowed []*graph.Node) {
		for _, l := range p.reach.Of(ends...) {
			p.since = max(p.since, l.Since)
			// If all windows were kept, the command would succeed, and repair nothing.
			leavesWindows := len(windowed) > 0 && l.Starts.From <= newest
			if p.o.AllowsMissingHistory {
				p.MissingHistory = appendNew(p.MissingHistory, l.Why)
			} else if !leavesWindows {
				refused = append(refused, l.Cause)
			}
		}
		*k = p.keepingOf(ends, windowed, at)
	}
	for i, s := range p.scope.replaced() {
		judge(&p.Stores[i].Keeping, s.nodes, s.windowedNodes())
	}
	for _, out := range p.outputs {
		judge(&out.Keeping, out.sinks, p.scope.windowsBefore(out.sinks))
		out.GetsCutWindows = out.GetsCutWindows && !out.HasEvents
	}
	if len(refused) == 0 {
		return nil
	}
	return refuseHistory(refused, "")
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
		return refuseHistory(causes, ", so all windows of "+s.Name+" would be kept")
	}
	return nil
}

// refuseHistory names the causes and the remedies. effect, unless it is empty, follows the causes.
func refuseHistory(causes []*recompute.Cause, effect string) error {
	var whys []string
	which := "that covers this"
	for _, c := range causes {
		whys = appendNew(whys, describe(c))
		if c.Kind == recompute.Restore {
			which = "from after the restore or the start of the dual run"
		}
	}
	return savepoint.Refuse("%s%s; right values could be replaced with wrong ones, so give --start a savepoint %s, "+
		"or accept it with --allow-missing-history", strings.Join(whys, "; "), effect, which)
}

func describe(c *recompute.Cause) string {
	if c.Kind == recompute.Failure {
		return fmt.Sprintf("%s, in operator %q", c.Why, c.Node.Label())
	}
	return c.Why
}

func (p *Plan) checkInput(ctx context.Context, in *graph.Input, at recompute.Position) error {
	var ranges []changelog.Range
	for n := range p.c.Topics.Count(in.Name) {
		partition := local.Partition{Topic: in.Name, Number: n}
		if p.job.StartOf(partition) > max(at[partition].Next, 0) {
			return savepoint.Refuse("the start is ahead of the application in %s; give --start an earlier savepoint", partition)
		}
		read := p.span.Ranges[partition]
		ranges = append(ranges,
			changelog.Range{Topic: in.Name, Partition: n, ID: p.c.Topics.ID(in.Name), From: read.From, End: read.End})
	}
	if notes := grown.Note(ctx, p.c, ranges); len(notes) > 0 {
		return savepoint.Refuse("%s Give --start a savepoint from after the last rescaling", notes[0])
	}
	return nil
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
