package worker

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/fetcher"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/rebalance"
)

// handleOutcome deals with the outcome of a commit or an abort. It reports whether the tasks may go
// on.
func (w *Worker) handleOutcome(out exactlyonce.Outcome, isCommit bool) bool {
	w.clock.work() // the time until here was that of the brokers
	w.suspendFailed()
	if err := w.rollbackErr; err != nil {
		w.rollbackErr = nil
		w.fail(err)
		return false
	}
	if isCommit {
		if out.Kind != exactlyonce.Nothing {
			w.env.Observer.Commit(w.index, out.Total, out.Err)
		}
		w.limitNext(out)
	}
	if w.addsPartitions {
		w.coordinator.ended(out.End)
	}
	defer func() { w.sink.oversized = "" }()
	w.records, w.sink.flushed, w.addsPartitions = 0, 0, false
	w.sink.volume.endTransaction()
	w.sink.ages.endTransaction()
	if !w.checkMarkers(out.Kind) {
		return false
	}
	switch out.Kind {
	case exactlyonce.Committed:
		if out.Reopened {
			w.fetcher.RewindAll(true)
		}
	case exactlyonce.Aborted, exactlyonce.Rejected, exactlyonce.Refused:
		// The next records must follow on the last commit. Else the records between would be lost.
		w.fetcher.RewindAll(out.Reopened)
	}
	switch out.Kind {
	case exactlyonce.Nothing:
		return true
	case exactlyonce.Committed:
		w.slow = slowRecord{}
		w.env.Observer.Count(1, 0)
		w.reports.hasCommit = true
		w.resetFailures()
		w.checkpoints()
		return true
	case exactlyonce.Aborted:
		return w.handleAborted(out, isCommit)
	case exactlyonce.Rejected:
		return w.handleRejected(out)
	case exactlyonce.Refused:
		if w.state == processing {
			w.state, w.refusedAt = waitingForGroup, time.Now()
			w.isEvicted.Store(isEviction(out.Err))
		}
		w.env.Log.Warn("commit refused by the group; waiting for it to assign again", "worker", w.index, "error", out.Err)
		return false
	case exactlyonce.Fatal:
		err := out.Err
		if errors.Is(err, exactlyonce.ErrClosed) {
			break // an earlier outcome has closed the driver, and this error would hide its cause
		}
		if e, ok := errors.AsType[*exactlyonce.PartitionError](err); ok && cluster.IsGone(e.Err) {
			w.fail(cluster.DeletedError(e.Topic))
			return false
		}
		if errors.Is(err, exactlyonce.ErrSharedID) {
			err = fmt.Errorf("%w: %w", rebalance.ErrDuplicateInstance, err)
		}
		w.fail(fmt.Errorf("worker %d: %w", w.index, err))
		return false
	}
	w.state = failed // Abandoned: the instance told the worker to give up
	return false
}

// limitNext halves the next transaction after one that failed because the brokers were slow to take
// its records, or that timed out although no single record was slow. Otherwise a transaction that
// is too large for its timeout would be repeated for ever. Later transactions grow again. They grow
// even if the brokers are still slow: a cluster that is slow because it is busy needs fewer
// transactions, and not more of them with a record each.
func (w *Worker) limitNext(out exactlyonce.Outcome) {
	isSlow := max(out.Stage+out.Flush, w.sink.flushed) > w.env.TransactionTimeout/4
	switch {
	case out.Kind == exactlyonce.Aborted && (isSlow || out.TimedOut && w.slow == slowRecord{}):
		w.maxRecords = max(1, w.records/2)
	case out.Kind != exactlyonce.Committed || w.maxRecords == 0:
	case isSlow:
		w.maxRecords += 1 + w.maxRecords/16
	case w.maxRecords < fetcher.PollRecords:
		w.maxRecords *= 2
	default:
		w.maxRecords = 0
	}
	if most := w.env.CommitAfter; most > 0 && (w.maxRecords == 0 || w.maxRecords > most) {
		w.maxRecords = most
	}
}

// handleAborted goes on after an abort. The records of the transaction are processed again.
func (w *Worker) handleAborted(out exactlyonce.Outcome, isCommit bool) bool {
	if out.TimedOut && w.countTimeout() {
		return false
	}
	if err := growthOf(out); err != nil {
		w.fail(err)
		return false
	}
	cannotEncode := errors.Is(out.Err, exactlyonce.ErrStage) && !errors.Is(out.Err, cluster.ErrUnconfirmed)
	mustGiveUp := cannotEncode && w.countEncodeFailure()
	if mustGiveUp {
		w.fail(out.Err)
		return false
	}
	if isCommit {
		w.env.Patterns.Wake() // a match may have grown, or been deleted
		if w.backOff(); !(out.TimedOut && w.reportSlowTimer()) && w.failures >= 5 {
			w.env.Observer.Notice(notice.Notice{Kind: notice.Commits, Subject: w.subject(),
				Problem: fmt.Sprintf("%d commits in a row failed, the last with: %v", w.failures, out.Err),
				Remedy: w.sink.quota.hint() + w.sink.oversizedHint() +
					"look at the brokers; nothing is lost, records are processed again"})
		}
	}
	return true
}

// backOff waits after a failed commit: longer for each one in a row, at most a second.
func (w *Worker) backOff() {
	w.failures++
	w.gate.open()
	defer w.gate.close()
	retry.Sleep(w.ctx, min(time.Second, 10*time.Millisecond<<min(w.failures, 10)))
}

// countEncodeFailure counts commits in a row that failed because a store could not encode a value.
// It reports whether there were too many. After its first failure a store encodes each value when
// the value is written, and the record fails that the value comes from. So each store can fail one
// commit.
func (w *Worker) countEncodeFailure() bool {
	w.encodeFailures++
	stores := 0
	for _, t := range w.tasks {
		stores += len(t.sub.Stores)
	}
	return w.encodeFailures > stores
}

// noteSlow remembers the record that was being processed when a commit became due, if the record
// has taken long since.
func (w *Worker) noteSlow(t *Task) {
	due := w.commitDueAt.Load()
	if due == 0 {
		return
	}
	waited := w.driver.Waited() + w.sink.flushed
	if w.clock.uptime()-due-waited.Milliseconds() < w.env.TransactionTimeout.Milliseconds()/4 {
		return
	}
	topic, offset := t.Current().Last()
	if w.slow.topic == topic && w.slow.offset == offset && w.slow.task == t.taskID {
		return
	}
	w.slow = slowRecord{task: t.taskID, topic: topic, offset: offset, isTimer: topic == ""}
}

// countTimeout counts how often a transaction timed out on the same record. After the second time
// it ends the instance with an error that names the record: the record would never get through.
func (w *Worker) countTimeout() bool {
	if w.slow.topic == "" {
		return false
	}
	if w.slow.times++; w.slow.times < 2 {
		return false
	}
	w.fail(&current.RecordError{Stage: "process", Task: w.slow.task.String(), Topic: w.slow.topic,
		Partition: w.slow.task.Partition, Offset: w.slow.offset, TopicID: w.env.Cluster.Topics.ID(w.slow.topic),
		Err: fmt.Errorf("its processing took so long that the transaction timed out, twice; make it faster, "+
			"or raise Config.TransactionTimeout above %v", w.env.TransactionTimeout)})
	return true
}

// handleRejected deals with a record that the broker does not accept. If only its batch was too
// large, the records are sent again in smaller ones. A changelog record that is refused for another
// reason ends the instance, because state must not be lost. The record of a sink is left to its
// task.
func (w *Worker) handleRejected(out exactlyonce.Outcome) bool {
	e, ok := errors.AsType[*exactlyonce.ProduceError](out.Err)
	switch {
	case !ok:
		w.fail(fmt.Errorf("worker %d: %w", w.index, out.Err))
		return false
	case exactlyonce.IsTooLarge(out.Err) && (w.sink.mayFit(e) || w.leavesToTask(e)):
		return true
	case cluster.IsGone(e.Err):
		if w.env.Cluster.Topics.Forget(e.Topic) {
			return true // a record named the topic, and fails when it is processed again
		}
		w.fail(cluster.DeletedError(e.Topic))
		return false
	}
	r := &current.RecordError{Stage: "produce", Topic: e.Topic, Partition: e.Partition, Offset: -1, Err: e}
	switch {
	case exactlyonce.IsTooLarge(e):
		r.Err = fmt.Errorf("%w: the topic does not take the record: %s%s", e, largerTopic, w.sink.otherLimits(e.Topic))
	case errors.Is(e, kerr.UnsupportedForMessageFormat), errors.Is(e, kerr.UnsupportedCompressionType):
		r.Err = fmt.Errorf("%w: perhaps the brokers take no compressed batches: try compression.type=none, "+
			"or kgo.ProducerBatchCompression(kgo.NoCompression()) in Config.Kafka", e)
	case errors.Is(e, kerr.InvalidTimestamp):
		r.Err = fmt.Errorf("%w: drop records that are ahead of the clock at the source with Config.MaxAhead, "+
			"or raise the topic's message.timestamp.after.max.ms; for old records, raise its "+
			"message.timestamp.before.max.ms; before Kafka 3.6, both are message.timestamp.difference.max.ms", e)
	}
	isChange := false
	for _, t := range w.tasks {
		for slot, d := range t.sub.Stores {
			if t.logTopic(d) != e.Topic || t.Partition != e.Partition {
				continue
			}
			r.Task, r.Node, r.Alias = t.id(), d.Name, ""
			if exactlyonce.IsTooLarge(e) && d.Source == "" {
				r.Err = t.tooLarge(slot, e)
			}
		}
		for _, o := range t.sub.Outputs {
			if o.Full(w.env.Application) == e.Topic || o.Dynamic && r.Node == "" {
				r.Task, r.Node, r.Alias = t.id(), o.Node.Name, o.Node.Alias
				isChange = carriesChanges(o)
			}
		}
	}
	if isChange && exactlyonce.IsTooLarge(e) {
		r.Err = fmt.Errorf("%w; no policy drops the change of a table or a partial aggregate, since the results behind "+
			"it would stay wrong", r.Err)
	}
	w.fail(r)
	return false
}

// carriesChanges reports whether a topic is inside an aggregation or a join of tables. Each of its
// records builds on the earlier ones, as when it subtracts a row, or stands for many, as a partial
// aggregate does.
func carriesChanges(o *graph.Output) bool {
	return o.Repartition && (o.Node.Sends == graph.Updates || sendsPartials(o.Node))
}

// sendsPartials reports whether n makes partial aggregates, or is on their way to a topic.
func sendsPartials(n *graph.Node) bool {
	return n.Holds == graph.UntilCommit && n.Sends == graph.Events || len(n.Parents) == 1 && sendsPartials(n.Parents[0])
}

// leavesToTask reports whether the task can deal with a record that is too large for its topic,
// when it sends the record again. Only the task knows the input record, and the policy.
func (w *Worker) leavesToTask(e *exactlyonce.ProduceError) bool {
	names := []string{e.Topic, graph.RealTopic(w.env.Application, e.Topic)}
	isKnown := slices.ContainsFunc(names, w.env.isDeadLetterTopic)
	var dropsAt *graph.Node
	for _, t := range w.tasks {
		isLog := func(tp exactlyonce.TopicPartition) bool { return tp.Topic == e.Topic }
		if slices.ContainsFunc(t.changelogs(), isLog) {
			return false
		}
		for _, o := range t.sub.Outputs {
			if !slices.Contains(names, o.Full(w.env.Application)) && !o.Dynamic {
				continue
			}
			if isKnown = true; t.Drops().Policy(o.Node, "produce").Kind == graph.Stop {
				continue
			}
			if dropsAt = o.Node; carriesChanges(o) {
				return false
			}
		}
	}
	if !isKnown || !w.sink.refuse(e) {
		return false
	}
	if dropsAt != nil {
		w.env.Log.Warn("a record is too large for its topic; such records will be dropped", "topic", e.Topic,
			"bytes", e.RecordSize, "node", dropsAt.Label())
	}
	return true
}

func (env *Env) isDeadLetterTopic(topic string) bool {
	return slices.Contains(env.Graph.DeadLetters, topic) || topic == graph.DroppedTopic(env.Application) ||
		topic == env.OnDecode.Topic || topic == env.OnProcess.Topic || topic == env.OnProduce.Topic
}

// isEviction reports whether the group has refused a commit because it no longer has the member.
func isEviction(err error) bool {
	return errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.FencedMemberEpoch) ||
		errors.Is(err, kerr.FencedInstanceID) || errors.Is(err, kerr.GroupIDNotFound)
}

// IsEvicted reports whether the group has told the worker that other members may run the instance's
// tasks, and has not assigned again. Any goroutine may call it.
func (w *Worker) IsEvicted() bool { return w.isEvicted.Load() }
