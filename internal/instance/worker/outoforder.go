package worker

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/notice"
)

// lastEvent knows when a count has last risen.
type lastEvent struct {
	count int64
	at    time.Time // zero if it has not risen since the last expiry
}

// expire takes the present count. It reports true once, notice.Life after the last rise.
func (e *lastEvent) expire(count int64) bool {
	if count > e.count {
		e.count, e.at = count, time.Now()
	}
	if e.at.IsZero() || time.Since(e.at) < notice.Life {
		return false
	}
	e.at = time.Time{}
	return true
}

// outOfOrderNotices returns the notices for the inputs whose order has changed results.
func (t *Task) outOfOrderNotices() (all []notice.Notice) {
	if t.lastDisorder == nil {
		t.lastDisorder = make([]lastEvent, len(t.sub.Inputs))
	}
	for _, i := range t.inputs {
		hasExpired := t.lastDisorder[i].expire(t.Inputs().Overdue(i).Records)
		if hasExpired {
			t.Inputs().ForgetDisorder(i)
		}
		all = append(all, t.describeOverdue(i))
	}
	return slices.DeleteFunc(all, func(n notice.Notice) bool { return n.Problem == "" })
}

// hasNewDisorder reports whether a record has missed a deadline since the last report.
func (t *Task) hasNewDisorder() bool {
	return t.lastDisorder != nil && slices.ContainsFunc(t.inputs, func(i int) bool {
		return t.Inputs().Overdue(i).Records > t.lastDisorder[i].count
	})
}

// describeOverdue has a problem if a record of an input has missed a deadline.
func (t *Task) describeOverdue(i int) notice.Notice {
	n := notice.Notice{Kind: notice.OutOfOrder, Task: t.id(), Subject: "order of input " + t.partitionName(i)}
	x, env := t.Inputs().Overdue(i), t.worker.env
	if x.Deadline == nil {
		return n
	}
	d, origins := x.Deadline, t.sub.Inputs[i].Origins()
	unsorted := inLogOrder(env.Cluster.Graph, origins)
	isOfPartition := x.Lag > 0 && unsorted != nil
	cause := fmt.Sprintf("have taken up to %v to reach Kafka, and not the declared %v", roundUp(x.NeededIdle),
		max(env.MaxIdle, 0))
	switch {
	case isOfPartition:
		cause = fmt.Sprintf("are out of order within their partition by up to %v", roundUp(x.Lag))
	case x.Ahead > 0:
		cause = fmt.Sprintf("came after a record that was dated about %v ahead of the clock", roundUp(x.Ahead))
	}
	n.Node = d.Node.Name
	n.Problem = fmt.Sprintf("records of %s %s, so %s", strings.Join(origins, " or "), cause, effectOf(d))
	switch needed := roundUp(max(x.NeededIdle, x.Lag)); {
	case x.WasInSeconds:
		n.Problem, n.Remedy = n.Problem+"; "+report.SecondsProblem, report.SecondsRemedy
		return n
	case x.Ahead > 0 && !isOfPartition:
		n.Remedy = "correct the clock of that record's producer, which may write another input of the operator; " +
			"or lower Config.MaxAhead, which drops such records"
	case d.Kind == graph.AfterGrace && d.Sorter == nil:
		n.Remedy = fmt.Sprintf("give the operator a Grace of at least %v; an OnDrop for late records ends this check", needed)
	case d.Sorter != nil:
		n.Remedy = fmt.Sprintf("raise the wait of %s to at least %v", report.OperatorName(d.Sorter), needed)
	case isOfPartition:
		n.Remedy = howToSort(unsorted, d, roundUp(x.Lag), env.Cluster.Graph.Strict.MaxDelay)
	default:
		setting := "the argument of NewStrict"
		if env.MaxIdle != env.Cluster.Graph.Strict.MaxDelay {
			setting = "Config.MaxIdle and " + setting
		}
		n.Remedy = fmt.Sprintf("raise %s to at least %v, which would have been enough; if no producer is that slow, "+
			"look for one whose clock is ahead, or for old records that were imported or sent again", setting, needed)
	}
	if d.Kind == graph.InTurn && d.Node.MayCommute {
		n.Remedy = "if its function gives the same result in any order, as a sum does, give the grouping the option " +
			"topology.AnyOrder(); otherwise " + n.Remedy
	}
	return n
}

// inLogOrder returns the first of some users' topics that is taken in Kafka's order, or nil.
func inLogOrder(g *graph.Graph, names []string) *graph.Input {
	for _, in := range g.Inputs() {
		if in.LogOrder != 0 && slices.Contains(names, in.Origins()[0]) {
			return in
		}
	}
	return nil
}

// effectOf says what becomes of records that miss a deadline.
func effectOf(d *graph.Deadline) string {
	operator := report.OperatorName(d.Node)
	switch {
	case d.Kind == graph.RecordAtJoin:
		return "they may have found newer rows at " + operator
	case d.Kind == graph.RowAtJoin:
		return operator + " may have joined later records without them"
	case d.Node == d.Sorter:
		return operator + " has sent them out of order"
	case d.Kind == graph.AfterGrace:
		return "they may have missed their match or session at " + operator
	case d.Node.Minds == graph.MindsExpiry:
		return "the TTL of their key at " + operator + " has ended before they came"
	}
	return operator + " has got them after later records or timers of their key"
}

// howToSort returns the remedy for a topic in log order whose records lag, and so miss a deadline.
func howToSort(in *graph.Input, d *graph.Deadline, lag, delay time.Duration) string {
	step, longerDelay := "", fmt.Sprintf("raise the argument of NewStrict to at least %v", lag)
	switch {
	case in.LogOrder == graph.NoDelayDeclared:
		return longerDelay
	case in.LogOrder == graph.DeclaredInLogOrder:
		step = "remove InLogOrder from " + in.Origins()[0]
	case in.LogOrder == graph.Untimed:
		step = "give " + in.Origins()[0] + " TimedBy, or TimedByTimestamp if its Kafka timestamps are the event times"
	// Build never sorts the other topics.
	case d.Kind == graph.RecordAtJoin:
		return fmt.Sprintf("use JoinAsOf, with a history of at least %v: %s", lag, d.AsOf)
	case d.Kind == graph.RowAtJoin:
		return fmt.Sprintf("use JoinAsOf with a WaitFor of at least %v", lag)
	default:
		return fmt.Sprintf("put InOrder before the operator, with a wait of at least %v", lag)
	}
	step += ", so that kolk sorts it"
	if lag > delay {
		step += ", and " + longerDelay
	}
	return step
}

// roundUp returns the next whole second after some ms.
func roundUp(ms int64) time.Duration {
	return (time.Duration(ms) * time.Millisecond).Truncate(time.Second) + time.Second
}
