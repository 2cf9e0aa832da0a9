//go:build scenarios

package catalog

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

const (
	twoSources   = "Builder.Stream Builder.Stream "
	mergedByKey  = twoSources + "Stream.Merge Stream.GroupByKey "
	finalWindows = "Grouped.Windowed Windowed.Reduce WindowTable.Final"
)

// stoppedCases have the sources 0 and 1. With hasSameEnd, the order of the records does not change
// what the last operator sends.
var stoppedCases = []struct {
	operators  string
	hasSameEnd bool
}{
	{mergedByKey + finalWindows, true},
	{mergedByKey + "Grouped.Sessions Sessions.Reduce WindowTable.Final", true},
	{mergedByKey + "Grouped.Reduce/TTL", false},
	{twoSources + "Stream.OuterJoin", true},
	{twoSources + "Stream.Merge Stream.Deduplicate", false},
	{twoSources + "Stream.Merge Stream.ProcessValues/timers Stream.GroupByKey " + finalWindows, true},
	{twoSources + "Stream.Merge Stream.LookUpAsync Stream.GroupByKey " + finalWindows, true},
	{twoSources + "Stream.Repartition Stream.Merge Stream.GroupByKey " + finalWindows, true},
	{twoSources + "Stream.Merge Stream.Repartition Stream.GroupByKey " + finalWindows, true},
	{twoSources + "Stream.Merge Stream.To Stream.GroupByKey " + finalWindows, true},
	{twoSources + "Stream.Merge Stream.Repartition Stream.Repartition Stream.GroupByKey " + finalWindows, true},
}

// Each record is in another window than the one before it.
const stoppedRecords = "0/a@1 0/c@25 0/e@55 1/b@13 1/d@41 1/f@90"

// eachCut visits all offsets at which the two sources can stop.
func eachCut(c *Case, visit func(at map[string]int64, isConsistent bool)) {
	first, second := c.nodes[0].input(), c.nodes[1].input()
	records := c.Bursts[0].Records
	each := int64(len(records) / 2)
	for a := range each + 1 {
		for b := range each + 1 {
			newest, next := int64(-1), c.end
			for _, r := range slices.Concat(records[:a], records[each:each+b]) {
				newest = max(newest, r.Time)
			}
			for _, r := range slices.Concat(records[a:each], records[each+b:]) {
				next = min(next, r.Time)
			}
			visit(map[string]int64{first: a, second: b}, newest < next)
		}
	}
}

func TestStopAtAnyOffsetsLosesNothing(t *testing.T) {
	for _, x := range stoppedCases {
		for _, isOrdered := range []bool{false, true} {
			t.Run(fmt.Sprint(x.operators, "/ordered=", isOrdered), func(t *testing.T) {
				c := example(x.operators, stoppedRecords, func(choices []choice) {
					for i := 0; strings.Contains(x.operators, "Sessions") && i < len(choices); i++ {
						choices[i].shape = session
					}
				})
				c.IsOrdered = isOrdered
				_, g := build(t, c)
				want := newStopWorld(t, c, g)
				want.finish()
				eachCut(c, func(at map[string]int64, isConsistent bool) {
					for _, restarts := range []bool{false, true} {
						got := stopAndResume(t, c, g, at, restarts)
						got.expectLike(want, x.hasSameEnd, isOrdered && isConsistent)
					}
				})
			})
		}
	}
}

// stopAndResume restarts the stopped tasks, or else compares them with a replay and rolls them back.
func stopAndResume(t *testing.T, c *Case, g *graph.Graph, at map[string]int64, restarts bool) *stopWorld {
	w := newStopWorld(t, c, g)
	w.story = fmt.Sprintf("stopped at %v, restarts=%v", at, restarts)
	w.stopAt(at)
	w.run()
	for topic, offset := range at {
		if got := w.committed(topic); got != offset {
			w.fail("%s is at offset %d", topic, got)
		}
	}
	if restarts {
		w.open()
	} else {
		w.expectSameReplay()
		for _, t := range w.tasks {
			w.ok(t.Rollback())
		}
	}
	w.stopAt(nil)
	w.finish()
	return w
}

// expectLike compares a run with one that has not stopped.
func (w *stopWorld) expectLike(want *stopWorld, hasSameEnd, hasSameResults bool) {
	if !slices.Equal(w.lost, want.lost) {
		w.fail("lost %v, and without the stop %v", w.lost, want.lost)
	}
	// With Ordered, a record also moves clocks that it does not reach. A nudge makes up for that only as
	// far as results are due.
	if got, want := w.clocks(), want.clocks(); !w.c.IsOrdered && !maps.Equal(got, want) {
		w.fail("the clocks end at %v, and without the stop at %v", got, want)
	}
	if w.hasOvertaken() {
		w.fail("the clocks still follow their watermarks after the backlog")
	}
	for i, n := range w.c.nodes {
		got, want := w.results(n.output()), want.results(n.output())
		if !hasSameResults {
			slices.Sort(got)
			slices.Sort(want)
		}
		isCompared := hasSameResults || hasSameEnd && i == len(w.c.nodes)-1
		if isCompared && !slices.Equal(got, want) {
			w.fail("%v has sent %v, and without the stop %v", n, got, want)
		}
	}
}

func (w *stopWorld) expectSameReplay() {
	rows, clocks := w.replay()
	if want := w.rows(); !maps.Equal(rows, want) {
		w.fail("a replay has the rows %q, and the tasks %q", rows, want)
	}
	if want := w.clocks(); !maps.Equal(clocks, want) {
		w.fail("a replay has the clocks %v, and the tasks %v", clocks, want)
	}
}

// The record of 3 is late in any case. The one of 55 is next, so the window of 41 is due.
func TestStoppedInputLetsClocksGoToItsNextRecord(t *testing.T) {
	for _, isOrdered := range []bool{false, true} {
		c := example(mergedByKey+finalWindows, "0/a@1 0/c@25 0/g@3 0/e@55 1/b@13 1/d@41 1/f@62 1/h@90")
		c.IsOrdered = isOrdered
		_, g := build(t, c)
		w := newStopWorld(t, c, g)
		finals := c.nodes[len(c.nodes)-1].output()
		w.stopAt(map[string]int64{c.nodes[0].input(): 3, c.nodes[1].input(): 4})
		w.run()
		if got := w.results(finals); len(got) != 4 || len(w.lost) != 1 {
			t.Errorf("ordered=%v: the stop has sent %v and lost %v, want 4 windows and 1 record", isOrdered, got, w.lost)
		}
		w.stopAt(nil)
		w.run()
		if got := w.results(finals); len(got) != 6 || len(w.lost) != 1 {
			t.Errorf("ordered=%v: the end has sent %v and lost %v, want 6 windows and 1 record", isOrdered, got, w.lost)
		}
	}
}

// Release 0.5.0 ignores the mark. It must find the open windows, and close them with the next record.
func TestStoppedTaskGoesOnWithoutItsMark(t *testing.T) {
	c := example(mergedByKey+finalWindows, stoppedRecords)
	_, g := build(t, c)
	want, got := newStopWorld(t, c, g), newStopWorld(t, c, g)
	got.stopAt(map[string]int64{c.nodes[0].input(): 1, c.nodes[1].input(): 3})
	got.run()
	if !got.hasOvertaken() {
		t.Fatal("the commit has no mark")
	}
	got.dropMarks()
	got.open()
	for _, w := range []*stopWorld{want, got} {
		w.stopAt(nil)
		w.run()
		w.ok(w.Emit(c.nodes[0].input(), 0, []byte("z"), bytesOf(1), epoch+200_000, nil))
		w.run()
	}
	got.expectLike(want, true, false)
}

const repartitionedWindows = twoSources + "Stream.Merge Stream.Repartition Stream.GroupByKey " + finalWindows

// The second task gets no record before the pause ends, as behind calls or with a backlog.
func TestStopHoldsClocksDownstreamBeforeAnyRecordComes(t *testing.T) {
	for _, isOrdered := range []bool{false, true} {
		c := example(repartitionedWindows, stoppedRecords)
		c.IsOrdered = isOrdered
		_, g := build(t, c)
		want, got := newStopWorld(t, c, g), newStopWorld(t, c, g)
		want.finish()
		got.story, got.fetchesOnlySources = fmt.Sprint("ordered=", isOrdered), true
		got.stopAt(map[string]int64{c.nodes[0].input(): 1, c.nodes[1].input(): 3})
		got.run()
		got.fetchesOnlySources = false
		got.open()
		got.stopAt(nil)
		got.finish()
		got.expectLike(want, true, false)
	}
}

// The second task learns of the offsets after the first has done all that it may.
func TestNoRecordOvertakesWhileAStopIsUnheard(t *testing.T) {
	c := example(repartitionedWindows, stoppedRecords)
	_, g := build(t, c)
	want, got := newStopWorld(t, c, g), newStopWorld(t, c, g)
	want.finish()
	got.at = map[string]int64{c.nodes[0].input(): 1, c.nodes[1].input(): 3}
	for _, task := range got.tasks {
		if !task.Sub.Inputs[0].HasUpstream() {
			stop := got.stopOf(task)
			stop.IsUnheard = true
			_, err := task.StopAt(stop)
			got.ok(err)
		}
	}
	got.run()
	if at := got.committed(c.nodes[1].input()); at != 1 {
		t.Errorf("the second source is at offset %d, want 1: only its record of 13 is before the cut", at)
	}
	got.stopAt(got.at)
	got.run()
	got.stopAt(nil)
	got.finish()
	got.expectLike(want, true, false)
}
