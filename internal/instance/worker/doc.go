// Package worker runs tasks. A worker is a goroutine with a Kafka client of its own. It owns some
// tasks of the instance: it fetches their inputs, takes the records through their operators, and
// commits offsets, state and output together.
//
// # The loop
//
// Each round of Worker.run does what other goroutines have asked for, and what is due by time. Then
// it fetches and processes. The tasks take turns. After every record the worker looks for other
// work: a commit that is due, a task that moves, or a query. After each run of up to 256 records it
// also looks at its memory.
//
// Package fetcher keeps the queues of the tasks filled, within their share of memory.
//
// # Invariants
//
//   - Only the worker's goroutine uses a running task. Other goroutines post a function to the
//     mailbox, or read the stores through the gate.
//   - No record crosses goroutines, except for asynchronous calls. No record takes a lock, except
//     its task's own for a lookup in a global table.
//   - The tasks of a worker share one transaction, so an abort rolls back all of them.
//   - Under exactly-once, the worker confirms the markers of an aborted transaction before it
//     writes again. Otherwise its next commit could commit the aborted records: see package
//     markers.
//   - A checkpoint begins only between two transactions, so the disk never has aborted data.
//
// # Commits and checkpoints
//
// A worker commits after Env.CommitEvery, when a task is revoked or asks for it, and when the dirty
// entries have used their share of memory. Package exactlyonce runs the cycle, with the worker as
// its Participant. A checkpoint of a task begins after Env.CheckpointEvery, when memory is short,
// or for a large query.
//
// Package pace extends the default interval in a backlog, and lets the worker sleep between two
// commits in light traffic. Under a quota, the worker waits between transactions: see quota.go.
//
// # The steps of a restore
//
//  1. Read the stable input offsets. Wait for a transaction that holds them, and end it if its
//     owner is dead.
//  2. Open the local stores, and undo an unfinished checkpoint: see package replica. With copies
//     from a peer, fill empty stores and begin again.
//  3. Read the high watermark of each changelog. The last stable offset could be too low.
//  4. Read the committed records from the checkpoint's position up to there.
//  5. Wait while a changelog has a transaction's record beyond the position in the offsets, since
//     the coordinator's response is old. Start over if the offsets have changed.
//  6. Call the Init of processors, which may read and write the stores.
//
// The order matters. Meanwhile the instance ends the open transactions of processes that have left
// the group. One that has only output holds up no task, but it blocks readers.
//
// # Round trips
//
// Under transaction.version 2 a commit needs three sequential round trips: Produce, TxnOffsetCommit
// and EndTxn. The check for grown inputs runs during the first, and the confirmation of earlier
// markers during the second. Both use another client, because a broker serves the requests of a
// connection one at a time. Fetching continues throughout: see Fetcher.Prefetch.
//
// A leader adds its partitions to the transaction when it gets their first batch. The coordinator
// refuses that while it writes the previous markers or another addition, and the leader then backs
// off for 20 ms. So the worker first sends AddPartitionsToTxn itself in two cases: right after a
// commit with a nearby coordinator, and if the changelogs have several leaders, which would
// collide. It waits for the response, since a background request would collide with them too.
//
// That choice affects only latency. The coordinator checks the producer's epoch whoever adds a
// partition, and the group checks the member in TxnOffsetCommit. Below transaction.version 2 there
// is no choice: AddPartitionsToTxn and AddOffsetsToTxn are required, which makes five round trips.
//
// A batch cannot overtake the previous markers either. It has a new epoch, so its leader asks the
// coordinator even if the previous transaction is still open in the partition.
//
// # Queries
//
// A query sees the last commit. It copies the committed rows that only memory has, some thousand at
// a time, with records in between. If a commit comes in between, the query begins anew and copies
// all at once. It reads the other rows beside the task, from a snapshot of the backend. If there is
// too much to copy, a checkpoint begins, and the snapshot after it is the whole result.
//
// # Moving a task
//
// A task moves to another worker while it stays open. Reopening it would restart punctuators and
// idle times, repeat calls in flight, drop the fields of processors, and fail queries.
//
// The former worker commits, so the task is in no transaction and nobody needs fencing. Then it
// asks the next worker to stop between two records. If that does not happen soon, the task stays.
// While both stand still, the task changes its binding, under the instance's lock against
// revocations and stops. So a task always has exactly one worker, and a crash finds nothing but an
// ordinary commit. The next worker fetches from the ends of the task's queues. The markers of
// earlier commits remain the job of the former one.
//
// Therefore other goroutines reach a task through Task.look, Task.do and Task.wake. A function that
// is posted to a worker must check that the worker still has the task.
//
// # Where to look
//
//	worker.go, turns.go, steps.go        the loop, the turns of the tasks, the end of a step
//	env.go, task.go, serdes.go           what workers share; a task; the context of serdes
//	busy.go, move.go, binding.go         busy time; moving a task; requests that follow it
//	mailbox.go, correct.go               requests of other goroutines; corrections of state
//	inputs.go, refetch.go                fetched records, and errors of a fetch
//	pacing.go, crowd.go                  what package pace is told; fewer reports of many tasks
//	backlog.go, behind.go                alignment in a backlog; how far tasks are behind
//	coordinator.go                       who adds partitions to a transaction
//	sources.go, gaps.go, rewind.go       where an input resumes; deleted records; lost commits
//	positions.go, oldoffsets.go          changelog positions in commits; waiting out old offsets
//	sink.go, sizes.go, newpartitions.go  producing; oversized records; outputs that grow
//	volume.go, quota.go                  how much may be unsent; the brokers' quotas
//	commit.go, partitions.go, drain.go   the commit, and the partitions of its transaction
//	outcome.go, markers.go, suspend.go   what follows a commit or an abort
//	open.go, changelogs.go, loads.go     the restore, and the limit on bulk loads
//	emptytail.go                         what the check for old offsets need not fetch
//	disk.go, damage.go                   Badger for replicas; a damaged store
//	survey.go, surveyor.go               requests to the brokers that let event time move
//	gate.go, answer.go, watchers.go      queries, and watches of keys
//	callers.go, trail.go, catchup.go     waiting until records are processed and committed
//	pause.go, trial.go, backfill.go      pauses; the sinks of a dual run; replaced stores
//	waits.go, held.go, hang.go           reports of what a task, clock or worker waits for
//	growth.go, hotkeys.go, large.go      reports of sizes and keys
//	copy.go, inherited.go                stores from a peer; clocks from other tasks
//	olderstores.go, removedinputs.go     what a changed topology leaves behind
//	growninput.go, tombstones.go         inputs that grow; deletes that compaction has removed
//	deletedrows.go, compactedrows.go     making up for those deletes; joined rows that it has removed
//	finished.go, ending.go               how far records are finished; the end of the input
//	delayed.go, oldtimes.go              notices of results that are delayed, or too old
//	outoforder.go                        notices about the order of records
//	trace.go                             tracing of records
package worker
