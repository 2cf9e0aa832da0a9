package worker

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/cluster/retention"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/invariants"
	"github.com/kolkstreams/kolk/internal/engine/keycheck"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/replica"
	"github.com/kolkstreams/kolk/internal/engine/stores"
	"github.com/kolkstreams/kolk/internal/instance/hotkeys"
	"github.com/kolkstreams/kolk/internal/instance/pace"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/rebalance"
)

// Task is an engine task with its connection to Kafka and to the disk. Once it is open it belongs
// to the goroutine of its worker.
type Task struct {
	*engine.Task
	taskID rebalance.TaskID
	sub    *graph.Sub
	worker binding
	inputs []int   // the inputs that have this partition
	epochs []int32 // by input: the leader epoch of the last fetched record; -1 if it is not known
	lifetime
	replica    *replica.Lease
	disk       state.Backend // that of the replica; nil if no store is on disk
	globals    replicas      // as they were when the task was opened
	staged     []*kgo.Record // by store: the last record of the running transaction
	streaks    []uint8       // by store: how many commits in a row have written it, up to busyAfter
	dirty      int64         // bytes, as Worker.isFull last saw them
	activeAt   int64         // the worker's uptime at its last fetch or commit
	reportedAt time.Time
	keys       keys
	growth     growth
	answers    answers
	watchers   watchers
	finished   finishLines
	chosen     atomic.Pointer[meta.Chosen]
	held       map[*graph.Node]heldClock
	wait       wait
	role       atomic.Pointer[pause.Role] // with which it opens; nil before
	acked      acknowledged
	closedIdle time.Time // when the wall clock last moved stream time
	nudgedTo   int64     // engine.Task.NudgedTo at that time
	needs      [lanes]clocks.Need
	lacksEnds  bool    // a leader has not answered the last request for ends
	expired    []int64 // of the last report
	// isOwedTurn is set if timers of the wall clock have taken the task's turn. They wait until its
	// records have had one.
	isOwedTurn bool
	// isOwedCommit is set after a promotion. Readers have waited, so the first results are committed
	// at once.
	isOwedCommit bool
	isOutOfRange bool // see Worker.outOfRange
	isPrompt     bool // see the function of that name

	busy atomic.Int64 // see Busy

	backlog pace.Backlog
	usage   usage

	delayedSince map[delay]time.Time
	lastDisorder []lastEvent           // by input
	formerWrong  map[notice.Kind]int64 // meta.Remarks.Wrong when the task was opened

	lastCommits []lastCommit // in the order of inputs
	positions   positions

	tombstones []*tombstoneWatch // by input; nil for one that fills no table
	joinedRows []*joinedRows     // by input; nil for one whose rows no stream is joined with
	drainWatch drainWatch

	// A serde gets no answer: the task tries again at retryAt. The pause before that was retryAfter.
	retryAt    time.Time
	retryAfter time.Duration
	initErr    error // why the last rollback has left the task without operators
}

// lifetime says how far the opening and closing of a task have come.
type lifetime struct {
	ctx     context.Context // ends when the task is closed, or is not to be opened any more
	cancel  context.CancelFunc
	opened  chan struct{} // closed when opening has ended
	created time.Time
	isOpen  atomic.Bool // opening has succeeded
	closing atomic.Bool
	isLost  atomic.Bool // other members may run the task: nothing may be committed with it
	settled atomic.Bool // opening has ended or was cancelled, whichever came first
	// isConfirming is set during confirmOffsets.
	isConfirming atomic.Bool
	// isReleased is set when the worker has let go of the task. Like answers, it belongs to the
	// worker.
	isReleased bool
	continues  bool // see IsRunning
	backfills  int  // how many had ended before it read its offsets
	// awaitDisk is set if the task has found the disk full. It waits until standbys have made room.
	awaitDisk atomic.Pointer[func()]
}

// NewTask returns a task of the worker that is not open yet. It takes the next lease of the task's
// replica, and ends it when it is closed.
func (w *Worker) NewTask(id rebalance.TaskID, r *replica.Replica) *Task {
	sub := w.env.Cluster.Resolved().Sub(r.Sub.ID)
	ctx, cancel := context.WithCancel(context.Background())
	t := &Task{
		taskID: id, sub: sub, epochs: slices.Repeat([]int32{-1}, len(sub.Inputs)),
		keys: keys{inputs: make([]hotkeys.Input, len(sub.Inputs)), stores: make([]hotkeys.Store, len(sub.Stores)),
			zones: make([]keycheck.Zones, len(sub.Stores))},
		lifetime:     lifetime{ctx: ctx, cancel: cancel, created: time.Now(), opened: make(chan struct{})},
		isOwedCommit: r.IsLeased(), replica: r.Lease(), staged: make([]*kgo.Record, len(sub.Stores)),
		streaks: make([]uint8, len(sub.Stores)), finished: newFinishLines(sub),
		isPrompt: isPrompt(w.env.Cluster.Graph, sub),
	}
	t.worker.bind(w)
	for i, in := range sub.Inputs {
		if id.Partition < w.env.Cluster.Topics.Count(in.Full(w.env.Application)) {
			t.inputs = append(t.inputs, i)
		}
	}
	return t
}

// TaskID returns the id under which the group knows the task.
func (t *Task) TaskID() rebalance.TaskID { return t.taskID }

// IsOpen reports whether the task has restored its stores.
func (t *Task) IsOpen() bool { return t.isOpen.Load() }

// Lose says that other members may run the task now. Nothing is committed with it any more.
func (t *Task) Lose() { t.isLost.Store(true) }

// Cancel ends the context of the task.
func (t *Task) Cancel() { t.cancel() }

// CancelOpening reports whether opening had ended. If not, the context of the task ends, and
// whoever opens the task closes it. This may take long: a store is being loaded, or a serde or an
// Init does not return. The context of an open task does not end, because user code may be using
// it.
func (t *Task) CancelOpening() (hadEnded bool) {
	if t.settled.Swap(true) {
		return true
	}
	t.cancel()
	return false
}

func (t *Task) id() string { return t.taskID.String() }

// topic returns the full name of an input.
func (t *Task) topic(i int) string { return t.sub.Inputs[i].Full(t.worker.env.Application) }

// logTopic returns the topic that a store is restored from.
func (t *Task) logTopic(d *state.Decl) string { return graph.LogTopic(t.worker.env.Application, d) }

// changelogs returns the changelog partitions that the task writes.
func (t *Task) changelogs() (out []exactlyonce.TopicPartition) {
	for _, d := range t.sub.Stores {
		if d.Source == "" {
			out = append(out, exactlyonce.TopicPartition{Topic: t.logTopic(d), Partition: t.taskID.Partition})
		}
	}
	return out
}

// waitsForSerde reports whether the task waits for a serde.
func (t *Task) waitsForSerde() bool { return !t.retryAt.IsZero() && time.Now().Before(t.retryAt) }

// stage hands the changes of the stores of a round to the producer, as changelog records.
func (t *Task) stage(round int, produce func(*kgo.Record)) (more bool, err error) {
	var current *state.Decl // stores come one after the other
	var slot int
	var topic string
	return t.FlushRound(round, func(d *state.Decl, key, value []byte, at int64) error {
		if d != current {
			current, slot, topic = d, slices.Index(t.sub.Stores, d), t.logTopic(d)
		}
		if t.keys.stores[slot].Wrote(key, value) && d.Source == "" {
			t.warnOfLarge(slot, topic, int64(len(key)+len(value)))
		}
		if t.keys.zones[slot].Finds(d, key) {
			t.worker.env.Observer.Notice(keycheck.ZoneNotice(d))
		}
		if rows := t.growth.stores[slot].rows; rows != nil {
			rows.Wrote(key, value)
		}
		if len(t.watchers.keys) > 0 {
			t.watchers.wrote(slot, d, key)
		}
		if d.Source != "" {
			return nil // the source topic has the records already
		}
		s := t.Worker().sink
		r := s.record(topic, t.taskID.Partition, key, value, at, t.positions.withHeader(stores.LogHeaders(d, value)))
		t.staged[slot] = r
		if s.limits != nil {
			s.prepare(r, s.isTooLarge(r))
		} else if s.batches.IsFull(r) {
			s.flush()
		}
		if s.markers != nil {
			s.markers.Add(r)
		}
		s.send(r, produce)
		return nil
	})
}

// offsets returns the offsets of the task's inputs for a commit.
func (t *Task) offsets() []exactlyonce.Offset {
	t.isOwedCommit = false
	cuts := t.Offsets()
	out := make([]exactlyonce.Offset, 0, len(t.inputs))
	for n, i := range t.inputs {
		t.lastCommits[n].offered = cuts[i].Next
		out = append(out, exactlyonce.Offset{Topic: t.topic(i), Partition: t.taskID.Partition, Next: cuts[i].Next,
			LeaderEpoch: t.epochs[i], Metadata: cuts[i].Metadata})
	}
	return out
}

// committed is called when the transaction was committed.
func (t *Task) committed() error {
	t.endOffer(true)
	for slot, r := range t.staged {
		if r != nil {
			if r.Offset < t.replica.Position(slot) {
				t.worker.env.Cluster.LostChanges(t.sub.Stores[slot], r.Topic, r.Partition, r.Offset)
			}
			t.replica.Advance(slot, r.Offset+1)
			t.staged[slot], t.streaks[slot] = nil, min(t.streaks[slot]+1, busyAfter)
		} else {
			t.streaks[slot] = 0
		}
	}
	for slot, d := range t.sub.Stores {
		for i := range t.sub.Inputs {
			if d.Source != "" && t.topic(i) == d.Source {
				t.replica.Advance(slot, t.Inputs().Next(i))
			}
		}
	}
	for _, i := range t.inputs {
		if t.sub.Inputs[i].Repartition {
			t.worker.env.Retention.Processed(t.topic(i), t.taskID.Partition, t.Inputs().Next(i))
		}
	}
	if err := t.Committed(); err != nil || t.HasUncommitted() { // what Init wrote is not committed yet
		return err
	}
	return t.reportTimes()
}

// rollback goes back to the last commit.
func (t *Task) rollback() error {
	t.endOffer(false)
	clear(t.staged)
	return t.Rollback()
}

// protectChangelogs makes brokers keep the records that the task is about to write, whatever their
// age. Keeper.Clean does the same for stores that are not written.
func (t *Task) protectChangelogs(ctx context.Context) error {
	for slot, d := range t.sub.Stores {
		if !retention.HasAgeLimit(d) || t.Stores().All()[slot].Stats().Dirty == 0 {
			continue
		}
		at, ok, err := t.Observed(slot)
		if err == nil && ok {
			err = t.worker.env.Retention.Protect(ctx, t.logTopic(d), d, at.Stream)
		}
		if err != nil {
			return fmt.Errorf("task %s: %w", t.id(), err)
		}
	}
	return nil
}

// reportTimes says how far the stores have come, so that expired records of changelogs are deleted.
func (t *Task) reportTimes() error {
	for slot, d := range t.sub.Stores {
		if !retention.HasAgeLimit(d) {
			continue
		}
		at, ok, err := t.Observed(slot)
		if err != nil {
			return err
		}
		if ok {
			t.worker.env.Retention.Committed(t.logTopic(d), t.taskID.Partition, d, at, t.replica.Position(slot))
			if rows := t.growth.stores[slot].rows; rows != nil {
				rows.Expire(t.Stores().Expiry(slot).Horizon(at.Latest))
			}
		}
	}
	t.reportWritten()
	return nil
}

// reportWritten says how much of the changelogs is on disk, so that expired records are deleted.
func (t *Task) reportWritten() {
	for slot, d := range t.sub.Stores {
		start := t.worker.env.Retention.Written(t.logTopic(d), t.taskID.Partition, t.replica.Written(slot))
		t.growth.stores[slot].start = max(t.growth.stores[slot].start, start)
	}
}

func (t *Task) beginCheckpoint() error { return t.replica.BeginCheckpoint(t.wake) }

// endCheckpoint ends a checkpoint that has reached the disk. With wait it waits for one that is
// under way. After an error, the answers that wait for it are refused when the task is closed.
func (t *Task) endCheckpoint(wait bool) error {
	hasEnded, err := t.replica.EndCheckpoint(wait)
	if hasEnded {
		t.reportWritten()
		t.endAnswers()
	}
	return err
}

// Close ends the task. Changes that are not committed are dropped; committed ones are written to
// disk. What cannot be written is read from the changelog at the next start.
func (t *Task) Close() {
	if t.closing.Swap(true) {
		return
	}
	env := t.worker.env
	for _, d := range t.sub.Stores {
		env.Retention.Closed(t.logTopic(d), t.taskID.Partition)
	}
	if t.Task != nil {
		if err := t.Task.Close(); err != nil {
			env.Log.Warn("processor did not close", "task", t.id(), "error", err)
		}
	}
	t.replica.End()
	t.cancel()
}

// report returns the state of the task for Health.
func (t *Task) report() report.Task {
	r := report.Task{
		ID: t.id(), Partition: t.taskID.Partition, Worker: t.Worker().index, Nodes: t.NodeStats(),
		Dropped: t.Drops().Dropped(), Misses: t.Drops().AllMisses(), PartitionChecks: t.Readers().PartitionChecks(),
		Losses: t.Losses()}
	lagsByMaxIdle := !t.Failed() && t.Inputs().LagsByMaxIdle(t.Worker().clock.uptime())
	for _, i := range t.inputs {
		in := report.Input{Topic: t.topic(i), Records: t.Inputs().TakenFrom(i), Lag: t.lagInPause(i),
			OutOfOrder: t.Inputs().OutOfOrder(i), Overdue: -1, LagsByMaxIdle: lagsByMaxIdle}
		if len(t.sub.Inputs[i].Deadlines) > 0 {
			in.Overdue = t.Inputs().Overdue(i).Records
		}
		if at := t.Inputs().PartitionTime(i); at >= 0 {
			in.Time = time.UnixMilli(at)
		}
		r.Inputs = append(r.Inputs, in)
		r.Lag += in.Lag
	}
	if at := t.Clocks().StreamTime(); at >= 0 {
		r.StreamTime = time.UnixMilli(at)
	}
	for slot, s := range t.Stores().All() {
		st, d := s.Stats(), t.sub.Stores[slot]
		entries, bytes := st.Sure()
		r.Stores = append(r.Stores, report.Store{Name: d.Name, Entries: entries, Bytes: bytes, Pending: st.Pending,
			Expected: d.Expected, Since: t.since(slot)})
		if r.Expired = append(r.Expired, st.Expired); t.expired != nil {
			r.Expired[slot] = max(st.Expired, t.expired[slot]) // an abort must not lower a counter
		}
	}
	t.expired = r.Expired
	r.Busy = t.Busy()
	t.reportKeys(&r, time.Now())
	t.reportGrowth(&r, time.Now())
	t.reportWaits(&r, time.Now())
	t.reportHeld(&r, time.Now())
	t.reportDelayed(&r, time.Now())
	t.checkDrained()
	r.Notices = append(r.Notices, t.reportTombstones()...)
	for i := range t.joinedRows {
		t.checkJoinedRows(i)
	}
	r.Notices = append(r.Notices, t.outOfOrderNotices()...)
	r.Notices = append(r.Notices, t.inheritedNotices()...)
	if invariants.Enabled && !t.Clocks().Unfinished() {
		r.Clocks, _ = t.ClockTable() // the next record finds the task failed
	}
	if r.Lag == 0 {
		r.Pending, _ = t.AwaitingTime() // the next record finds the task failed
	}
	for _, n := range t.Readers().Strays() {
		r.Notices = append(r.Notices, notice.Notice{Kind: notice.Keys, Task: t.id(), Node: n.Name,
			Subject: fmt.Sprintf("keys of %s, task %s", report.OperatorName(n), t.id()),
			Problem: "it has made a record for a key that Java's partitioner gives to another task",
			Remedy: "if the task has received the key, declare the producers' partitioner with PartitionedAs or " +
				"PartitionedByKey; otherwise the record misses the state of its key: use Process, which may change keys"})
	}
	return r
}

// since returns the event time from which on a store has all records; zero if no record is missing.
func (t *Task) since(slot int) (at time.Time) {
	since := t.Carried().Since(slot)
	isBackfilled := t.Carried().Past().IsBackfilled(slot)
	for i, in := range t.sub.Inputs {
		if later, ok := t.worker.env.Past.Since[t.topic(i)]; ok && in.Feeds(slot) && !isBackfilled {
			since = max(since, later)
		}
	}
	if since < 0 {
		return at
	}
	return time.UnixMilli(since)
}

// engineEnv returns the environment of the engine task.
func (t *Task) engineEnv(former meta.Meta) engine.Env {
	w := t.Worker()
	e := w.env.Engine(t.ctx, t.sub, former)
	e.Output, e.TransactionalID = t.output(), w.transactionalID()
	e.Globals, e.Trace, e.HasOtherProducers = t.globals.tables, t.trace(), true
	t.followWorker(&e)
	if t.role.Load().IsLive {
		e.Writes = t.soleOutputs()
	}
	return e
}

// soleOutputs returns the value of meta.Remarks.Writes for a live task.
func (t *Task) soleOutputs() (hashes []uint32) {
	for _, topic := range graph.SoleOutputs(t.worker.env.SharedOutputs, t.sub) {
		hashes = append(hashes, meta.NameHash(topic))
	}
	return hashes
}

// namesFormerOutput reports whether an offset names an output that the task now shares or lacks.
// Without a commit, an idle task would remain a second writer for other applications.
func (t *Task) namesFormerOutput(committed []uint32) bool {
	now := t.soleOutputs()
	return slices.ContainsFunc(committed, func(hash uint32) bool { return !slices.Contains(now, hash) })
}

// Engine returns the environment of an engine task that is only restored.
func (env *Env) Engine(ctx context.Context, sub *graph.Sub, former meta.Meta) engine.Env {
	maxIdle := env.MaxIdle.Milliseconds()
	if env.MaxIdle < 0 {
		maxIdle = -1
	}
	return engine.Env{
		App: env.Application, Context: env.ForSerdes(ctx), Log: env.Log, Partitions: env.Cluster.Topics.Partitions,
		Budget: env.Budget, Wall: env.slowClock.now,
		OnDecode: env.OnDecode, OnProcess: env.OnProcess, OnProduce: env.OnProduce, SkipRecords: env.SkipRecords,
		MaxIdle: maxIdle, MaxAhead: env.MaxAhead.Milliseconds(), CloseIdle: env.CloseIdle.Milliseconds(),
		KeepsAborted: env.Guarantee == exactlyonce.AtLeastOnce,
		TopicID:      env.Cluster.Topics.ID, Former: former, ScratchDir: env.Dir.Scratch(),
		Globals: env.Globals.load().tables, Plan: env.Surveyor.Plan, HasOldEnds: true,
		IgnoresDelays: env.IgnoresDelays,
		IsCompacted:   env.Cluster.Topics.NeedsKeys,
		ConfluentKeys: env.ConfluentKeys,
		Replays:       env.Replays,
		Advise:        env.Advise,
		AheadRecords:  env.Surveyor.aheadOf(sub, env.CommitEvery),
		Dropped:       env.Dropped, Missed: env.Missed, DeadLettered: env.DeadLettered, KeepsDrops: true,
	}
}
