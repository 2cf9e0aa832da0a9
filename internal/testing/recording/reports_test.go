//go:build scenarios

package recording

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

func nameOf(n *graph.Node) string {
	if n == nil {
		return "-"
	}
	return n.Name
}

// recordReports records what an application would ask a task between two records.
func (t *task) recordReports() {
	w := t.world
	if w.IntN(4) > 0 {
		return
	}
	p := w.tape
	p.report("task %s %s: %v, wants a commit: %v", t.ID, t.Current().Doing(), t.Wait(w.wall), t.WantsCommit())
	p.report("  %v %v", t.Drops().Dropped(), t.Drops().AllMisses())
	t.recordLosses()
	for _, s := range t.NodeStats() {
		if len(s.Node.Parents) > 0 && !t.Drops().Node(s.Node).Stats().IsCounted && s.Dropped == nil {
			continue // it is listed only for its working time, which may be too short to measure
		}
		p.report("  node %s %d %v %d %d", s.Node.Name, s.Records, s.Dropped, s.DeadLetters, s.Clock.UnixMilli())
	}
	for _, i := range t.Started {
		for _, n := range t.sub.Nodes {
			if n.Holds == graph.UntilAnswer {
				p.report("  input %d is finished up to %s at %d", i, n.Name, t.Finished(i, n))
			}
		}
	}
	for slot := range t.sub.Stores {
		observed, ok, err := t.Observed(slot)
		p.report("  store %d %v %v %v since %d", slot, observed, ok, err, t.Carried().Since(slot))
	}
	agenda, err := engine.Inspect(t.Task.Task, clocks.View.Agenda)
	check(w.t, err)
	for _, x := range agenda {
		p.report("  due %s %d %d", nameOf(x.Node), x.Kind, x.Due)
	}
	byStore, err := t.StoreClocks(w.graph)
	check(w.t, err)
	encoded, err := json.Marshal(byStore)
	p.report("  %s %v", encoded, err)
	table, err := t.ClockTable()
	p.report("%v %v", table, err)
}

func (t *task) recordLosses() {
	var lines []string
	for _, l := range t.Losses() {
		node, from := l.Node.Name, ""
		if l.Input != nil {
			from = l.Input.Name
		}
		lines = append(lines, fmt.Sprintln(node, l.Reason, l.Forwarded, l.RecordsIn, l.Lost, l.MaxLateness, l.WasNudged,
			l.FollowsNudge, l.EndedAt, from, l.HasMaxAhead))
	}
	slices.Sort(lines)
	t.world.tape.report("  losses %q", lines)
}
