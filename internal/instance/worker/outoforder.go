package worker

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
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

// outOfOrderNotices returns the notices for the inputs whose records came too late for Ordered.
func (t *Task) outOfOrderNotices() (all []notice.Notice) {
	// A program of topology.NewUnordered has declared no delay, so any disorder may be right or wrong.
	describe, count := t.describeDisorder, t.Inputs().FarOutOfOrder
	if t.worker.env.Cluster.Graph.Strict != nil {
		describe, count = t.describeOverdue, func(i int) int64 { return t.Inputs().Overdue(i).Records }
	}
	if t.lastDisorder == nil {
		t.lastDisorder = make([]lastEvent, len(t.sub.Inputs))
	}
	for _, i := range t.inputs {
		hasExpired := t.lastDisorder[i].expire(count(i))
		if hasExpired {
			t.Inputs().ForgetDisorder(i)
		}
		all = append(all, describe(i), t.describeGuess(i))
	}
	return slices.DeleteFunc(all, func(n notice.Notice) bool { return n.Problem == "" })
}

// inputNotice returns a notice about one aspect of an input, without a problem.
func (t *Task) inputNotice(aspect string, i int) notice.Notice {
	return notice.Notice{Kind: notice.OutOfOrder, Task: t.id(), Subject: aspect + " of input " + t.partitionName(i)}
}

// describeDisorder has a problem if the task has passed a record of an input that state depends on.
func (t *Task) describeDisorder(i int) notice.Notice {
	n := t.inputNotice("order", i)
	needed := t.Inputs().NeededMaxIdle(i)
	if needed == 0 {
		return n
	}
	n.Remedy = fmt.Sprintf("set Config.MaxIdle to at least %v, which would have covered these records", roundUp(needed))
	behind := time.Duration(t.Inputs().MostOutOfOrder(i)) * time.Millisecond
	switch {
	case behind >= input.NotableDisorder && len(t.sub.Stores) > 0:
		n.Problem = fmt.Sprintf("records have reached Kafka up to %v behind those already processed, "+
			"so their results may differ from a batch", behind.Truncate(time.Second))
		n.Remedy = "pause the application while you import old records; for a slow producer, " + n.Remedy
	case t.Env().Plan.FeedsOrder(t.sub.Inputs[i]):
		n.Problem = "records have reached Kafka after their turn, so their results may differ from a batch"
		n.IsSlight = true
	}
	return n
}

// describeOverdue has a problem if a record of an input has missed a deadline.
func (t *Task) describeOverdue(i int) notice.Notice {
	n := t.inputNotice("order", i)
	x, env := t.Inputs().Overdue(i), t.worker.env
	if x.Deadline == nil {
		return n
	}
	operator, origins := report.OperatorName(x.Deadline.Node), strings.Join(t.sub.Inputs[i].Origins(), " or ")
	var effect, toSort string
	switch lag := roundUp(x.Lag); x.Deadline.Kind {
	case graph.RecordAtJoin:
		effect = "so they may have found newer rows at " + operator
		toSort = fmt.Sprintf("use JoinAsOf, with a history of at least %v: %s", lag, x.Deadline.AsOf)
	case graph.RowAtJoin:
		effect = "so " + operator + " may have joined later records without them"
		toSort = fmt.Sprintf("use JoinAsOf with a WaitFor of at least %v", lag)
	case graph.AfterGrace:
		effect = "so they may have missed their match or session at " + operator
	}
	n.Node = x.Deadline.Node.Name
	n.Problem = fmt.Sprintf("records of %s have taken up to %v to reach Kafka, and not the declared %v, %s",
		origins, roundUp(x.NeededIdle), max(env.MaxIdle, 0), effect)
	switch {
	case x.NeededIdle == 0:
		n.Problem = fmt.Sprintf("records of %s are out of order within their partition by up to %v, and %d of them "+
			"have found a newer row at %s", origins, roundUp(x.Lag), x.Records, operator)
		n.Remedy = toSort
		return n
	case x.Deadline.Kind == graph.AfterGrace:
		n.Remedy = fmt.Sprintf("give the operator a Grace of at least %v; an OnDrop for late records ends this check",
			roundUp(x.NeededIdle))
		return n
	case x.Lag > max(env.MaxIdle.Milliseconds(), 0): // a longer delay would end the notice, and leave the results wrong
		n.Remedy = "they are out of order within their partition, so a longer delay would not help; unless a " +
			"producer has only sent old records again, " + toSort
		return n
	}
	setting := "the argument of NewStrict"
	if env.MaxIdle != env.Cluster.Graph.Strict.MaxDelay {
		setting = "Config.MaxIdle"
	}
	n.Remedy = fmt.Sprintf("raise %s to at least %v, which would have been enough; if no producer is that slow, "+
		"look for one whose clock is ahead, or for old records that were imported or sent again",
		setting, roundUp(x.NeededIdle))
	return n
}

// describeGuess has a problem if a tombstone has gone long before its Kafka timestamp. That is
// right for every import, so it fires no alert.
func (t *Task) describeGuess(i int) notice.Notice {
	n := t.inputNotice("tombstones", i)
	early := time.Duration(t.Inputs().MostGuessed(i)) * time.Millisecond
	if early <= input.NotableDisorder {
		return n
	}
	n.IsSlight = true
	n.Problem = fmt.Sprintf("a tombstone has no event time, so kolk has guessed it from the row before: up to %v before "+
		"its Kafka timestamp; if that is too early, records of that period have found no row", early.Truncate(time.Second))
	n.Remedy = "in place of a tombstone, write a row that has its own time and says that it is deleted"
	return n
}

// roundUp returns the next whole second after some ms.
func roundUp(ms int64) time.Duration {
	return (time.Duration(ms) * time.Millisecond).Truncate(time.Second) + time.Second
}
