// Package backfill replaces stores of a running application by a recomputation from its inputs.
//
// # Protocol
//
//  1. Prepare finds the stores downstream, and refuses what cannot be replaced (package repair), or
//     lacks history (history.go). Windows that lack history are left as they are (keeping.go).
//  2. The recomputation follows the committed offsets until it is close. Its rows and results go
//     to disk, and so do those of the application (ledger.go).
//  3. A leased pause drains the application, also of records that wait for MaxIdle (waits.go). A
//     savepoint keeps the old rows. The recomputation advances to the paused offsets and clocks,
//     and repeats erasures (erased.go).
//  4. A transaction takes the group's offsets: the same positions, with new clocks (offsets.go).
//     Brokers accept those from a producer that is no member, but only in a transaction.
//  5. All tasks acknowledge the pause again, and no offset may have changed since step 3.
//  6. The transaction gets the rows and results that differ (replace.go), and commits.
//  7. When the pause ends, for whatever reason, all tasks reopen without a commit. They read the
//     offsets and the tails of the changelogs, as after a migration.
//
// # Invariants
//
//   - Rows, results and clocks change in one transaction. So no store is ever half replaced, and
//     a command that dies leaves nothing to repair: its lease expires.
//   - No task runs between step 5 and the end of the transaction. One that was open has stopped,
//     and must reopen. One that opens waits for stable offsets, also in 0.4.0. So a zombie commits
//     to the state that it has seen, or not at all, whatever has become of its lease.
//   - The transactional id looks like that of an instance which has left the group. So any task
//     that opens aborts the transaction. A command that is alive then returns to step 2.
//   - All backfills of an application share that id, and each changes the metadata of offsets. So
//     of two commands, one is fenced or fails step 5.
//   - Changelogs only get ordinary records. Standbys, old disks and older releases need no rule.
//   - Nothing is in flight to a replaced store, and the tables upstream have the recomputed rows.
//     Otherwise a record would count twice, or a row be subtracted that was never added. Only the
//     records of a source that wait to be sorted stay, and wait in the recomputation too.
//   - A processor upstream keeps its state, which must be the recomputed one (processors.go). So
//     must the records that a join of streams or an InOrder holds (held.go).
//   - No clock goes back, so the application sends no final result again. No window that it has
//     open is closed without its result (settled.go).
//   - A window whose recomputation is known to be partial is never sent as a final result. It keeps
//     its rows in all stores downstream too, unless it is older than its store.
//   - Only differences are written, so a second run writes no row and no result.
//
// # All state
//
// Options.All replaces no changelog record. The rows of a join have running numbers, and neither
// they nor versions can be deleted, so only new topics replace every store. Steps 1 to 3 are the
// same, with the checks of allchecks.go. Then (all.go):
//
//  4. The recomputation's rows, waiting records (tails.go) and offsets go to a savepoint. A
//     transaction gets the results that differ, and commits.
//  5. The savepoint is sealed. So it has the ends of the corrected outputs, from which a later
//     recomputation can start, and none exists for outputs that were not corrected.
//  6. The operator's pause takes over from the lease.
//  7. `savepoint restore --replace` refuses if the offsets have moved. It ends that pause while it
//     holds its lock, and leaves no trace of a reset or a restore (package replace).
//
// A command that dies before step 6 leaves the old state running. One that dies later leaves it
// paused. A second run sends what differs then, and its savepoint outdates the first.
//
// # Which windows are kept
//
// A window is kept if it begins before the latest of these times (recompute.Reach):
//
//   - After retention of a stream: when the window of the first retained record has closed, with
//     its grace period. The partition that begins last counts, and in it the latest of the first
//     few records. If many were late, so does the time retention.ms ago.
//   - After compaction of a joined table: when each key has its first record after the compacted
//     part, and at most min.compaction.lag.ms ago. Only a run finds that time. Any gap in the
//     offsets counts as a removed record, even one that a transaction marker has left. So without
//     that setting, a new key can leave no window to recompute, and the command refuses.
//   - If a store lacks history in the savepoint of the start: when that store began.
//   - Downstream of other state: when that state is complete again. Deduplicate adds up to twice
//     its horizon, a join of streams its window and grace period, a session its gap, and an earlier
//     window its length. With a MaxLength, the sessions of a key that has not paused since may be
//     split at other times. The command refuses then: see recompute.Split.
//
// Removed records leave no trace, so that time can be too early in two cases. reconcile then shows
// differences in the oldest replaced windows.
//
//   - The first 64 records of a partition were all late, and something other than retention.ms has
//     removed those before them.
//   - An id of Deduplicate keeps recurring for longer than the horizon, so that the recomputation
//     passes other records of that id.
//
// A new store is not filled before that time. With --allow-missing-history, it and the topics of
// its updates get partial values for the windows from before it began, but these are not sent as
// events or final results. Its windows that begin after the first retained record are sent,
// although a removed record or its duplicate may belong to the first few. A window that is still
// open sends its final result when it closes, even if it is partial.
//
// A new store also lacks the records of an erased key between the erasure and the deploy, except in
// later windows.
//
// # Cost
//
// In one run of make statebench, on two cores with a local broker, repairing a million keys from 10
// million records under 1,000 records a second took 1.6 times as long as the first run. It paused
// for 5.4 s, and took 230 MiB with a Memory of 256 MiB.
//
// With Options.All and two records for each key, a million keys took 16 s and 221 MiB, and ten
// million 169 s and 222 MiB. Both are under twice the time of the first run. From the pause to the
// end of the next start, nothing was processed for 5.3 s and for 33 s.
package backfill
