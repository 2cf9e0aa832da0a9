package worker

import (
	"cmp"
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/notice"
)

const (
	// longWait is how long a wait lasts before it gets a notice. Most leader elections are shorter.
	longWait = 15 * time.Second
	// longTransaction is the same for a transaction upstream: the default timeout in Java.
	longTransaction = time.Minute
)

// wait is what a task waited for at its last report.
type wait struct {
	reason    string
	since     time.Time
	processed int64 // engine.Task.Processed
	isNew     bool  // the reason is shown if the next report has it too
}

// reportWaits adds to a report why the task takes no records, and what is wrong with its inputs.
func (t *Task) reportWaits(r *report.Task, now time.Time) {
	wait := t.WaitsFor(t.Worker().clock.uptime())
	r.WaitsFor, r.Awaited = wait.Reason, t.awaited(wait)
	reason, remedy := t.explain(wait)
	t.wait.isNew = reason != t.wait.reason
	patience := longWait
	if wait.Reason == engine.Frontier { // records upstream may be waiting for a quiet input
		patience += t.declaredDelay()
	}
	if x := &t.wait; reason != x.reason || t.Current().Processed() != x.processed {
		x.reason, x.since, x.processed = reason, now, t.Current().Processed()
	} else {
		r.Waiting = reason
		if remedy != "" && now.Sub(x.since) >= patience {
			r.Notices = append(r.Notices, notice.Notice{Kind: notice.Waiting, Task: t.id(),
				Subject: "inputs of task " + t.id(), Problem: reason, Remedy: remedy})
		}
	}
	if wait.IsProlonged { // the slow records are processed meanwhile
		r.Waiting = reason
	}
	t.Calls().Troubles(func(n *graph.Node, problem, remedy string) {
		r.Notices = append(r.Notices, notice.Notice{Kind: notice.Calls, Task: t.id(), Node: n.Name,
			Subject: fmt.Sprintf("calls of %s, task %s", n.Label(), t.id()), Problem: problem, Remedy: remedy})
	})
	for n, i := range t.inputs {
		if t.Clocks().View().IsMisled(i) {
			r.Notices = append(r.Notices, futureNotice(t.partitionName(i), t.Inputs().PartitionTime(i)))
		}
		if input.LooksLikeSeconds(t.Inputs().PartitionTime(i)) && !t.sub.Inputs[i].IsInternal() {
			r.Notices = append(r.Notices, timeUnitNotice(t.partitionName(i), t.Inputs().PartitionTime(i)))
		}
		b, ok := t.worker.env.Cluster.Blocked(t.topic(i), t.taskID.Partition)
		if !ok || b.Err == nil && t.Inputs().Position(i) > b.Stable { // the transaction has ended since
			continue
		}
		notice, isDue := blockedNotice(t.partitionName(i), b)
		if isDue {
			r.Notices = append(r.Notices, notice)
		}
		if t.Inputs().Buffered(i) == 0 {
			r.Waiting = cmp.Or(r.Waiting, notice.Subject+": "+notice.Problem)
		}
		// A fetch knows nothing of the records behind an open transaction.
		if hidden := b.End - t.Inputs().Next(i) - r.Inputs[n].Lag; hidden > 0 {
			r.Inputs[n].Lag += hidden
			r.Lag += hidden
		}
	}
}

// declaredDelay returns for how long each record of a topology of NewStrict may wait without
// anything being wrong. It is zero with NewUnordered, which declares no delay.
func (t *Task) declaredDelay() time.Duration {
	if t.worker.env.Cluster.Graph.Strict == nil {
		return 0
	}
	return max(t.worker.env.MaxIdle, 0)
}

// WaitsFor is engine.Task.Wait, with the reasons that only the worker knows.
func (t *Task) WaitsFor(now int64) engine.Wait {
	if t.Worker().state == waitingForGroup {
		return engine.Wait{Reason: engine.CommitRefused, Until: engine.Never}
	}
	w := t.Wait(now)
	if w.Reason != engine.Paused && !t.retryAt.IsZero() {
		left := time.Until(t.retryAt) + time.Millisecond - 1 // rounded up
		return engine.Wait{Reason: engine.Outage, Until: now + left.Milliseconds()}
	}
	return w
}

// explain returns a wait in words. There is no remedy if the wait is as configured, or has a notice
// of its own.
func (t *Task) explain(w engine.Wait) (reason, remedy string) {
	switch w.Reason {
	case engine.CommitRefused:
		return "the group has refused a commit, and must assign the tasks again", ""
	case engine.Paused:
		return "the application is paused", ""
	case engine.Outage:
		return "a serde or a function has reported an outage", ""
	case engine.DueFirst:
		return "the task first sends the results that are due", ""
	case engine.Calls:
		return "the task waits for the calls of a LookUpAsync", ""
	case engine.Rows:
		return "a stream waits until the rows of a Repartitioned table have passed their repartition topic",
			"check whether the tasks that read the table's topic run, or have much lag"
	case engine.Alignment:
		slowest := "another partition"
		if by := t.Inputs().Turn().Slowest; by.Topic != "" {
			slowest = fmt.Sprintf("%s/%d", by.Topic, by.Partition)
		}
		return "the task waits because it is far ahead of " + slowest + " in event time",
			"check whether the task that reads that partition runs, is restoring or has much lag; " +
				"this task goes on when the partition has stood still for a minute"
	case engine.Frontier:
		slowest := "a partition upstream"
		if by := t.Inputs().Slowest(); by.Topic != "" {
			slowest = fmt.Sprintf("%s/%d", by.Topic, by.Partition)
		}
		return "the task waits for earlier records of " + slowest + ", to keep event-time order",
			"check whether its task runs, is restoring or has much lag; if it keeps up, " +
				"its producer is behind, or the clock of another one is ahead, which Config.MaxAhead limits"
	case engine.Unfetched:
		return "the task waits for records of " + t.partitionName(w.Input) + " that the broker has not delivered",
			"check whether the leader of the partition answers, and whether a quota slows the application down"
	case engine.Unconfirmed:
		return "the task waits for the leader of " + t.partitionName(w.Input) + " to say where that ends",
			"check whether the partition has a leader, and whether this broker answers; " +
				"with a Config.MaxIdle of -1 the task would go on, and could lose results"
	case engine.MaxIdle:
		if w.IsProlonged {
			return "the task waits longer than the delay for " + t.partitionName(w.Input) +
				", whose producer is behind and still sending", ""
		}
		return "the task waits for a record of " + t.partitionName(w.Input) + ", for Config.MaxIdle at most", ""
	}
	return "", ""
}

// blockedNotice describes a blocked partition, and reports whether it has been so for too long.
func blockedNotice(partition string, b cluster.Blocked) (n notice.Notice, isDue bool) {
	n = notice.Notice{Kind: notice.OpenTransaction, Subject: "input " + partition}
	if b.Err != nil {
		n.Kind, n.Problem = notice.SilentLeader, fmt.Sprintf("its leader does not say where it ends: %v", b.Err)
		n.Remedy = "check whether the partition has a leader, and whether this broker answers; kolk keeps trying"
		return n, b.For >= longWait
	}
	producer := "a producer"
	if b.Producer >= 0 {
		producer = fmt.Sprint("producer ", b.Producer)
	}
	n.Problem = fmt.Sprintf("a transaction of %s has been open for at least %v, so offsets %d to %d cannot be read",
		producer, b.For.Round(time.Second), b.Stable, b.End-1)
	n.Remedy = "let the producer end its transaction; kafka-transactions.sh list shows its transactional id; " +
		"an abort loses the transaction's records, so read KolkInputStuck in docs/alerts.md first"
	return n, b.For >= longTransaction
}

// futureNotice describes a partition whose time is of the future: see engine.Task.IsMisled.
func futureNotice(partition string, at int64) notice.Notice {
	return notice.Notice{Kind: notice.FutureTime, Subject: "event time of " + partition,
		Problem: fmt.Sprintf("a record of %s has moved it into the future, so records of the present may be late or expired",
			time.UnixMilli(at).UTC().Format(time.RFC3339)),
		Remedy: "set Config.MaxAhead and restart all instances: watermarks then ignore this time; if such a notice stays, " +
			"state has taken the time in, and only a reset helps, which deletes all state and sends results again; " +
			"a record with a future time does not close all windows: to end an input, use run --until-end",
	}
}

// partitionName returns the topic and the partition of an input, as in "orders/3".
func (t *Task) partitionName(input int) string {
	return fmt.Sprintf("%s/%d", t.topic(input), t.taskID.Partition)
}
