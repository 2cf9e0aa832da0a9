package worker

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/instance/report"
)

// Behind a repartition topic, a clock is nearly always some seconds behind its records, because
// surveys are rare while nothing is due. So a clock is reported only while it takes longer than
// longWait to reach the time of a record.

// heldClock is what a task remembers of a clock that is behind its records.
type heldClock struct {
	goal   int64     // the time of its newest record at goalAt, in ms
	goalAt time.Time // when it last reached its goal
	isLong bool      // that took longWait, or the present goal does
	source source    // that holds it back
	since  time.Time // when source last changed
}

// source is the state of a partition, as engine.Task.Standing returns it.
type source struct {
	progress.TopicPartition
	time     int64
	isQuiet  bool
	isPaused bool // the application
}

// reportHeld adds the clocks that are held back to a report.
func (t *Task) reportHeld(r *report.Task, now time.Time) {
	if at := t.Clocks().View().NudgedTo(); at > t.nudgedTo && t.worker.env.CloseIdle > 0 {
		t.nudgedTo, t.closedIdle = at, now
	}
	r.ClosedIdle = t.closedIdle
	all, err := t.HeldClocks()
	if err != nil {
		return // the next record finds the task failed
	}
	slices.SortStableFunc(all, func(a, b clocks.HeldClock) int { return cmp.Compare(a.Now, b.Now) })
	before := t.held
	t.held = make(map[*graph.Node]heldClock, len(all))
	for _, c := range all {
		isWatermark := len(c.Node.Parents) == 0 // of a source, which is no clock
		if _, has := t.held[c.Node]; has || isWatermark && !t.Env().Plan.HasWatermark(t.sub) {
			continue
		}
		from := source{TopicPartition: c.By.TopicPartition, isPaused: t.Worker().isResting()}
		from.time, from.isQuiet = t.Clocks().View().Standing(from.TopicPartition)
		h := before[c.Node].next(c, from, now)
		t.held[c.Node] = h
		held := report.Held{Node: c.Node.Name}
		if c.Now >= 0 {
			held.Time, held.Behind = time.UnixMilli(c.Now), time.UnixMilli(c.Received).Sub(time.UnixMilli(c.Now))
		}
		var slow *report.Slow
		if held.By, slow = t.explainHeld(c, h, now); h.isLong && !isWatermark {
			r.Held = append(r.Held, held)
		}
		// Only one partition gets a notice, so one that needs it comes first.
		if slow != nil && (r.Slowest == nil || r.Slowest.Cause == report.AtEnd && slow.Cause != report.AtEnd) {
			slow.Behind, r.Slowest = held.Behind, slow
		}
	}
}

// next returns the state of a clock after another look at it.
func (h heldClock) next(c clocks.HeldClock, from source, now time.Time) heldClock {
	isLong := !h.goalAt.IsZero() && now.Sub(h.goalAt) >= longWait
	if h.goalAt.IsZero() || c.Now >= h.goal {
		h.goal, h.goalAt, h.isLong = c.Received, now, isLong
	}
	if h.isLong = h.isLong || isLong; h.since.IsZero() || h.source != from {
		h.source, h.since = from, now
	}
	return h
}

// explainHeld says what holds a clock back. slow is nil unless that is a partition.
func (t *Task) explainHeld(c clocks.HeldClock, h heldClock, now time.Time) (by string, slow *report.Slow) {
	plan, from := t.Env().Plan, h.source
	partition := fmt.Sprintf("%s/%d", from.Topic, from.Partition)
	// A record waits once, and a partition with only old records is then awaited twice as long: see
	// progress.Patience.IsStalled.
	slow = &report.Slow{Topic: from.Topic, Partition: from.Partition, Since: h.since, Expected: 3 * t.declaredDelay()}
	switch {
	case from.isPaused:
		return "the pause of the application", nil
	case c.By == progress.Cause{}:
		return "the operators before it", nil
	case from.Topic == "":
		return "what waits in " + operatorNames(plan.Holders(c.By)), nil
	case !from.isQuiet && now.Sub(h.since) >= longWait: // then no hold of its task can end either
		return partition + ", whose event time does not move", slow
	case from.isQuiet && plan.RegroupsFor(c.By, t.sub):
		slow.Cause = report.OpenWindow
		return partition + ", which is quiet and has an open window before a Regroup", slow
	case c.By.Holder != nil:
		return "what waits in " + operatorNames(plan.Holders(c.By)) + ", in the task that reads " + partition, nil
	}
	// The partition is the cause only if most of the gap is its own.
	if all := plan.Delayers(c.Node); len(all) > 0 && from.time-c.Now > c.Received-from.time {
		return "the grace, wait or window of " + operatorNames(all), nil
	}
	if from.isQuiet {
		slow.Cause = report.AtEnd
		return partition + ", which is read to its end, for Config.MaxIdle at most", slow
	}
	return partition + ", which is behind in event time", slow
}

func operatorNames(nodes []*graph.Node) string {
	var names []string
	for _, n := range nodes {
		names = append(names, report.OperatorName(n))
	}
	return strings.Join(names, " or ")
}
