package worker

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/instance/fetcher"
	"github.com/kolkstreams/kolk/internal/notice"
)

// inputs says which tasks take the records that a worker fetches.
type inputs struct {
	routes  map[string]map[int32]route // by topic and partition
	buffer  []engine.Record
	freedAt int64 // uptime; see Worker.freeQueues
}

// route is the task, and its input, that take the records of a partition.
type route struct {
	task  *Task
	input int
}

func (in *inputs) add(t *Task) {
	if in.routes == nil {
		in.routes = make(map[string]map[int32]route)
	}
	for _, i := range t.inputs {
		byPartition := in.routes[t.topic(i)]
		if byPartition == nil {
			byPartition = make(map[int32]route)
			in.routes[t.topic(i)] = byPartition
		}
		byPartition[t.taskID.Partition] = route{t, i}
	}
}

func (in *inputs) remove(t *Task) {
	for _, i := range t.inputs {
		delete(in.routes[t.topic(i)], t.taskID.Partition)
	}
}

// newFetcher returns the fetcher of a worker whose client is not open yet.
func (w *Worker) newFetcher() *fetcher.Fetcher {
	c := fetcher.Config{
		Client: func() *kgo.Client { return w.driver.Client() }, Uptime: w.clock.uptime,
		BeforePoll: w.gate.open, AfterPoll: w.gate.close, Take: w.takeFetched, QueueMemory: w.env.Limits.Queued,
		Brokers: func() int { return len(w.env.Cluster.Client.DiscoveredBrokers()) },
	}
	if !w.env.Cluster.HasFetchLimit() {
		c.FetchMemory = int32(w.env.Fit.Fetch())
	}
	return fetcher.New(c)
}

// fetchedInputs returns the partitions that the task reads.
func (t *Task) fetchedInputs() (all []fetcher.Input) {
	for _, i := range t.inputs {
		in := t.sub.Inputs[i]
		all = append(all, fetcher.Input{Topic: t.topic(i), Partition: t.taskID.Partition, Index: i,
			IsSorted: in.IsSorted, IsAnchor: in.Pattern != nil})
	}
	return all
}

// ResumeAt implements fetcher.Reader.
func (t *Task) ResumeAt(input int) kgo.Offset {
	return t.worker.env.Cluster.ResumeAt(t.Inputs().Position(input), t.epochs[input])
}

// fetch polls the client. The poll waits only if there is nothing else to do.
func (w *Worker) fetch() {
	defer w.clock.read()
	hasFetched := w.fetcher.TakePrefetched()
	wait := w.pollWait()
	if !hasFetched && wait > 0 {
		hasMore := w.awaitRecords(wait)
		if !hasMore {
			return
		}
	}
	w.fetcher.PollAhead(w.env.CommitEvery, len(w.callers.waiting) > 0)
}

// awaitRecords polls until there are records, until the worker is woken, or for wait at most.
func (w *Worker) awaitRecords(wait time.Duration) (hasMore bool) {
	wait = w.fetcher.EndStaleFetch(wait, w.callers.lastCommit)
	ctx, cancel := context.WithTimeout(w.ctx, wait)
	defer cancel()
	w.setPoll(cancel)
	defer w.setPoll(nil)
	return w.fetcher.Poll(ctx, w.pacer.UntilFetch(w.forPacer()))
}

// prefetchDuringCommit prefetches if a caller waits, or the tasks will need more records.
func (w *Worker) prefetchDuringCommit() {
	needsRecords := !w.pacer.MayRestDuringCommit(w.forPacer()) && w.fetcher.HasRoom()
	if needsRecords || len(w.callers.waiting) > 0 {
		w.fetcher.Prefetch(w.ctx)
	}
}

// pollWait returns how long a poll may wait; 0 if there are records to process.
func (w *Worker) pollWait() time.Duration {
	if w.state != processing || len(w.tasks) == 0 {
		return longestSleep
	}
	wait := longestSleep
	if w.hasWork() {
		wait = min(wait, w.untilCommit(), w.untilAwaited())
	}
	if muted := w.untilUnmuted(); muted > 0 { // the tasks may have work, but get no turn
		return max(min(wait, muted), 0)
	}
	if w.reports.hasCommit {
		wait = min(wait, reportEvery-time.Since(w.reports.last))
	}
	earliestSurvey := w.pacer.EarliestSurvey(w.forPacer())
	wait = w.untilSurvey(wait, earliestSurvey)
	now, uptime := w.clock.wall(), w.clock.uptime()
	// A record whose wait for MaxIdle ends needs a survey next. To wake before that would cost a
	// fetch for each record.
	untilSurvey := max(0, time.Until(earliestSurvey).Milliseconds())
	for _, t := range w.tasks {
		if next := t.Clocks().NextWall(now); next < now+wait.Milliseconds() {
			wait = time.Duration(next-now) * time.Millisecond
		}
		x := t.WaitsFor(uptime)
		until := x.Until
		if x.Reason == engine.MaxIdle || x.Reason == engine.Frontier {
			until = max(until, uptime+untilSurvey)
		}
		if until < uptime+wait.Milliseconds() {
			wait = time.Duration(until-uptime) * time.Millisecond
		}
	}
	return max(wait, 0)
}

// takeFetched puts fetched records into the queues of their tasks.
func (w *Worker) takeFetched(fs kgo.Fetches) {
	w.notePoll(fs)
	w.dropVanished(fs)
	// Errors first: the client reports the loss of records after the records that took their offsets.
	fs.EachError(func(topic string, partition int32, err error) {
		if r, ok := w.inputs.routes[topic][partition]; ok {
			w.fetchFailed(r.task, r.input, err)
		}
	})
	fs.EachPartition(func(p kgo.FetchTopicPartition) {
		r, ok := w.inputs.routes[p.Topic][p.Partition]
		if !ok || len(p.Records) == 0 {
			return
		}
		recs := w.inputs.buffer[:0]
		var headers headerSlab
		for i, k := range p.Records {
			if k.Attrs.IsControl() {
				continue
			}
			recs = append(recs, engine.Record{Key: k.Key, Value: k.Value, Time: k.Timestamp.UnixMilli(), Offset: k.Offset,
				Headers: headers.copyOf(k.Headers, len(p.Records)-i)})
		}
		last := p.Records[len(p.Records)-1]
		r.task.epochs[r.input], r.task.activeAt = last.LeaderEpoch, w.clock.uptime()
		r.task.keys.inputs[r.input].Read(recs)
		if x := r.task.tombstones[r.input]; x != nil {
			x.fetched(r.task.Inputs().Position(r.input), p.Records, w.clock.wall())
			r.task.checkTombstones(x)
		}
		if x := r.task.joinedRows[r.input]; x != nil {
			x.fetched(r.task.Inputs().Position(r.input), r.task.Inputs().LoadEnd(r.input), p.Records)
			r.task.checkJoinedRows(r.input)
		}
		r.task.Add(r.input, recs, last.Offset+1, p.LastStableOffset)
		clear(recs)
		w.inputs.buffer = recs
		w.fetcher.Received(r.task, r.input)
	})
}

// headerSlab saves an allocation for each record that has headers. It is small, because an operator
// that keeps the headers of one record keeps it all.
type headerSlab []engine.Header

// copyOf converts the headers of the first of so many records.
func (s *headerSlab) copyOf(headers []kgo.RecordHeader, records int) []engine.Header {
	n := len(headers)
	if n == 0 {
		return nil
	}
	if len(*s) < n {
		*s = make(headerSlab, n*min(records, 32))
	}
	out := (*s)[:n:n]
	*s = (*s)[n:]
	for i, h := range headers {
		out[i] = engine.Header(h)
	}
	return out
}

// fetchFailed decides about an input that cannot be read. The client repeats a fetch that failed
// for a temporary reason.
func (w *Worker) fetchFailed(t *Task, input int, err error) {
	topic, partition := t.topic(input), t.taskID.Partition
	switch fault, loss := cluster.JudgeFetch(err); fault {
	case cluster.FetchEnded:
	case cluster.FetchLostData:
		w.lostInput(t, input, loss)
	case cluster.FetchOutOfRange:
		w.outOfRange(t, input, err)
	case cluster.FetchGone:
		w.env.Host.Fail(&changelog.TopicError{Topic: topic,
			Problem: fmt.Sprintf("it was deleted while task %s reads it (%v)", t.id(), err),
			Remedy: "its records are lost; create it again: " +
				"if the state no longer fits, the next start is refused and says how to go on"})
	case cluster.FetchDenied:
		w.env.Host.Fail(&changelog.TopicError{Topic: topic, Problem: fmt.Sprintf("task %s may not read it (%v)", t.id(), err),
			Remedy: "grant READ on the topic"})
	default:
		w.env.Log.Warn("fetch failed; the client tries again", "task", t.id(), "topic", topic, "partition", partition,
			"error", err)
	}
}

// outOfRange ends the instance, unless another one has gone on with the task and purged what it has
// read. An instance that was cut off may learn of that before it learns that it has lost the task.
func (w *Worker) outOfRange(t *Task, input int, cause error) {
	if t.isOutOfRange {
		return
	}
	t.isOutOfRange = true
	topic, partition, position := t.topic(input), t.taskID.Partition, t.Inputs().Position(input)
	w.env.Host.Go(func() {
		offsets, err := w.env.Cluster.Offsets(w.env.Context, false)
		w.post(func() {
			switch {
			case !slices.Contains(w.tasks, t) || w.env.Context.Err() != nil:
			case cluster.IsTemporary(err): // the next fetch fails again
				t.isOutOfRange = false
				w.env.Log.Warn("an offset is out of range, and the group's offsets cannot be read; trying again", "task", t.id(),
					"topic", topic, "error", err)
			case err != nil:
				w.env.Host.Fail(fmt.Errorf("task %s: input %s/%d: the next record to read, %d, does not exist on the broker, "+
					"and the group's offsets, which tell whether it was read, cannot be looked up: %w", t.id(), topic, partition,
					position, err))
			case offsets.At(topic, partition).Next > position:
				w.env.Host.Rejoin()
			default:
				w.env.Host.Fail(fmt.Errorf("task %s: input %s/%d: the next record to read, %d, does not exist on the broker "+
					"(%w): %w", t.id(), topic, partition, position, cause, &upgrade.Refusal{
					Cause: "it was deleted before it was read, unless the brokers have lost commits",
					Step: "at the cost of the deleted records, set the partition's offset to the earliest one, " +
						"and start once with Config.AllowMovedOffsets",
					Page: "docs/recovery.md#deleted-input"}))
			}
		})
	})
}

// lostInput goes on with the new records of an input that has lost records.
func (w *Worker) lostInput(t *Task, input int, loss *kgo.ErrDataLoss) {
	processed := t.Inputs().Next(input)
	t.Truncate(input, loss.ResetTo)
	t.finished.truncate(input, loss.ResetTo)
	w.env.sent.noteGap()
	problem := fmt.Sprintf("the broker lost the records from offset %d on, and other records take their offsets",
		loss.ResetTo)
	if processed > loss.ResetTo {
		problem += fmt.Sprintf("; task %s has processed those before offset %d, and they stay in state and results", t.id(),
			processed)
	}
	w.env.Observer.Notice(notice.Notice{Kind: notice.DataLoss, Task: t.id(),
		Subject: fmt.Sprintf("input %s/%d, offset %d", loss.Topic, loss.Partition, loss.ResetTo), Problem: problem,
		Remedy: fmt.Sprintf("send again what was at offset %d and later; %s",
			max(processed, loss.ResetTo), cluster.LossRemedy)})
}
