//go:build scenarios

package catalog

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// These extras are judged only after a backfill, by CheckBackfilled.
const (
	LastEvents   ExtraKind = "a table of events in their task"
	RankEvents   ExtraKind = "a ranking of repartitioned events"
	RankRows     ExtraKind = "a ranking of a table's rows"
	CountWindows ExtraKind = "windows of repartitioned events"
	FinalCounts  ExtraKind = "final results of windows in their task"
	RankWindows  ExtraKind = "a ranking of windows"
)

const (
	extraWindow = 4 * grid
	extraSlots  = 2
	extraGroup  = "a" // of all rows in a ranking
)

var backfilledKinds = []ExtraKind{LastEvents, RankEvents, RankRows, CountWindows, FinalCounts, RankWindows}

// NeedsBackfill reports whether only CheckBackfilled can judge the extra.
func (x Extra) NeedsBackfill() bool { return slices.Contains(backfilledKinds, x.Kind) }

// SendsFinals reports whether the extra's output has final results.
func (x Extra) SendsFinals() bool { return x.Kind == FinalCounts || x.Kind == RankWindows }

func (x Extra) hasWindows() bool { return x.Kind == CountWindows || x.SendsFinals() }

// DrawBackfilled is DrawExtra for an extra with state. It prefers one that can be judged.
func (c *Case) DrawBackfilled(r *rand.Rand, others []Extra) (x Extra) {
	kinds := append([]ExtraKind{CountByKey, CountEvents, CountRows}, backfilledKinds...)
	for range 3 {
		x = c.DrawExtra(r, others, kinds...)
		if !c.nodeBefore(x).follows((*node).barsBackfill) && c.IsRepeatable(x, c.beforeRun()) {
			break
		}
	}
	return x
}

// barsBackfill is true for the most frequent causes of a refusal. It only guides the draw.
func (n *node) barsBackfill() bool {
	isNamed := func(part string) bool { return strings.Contains(n.name, part) }
	return slices.ContainsFunc([]string{"Matching", "Async", "Within", "Throttle", "Suppress"}, isNamed)
}

// beforeRun stands for a run that is not over, and so may yet outlast CloseIdle.
func (c *Case) beforeRun() Observed { return Observed{Took: c.CloseIdle} }

func (c *Case) admitsBackfilled(n *node, x Extra) bool {
	hasWrongDates := slices.ContainsFunc(c.nodes, func(m *node) bool { return m.uses("wrong dates") })
	mayBeLate := n.isExposed || n.getsOld || c.CloseIdle > 0 || hasWrongDates
	switch {
	case c.Grows(), x.hasWindows() && mayBeLate, x.Kind == LastEvents && n.isRacy():
		return false
	case x.Kind == LastEvents && n.follows(func(m *node) bool { return m.uses("nulls") }): // see becomesTable
		return false
	case x.hasWindows() && !n.canJudgeOld() && c.oldAt(n, x) != nil:
		return false
	case x.Kind == RankRows:
		return c.admits(n, CountRows)
	case x.Kind == RankEvents:
		return n.out == aStream
	}
	return c.admits(n, CountByKey) || n.isRekeyed && n.out == aStream && x.Kind == CountWindows
}

func (n *node) isRacy() bool {
	return n.follows(func(m *node) bool { return m.hasWriters || len(m.parents) > 1 })
}

// mayDiffer returns a function that reports whether a recomputation may rightly give a node other
// results than the application did.
func (j *judge) mayDiffer() func(*node) bool {
	depends, isDecided := make(map[*node]bool), j.decidedInService()
	for _, n := range j.nodes {
		// Without results, the models do not see which rows a lookup finds, or which expire.
		isUnknown := len(j.Outputs) == 0 && n.isRacy() && (n.has(looksUp) || n.ttl > 0)
		needsOrder := j.dependsOnOrder(n) || isUnknown
		depends[n] = needsOrder && !isDecided(n) || j.Grows() && n.has(needsKey)
	}
	return func(n *node) bool { return n.follows(func(m *node) bool { return depends[m] }) }
}

// decidedInService returns a function that reports whether NewStrict decides the results of a node,
// so that a recomputation must repeat them. It is false outside the cases of DrawService: their
// stores are chosen before the run, and other histories have moves that end the guarantee.
func (j *judge) decidedInService() func(*node) bool {
	if !j.isService || !j.promisesOneLog() {
		return func(*node) bool { return false }
	}
	ref, err := j.exceptions(j.Backlog)
	return func(n *node) bool { return err == nil && j.likeness(n, ref) != unlike }
}

func (c *Case) nodeBefore(x Extra) *node {
	return c.nodes[slices.IndexFunc(c.nodes, func(n *node) bool { return n.id == x.At })]
}

// IsRepeatable reports whether a recomputation must give an extra the records of Extra.Tapped.
func (c *Case) IsRepeatable(x Extra, o Observed) bool {
	wasOvertaken := c.isUnawaited(o) || c.hasArrivals && o.WasPausedAtEnd
	mayBeLate := x.hasWindows() && (o.WasUnsteady || wasOvertaken)
	return !mayBeLate && !c.newJudge(o).mayDiffer()(c.nodeBefore(x))
}

// Repeatable returns the names of the nodes whose backfill must change no result, also downstream.
// A node's main store has its name.
func (c *Case) Repeatable() (names []string) {
	mayDiffer := c.newJudge(c.beforeRun()).mayDiffer()
	for _, n := range c.nodes {
		mayChange := func(m *node) bool { return slices.Contains(m.upstream(), n) && mayDiffer(m) }
		if !slices.ContainsFunc(c.nodes, mayChange) {
			names = append(names, n.id)
		}
	}
	return names
}

func (s site) declareBackfilled(x Extra, results any) {
	options := s.whetherNew[topology.StateOption]()
	s.node = &node{windows: windows{size: extraWindow, grace: s.lag}}
	out, windowsOut, spec := topic(x.Output()), s.windowTopic(x.Output()), s.windows.spec()
	sameKey := func(k string, _ int64) string { return k }
	events, _ := results.(stream)
	switch x.Kind {
	case LastEvents:
		rows := events.ToTable(x.Name, few, options...)
		rows.Store() // a table that nothing reads has no store
		rows.To(out)
	case RankEvents:
		topology.Top(events.GroupBy(sameKey), x.Name, few, extraSlots, unchanged, options...).
			Lists().MapValues(foldList).To(out)
	case RankRows:
		rows := results.(table).GroupBy(func(_ string, v int64) (string, int64) { return extraGroup, v })
		topology.TableTop(rows, x.Name, few, extraSlots, unchanged, options...).Lists().MapValues(foldList).To(out)
	case CountWindows:
		events.GroupBy(sameKey).Windowed(spec).Count(x.Name, options...).To(windowsOut)
	case FinalCounts:
		events.GroupByKey().Windowed(spec).Count(x.Name, options...).Final().To(windowsOut)
	case RankWindows:
		counts := events.GroupByKey().Windowed(spec).Count(x.Name, options...).
			Regroup(func(_ window.Key[string], v int64) (string, int64) { return extraGroup, v })
		topology.WindowTableTop(counts, x.Name+"-top", extraSlots, unchanged, options...).
			Final().MapValues(foldList).To(windowsOut)
	}
}

// rowsOf returns the rows that an extra makes of all its input.
func (x Extra) rowsOf(input []rec) []rec {
	switch x.Kind {
	case LastEvents:
		return lastRows(input)
	case RankEvents:
		return foldEach(byName(input), largest)
	case RankRows:
		return rankTogether(lastRows(input))
	}
	counts := foldEach(windows{size: extraWindow}.assign(input), count)
	if x.Kind == RankWindows {
		return rankTogether(counts)
	}
	return counts
}

func foldEach(groups [][]rec, f fold) (rows []rec) {
	for _, group := range groups {
		rows = append(rows, f.of(group))
	}
	return rows
}

func rankTogether(rows []rec) []rec {
	for i := range rows {
		rows[i].key = extraGroup
	}
	return foldEach(byName(rows), largest)
}

func largest(records []rec) int64 {
	var values []int64
	for _, r := range records {
		values = append(values, r.value)
	}
	slices.Sort(values)
	slices.Reverse(values)
	return foldList(values[:min(len(values), extraSlots)])
}

// CheckBackfilled demands that the last result for each key and window is that of an extra which
// has got the whole of Extra.Tapped. A final result may be corrected, but not repeated. o must have
// only the drops since the backfill began: their rows are left out. Earlier drops are made good.
func (c *Case) CheckBackfilled(x Extra, results []Record, o Observed) error {
	j, n := c.newJudge(o), c.nodeBefore(x)
	isLossy := j.lossyRows(x)
	var input []rec
	for _, r := range j.topics[x.Tapped()] {
		if !isLossy[x.rowOf(string(r.Key), r.Time)] {
			input = append(input, decode(r))
		}
	}
	isLeftOut := func(r Record) bool { return x.hasWindows() && isLossy[windowOf(r)] }
	results = slices.DeleteFunc(slices.Clone(results), isLeftOut)
	return x.checkRows(results, input, max(j.clockOfExtra(x), 0)-n.lag-n.delay)
}

// clockOfExtra returns a time that the windows of an extra must reach in all partitions.
func (j *judge) clockOfExtra(x Extra) int64 {
	n, observed := *j.nodeBefore(x), slices.Repeat([]int64{always}, j.partitions)
	// With NewUnordered or a topic upstream, windows wait for their own next record. The clocks of the
	// node's children may go on, but say nothing about them. See
	// TestFinalsOfAnExtraWaitForTheRecordsOfTheirOwnTask.
	isOrdered := j.IsStrict && !j.WasUnordered
	if x.Kind == FinalCounts && !n.isRemote && !isOrdered {
		n.isBehind = n.isBehind || n.has(holds)
		for p := range j.partitions {
			n.isFree[p] = n.isFree[p] && (n.isMoved[p] || !n.has(holds))
			n.isMoved[p] = false
		}
		for _, r := range j.topics[x.Tapped()] {
			p := j.taskOf(&n, string(r.Key))
			observed[p] = max(observed[p], r.Time)
		}
	}
	clock := int64(never)
	for p := range j.partitions {
		clock = min(clock, j.clock(&n, p, observed[p]))
	}
	return clock
}

// windowOf returns the key and the window of an extra's result.
func windowOf(r Record) name {
	cut := len(r.Key) - 8
	start := int64(binary.BigEndian.Uint64(r.Key[cut:]))
	return name{string(r.Key[:cut]), start, start + extraWindow}
}

// checkRows demands the final results of the windows that end by closed.
func (x Extra) checkRows(results []Record, input []rec, closed int64) error {
	got := make(map[name]rec)
	for _, result := range results {
		r := decode(result)
		if x.hasWindows() {
			r.name = windowOf(result)
		}
		if x.SendsFinals() && got[r.name] == r {
			return fmt.Errorf("%v: it has sent %v twice", x, r)
		}
		got[r.name] = r
	}
	for _, want := range x.rowsOf(input) {
		r, isSent := got[want.name]
		delete(got, want.name)
		switch {
		case !isSent && x.SendsFinals() && want.end > closed:
		case !isSent:
			return fmt.Errorf("%v: it has not sent %v", x, want)
		case r.isDelete || r.value != want.value:
			return fmt.Errorf("%v: it has sent %v, want %v", x, r, want)
		}
	}
	for _, r := range got {
		if !r.isDelete {
			return fmt.Errorf("%v: it has sent %v, want no row", x, r)
		}
	}
	return nil
}
