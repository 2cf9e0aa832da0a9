package backfill

import (
	"cmp"
	"context"
	"reflect"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/repair"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// This file checks that the paused application can continue from the recomputed state.

// checkTasks refuses tasks that would not read the new rows, or that run another build.
func (x *execution) checkTasks() error {
	isRunning := make(map[string]bool)
	for _, ack := range x.lease.Acks {
		if !ack.Reopens {
			return savepoint.Refuse("instance %s would not reopen its tasks; deploy this build, exactly-once, first",
				ack.Process)
		}
		if x.o.Build != "" && ack.Build != x.o.Build {
			return savepoint.Refuse("instance %s runs %s, and this command is %s; use the build that the instances run",
				ack.Process, cmp.Or(ack.Build, "another build"), x.o.Build)
		}
		for name := range ack.Clocks {
			isRunning[name] = true
			isProcessor := strings.HasPrefix(name, "/")
			isKnown := slices.ContainsFunc(x.job.Graph.Stores(), func(d *state.Decl) bool { return d.Name == name })
			if !isProcessor && !isKnown {
				return notDeployed(name)
			}
		}
	}
	// After a rollback, the offsets list a removed store as complete until the next record.
	for _, s := range x.scope.replaced() {
		if len(x.lease.Acks) > 0 && !isRunning[s.Name] && !s.MayLag {
			return notDeployed(s.Name)
		}
	}
	return nil
}

// rangesUpstream returns the partitions whose records reach a replaced store.
func (x *execution) rangesUpstream(ctx context.Context) ([]changelog.Range, error) {
	var topics []string
	for topic, in := range x.job.Inputs {
		if slices.Contains(x.scope.upstream, in.Node) {
			topics = append(topics, topic)
		}
	}
	return x.c.Ranges(ctx, cluster.Written, topics...)
}

// checkDrained refuses records in flight, which the recomputation would count. It returns those
// that may keep waiting to be sorted, because no replaced store has sent them.
func (x *execution) checkDrained(ctx context.Context, at recompute.Position) (recompute.Waiting, error) {
	waiting, err := x.job.FindWaiting(at, nil)
	if err != nil {
		return waiting, err
	}
	ranges, err := x.rangesUpstream(ctx)
	for i := 0; i < len(ranges) && err == nil; i++ {
		r := ranges[i]
		c, isKnown := at[local.Partition{Topic: r.Topic, Number: r.Partition}]
		inFlight := passing{savepoint.Refuse("records of %s are still in flight; let the application run, "+
			"without another pause", r)}
		r.From = max(r.From, c.Next)
		mayWait := x.o.All || !slices.Contains(x.scope.downstream, x.job.Inputs[r.Topic].Node)
		switch {
		case !isKnown || r.ID != x.c.Topics.ID(r.Topic):
			err = savepoint.Refuse("topic %s has grown or was created again meanwhile; run the command again", r.Topic)
		case c.Meta.IsUnfinished():
			err = inFlight
		case slices.Contains(waiting.Topics, r.Topic) && mayWait:
		case x.job.Inputs[r.Topic].Repartition && r.From < r.End:
			err = x.c.Read(ctx, r, func(changelog.Record) error { return inFlight })
		}
	}
	return waiting, err
}

// storedClocks are those of a store's operator, as in meta.Part.
type storedClocks [len(meta.ClockSuffixes)]int64

func (c storedClocks) sent() int64 { return c[0] }
func (c storedClocks) now() int64  { return max(c[meta.TimeClock], c[meta.DelayClock]) }

// ofHolder is now for an operator that sends no windows. A Sequence has its time at index 0.
func (c storedClocks) ofHolder() int64 { return max(c[0], c.now()) }

// clocksIn returns the latest clocks that the offsets of a task have for a store.
func clocksIn(offsets []meta.Meta, d *state.Decl) (latest storedClocks) {
	for i := range latest {
		latest[i] = -1
		for n := range offsets {
			if part := partOf(&offsets[n], d); part != nil {
				latest[i] = max(latest[i], part.Clocks[i])
			}
		}
	}
	return latest
}

// checkClocks refuses if an operator has released other results in the recomputation than in the
// application. They would be lost, or come twice.
func (x *execution) checkClocks(at recompute.Position) error {
	committed := x.job.Goal(at).Clocks
	for t := range x.run.Tasks {
		recomputed := recompute.MetadataOf(t)
		held, err := t.StoreClocks(nil)
		if err != nil {
			return err
		}
		for _, n := range t.Sub.Nodes {
			if n.WrittenStore == "" || !slices.Contains(x.scope.upstream, n) || x.mayDifferInTime(n) {
				continue
			}
			d := x.scope.StoreOf(n)
			live, own, h := clocksIn(committed[t.ID], d), clocksIn(recomputed, d), held[d.Name]
			var differs bool
			switch {
			case n.Sorts() && !x.o.All:
				since := x.job.SinceOf(n, at)
				lacksRecords := since >= 0 && h.Due != engine.Never && h.Oldest <= since
				differs = lacksRecords || own.now() != live.now()
			case h.SendsWindows:
				hasRun := slices.Max(live[meta.TimeClock:]) >= 0 // sent may be 0 before the first record
				isAhead := hasRun && own.sent() > max(live.sent(), live.now()-h.Delay)
				isBehind := h.Due <= live.now() && own.now() < live.now()
				differs = isBehind || isAhead && !x.sendsAllOf(n)
			case x.o.All && x.scope.holdsUntilEventTime(n):
				differs = x.holdsOthers(n, h.Due, live, own)
			}
			// The results of windows that the backfill opens upstream would be late here.
			if !x.o.All && own.now() < live.now() && x.followsReplacedWindows(n) {
				differs = true
			}
			if differs {
				return refuseOtherTime(n, t.ID)
			}
		}
	}
	return nil
}

func refuseOtherTime(n *graph.Node, task string) error {
	return passing{savepoint.Refuse("operator %q is at another event time in task %s than in the recomputation, "+
		"so results would be lost or repeated; run the command again after newer records", n.Label(), task)}
}

// followsReplacedWindows reports whether a node gets final results of a replaced store.
func (x *execution) followsReplacedWindows(n *graph.Node) bool {
	finals := filter(x.scope.downstream, func(m *graph.Node) bool { return m.Sends == graph.Finals })
	return overlap(x.scope.records.Upstream(nil, n), finals)
}

// sendsAllOf reports whether the backfill itself delivers all that a node has sent. It does not
// for an output that has lost records: a missing result may be one of those, and is not sent.
func (x *execution) sendsAllOf(n *graph.Node) bool {
	s := x.scope
	unserved := filter(s.replaces.Sinks(), func(sink *graph.Node) bool { return !x.sendsTo(s.Output[sink].Name) })
	for _, out := range x.outputs {
		if out.cutBefore > 0 {
			unserved = append(unserved, out.sinks...)
		}
	}
	return slices.Contains(s.writers, n) && !overlap(s.Downstream(nil, n), unserved)
}

// checkUpstream refuses a table upstream that does not have the recomputed rows.
func (x *execution) checkUpstream(ctx context.Context, h horizons, at recompute.Position) error {
	if len(x.scope.stores) == len(x.Stores) {
		return nil
	}
	kept := make(map[*store]*Keeping)
	for _, s := range x.scope.stores {
		kept[s] = new(x.keepingOf(s.nodes, s.windowedNodes(), at))
	}
	// A joined table whose input lacks history can differ and still be right. Its recomputed rows are
	// compared only if they do not depend on the missing records.
	lacking := filter(x.scope.stores, func(s *store) bool { return s.isLookedUp && len(x.reach.Of(s.nodes...)) > 0 })
	exact := filter(lacking, x.scope.hasLastRecords)
	return x.ledger.walkStores(func(s *store, want, got row) error {
		if s.isReplaced || s.isOfProcessor || s.holdsRecords() || x.isAlike(s, h, want, got) {
			return nil
		}
		if slices.Contains(lacking, s) && (want.Value == nil || !slices.Contains(exact, s)) {
			return nil
		}
		if kept[s].keepsRow(s, want) { // so do the stores downstream
			return nil
		}
		const differs = "store %q upstream has other rows than the recomputation, so its next updates would not fit"
		if why := repair.NewScope(x.job.Graph, s.Name).Obstacle(); why != "" {
			return x.refuseForRebuild(ctx, differs+", and it cannot be replaced, because %s", s.Name, why)
		}
		return savepoint.Refuse(differs+"; name it in the command too", s.Name)
	})
}

// isAlike reports whether the application can continue with its row in place of the recomputed one.
func (x *execution) isAlike(s *store, h horizons, want, got row) bool {
	return sameValue(want, got) || h.hasExpired(s, want) || x.decodesAlike(s, want, got)
}

// decodesAlike is for rows that another build has written, for example without a new field.
func (x *execution) decodesAlike(s *store, a, b row) bool {
	codecs, err := x.catalog.Store(s.Name)
	if err != nil || a.Value == nil || b.Value == nil {
		return false
	}
	first, firstErr := codecs.Value.Decode(a.Value)
	second, secondErr := codecs.Value.Decode(b.Value)
	return firstErr == nil && secondErr == nil && reflect.DeepEqual(first, second)
}
