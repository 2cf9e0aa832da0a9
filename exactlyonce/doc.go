// Package exactlyonce runs the commit cycle of a worker. A commit sends state changes, output and
// input offsets to the cluster, so that readers of committed records see all of them or none. The
// package also decides what to do about every error on the way. Both guarantees, exactly-once and
// at-least-once, use it.
//
// The package is not for applications, and changes without notice.
//
// The package does not know tasks, stores or topologies. A worker passes a [Participant], which
// hands out the changes. In return it gets a [Driver], which owns the worker's Kafka client:
//
//	d, err := exactlyonce.Open(ctx, exactlyonce.Config{
//		Group:           "shop",
//		TransactionalID: "shop-7f3a-0", // one for each worker, the same after a restart
//		Client:          []kgo.Opt{kgo.SeedBrokers("localhost:9092")},
//		Identity:        member.Identity, // of the group client
//		TopicID:         topics.ID,
//	}, tasks)
//	...
//	d.Produce(ctx, record)    // while processing; the first record begins a transaction
//	out := d.Commit(ctx)      // every commit interval, and before partitions are revoked
//	switch out.Kind {
//	case exactlyonce.Aborted: // read the inputs again from the committed offsets
//	}
//
// # The cycle
//
//  1. The first record after a commit begins a transaction. If the cluster has transaction.version
//     2 or above, the driver adds Participant.Partitions at once; others join with their records.
//     The broker refuses this request while it still writes the markers of the previous
//     transaction, so the driver repeats it every 5 ms. If the participant returns no partitions,
//     the driver saves this round trip. Then the leader of the first batch retries instead, by
//     default every 20 ms for 100 ms, and after that the client does with each metadata refresh.
//     Either way, the coordinator refuses a producer that was fenced.
//  2. Commit asks the participant for its offsets. If there are none, there is nothing to commit.
//  3. Check member: [Config.Identity] returns the member id and generation under which the worker
//     holds its tasks, or false if the worker has lost them.
//  4. Stage: the participant produces its changes, one changelog record for each entry that
//     changed.
//  5. Flush waits until every record is acknowledged. If a record fails, the transaction is
//     aborted.
//  6. TxnOffsetCommit adds the offsets to the transaction, with the member id and generation of
//     step 3. This is the only request for which the broker checks the membership, so a transaction
//     without offsets is never committed. The broker may already have a newer generation than the
//     client. Then the driver waits until the client has it too, and sends the offsets again in the
//     same transaction.
//  7. After [Config.BeforeEnd], EndTxn commits the transaction.
//  8. The driver calls Participant.Committed. The entries that were dirty are committed now.
//
// If nothing was produced, the driver commits the offsets with a plain OffsetCommit. The client
// sends no EndTxn for a transaction without records.
//
// At-least-once is the same cycle without the transaction: flush, then OffsetCommit. Here all
// outputs are acknowledged before the changes are staged, and each round of changes before the next
// one. So a crash never leaves a change in the changelog whose output is lost.
//
// # If an answer is lost
//
// The broker may have processed a request although its answer is lost. What the driver does depends
// on the request:
//
//   - Produce, AddOffsetsToTxn, TxnOffsetCommit: nothing is committed, because EndTxn was not sent.
//     The driver aborts the transaction.
//   - EndTxn: the transaction may be committed. The driver finds out; see the next section.
//   - OffsetCommit: the driver sends the same offsets again, which does no harm, until the broker
//     answers. If a rebalance refuses them meanwhile, the group's offsets show whether an earlier
//     request has arrived. If the caller's context ends first, the outcome is Abandoned.
//
// For example, the answer to TxnOffsetCommit is lost:
//
//	check member      Config.Identity returns the member id and generation
//	stage             the participant produces its changes
//	flush             all records are acknowledged
//	TxnOffsetCommit   no answer: the offsets may be in the transaction, or not
//	EndTxn abort      the transaction ends, and its offsets and records do not count
//	rollback          Participant.Rollback: the dirty entries return to their committed values
//
// Commit returns Aborted. The worker reads its inputs again from the committed offsets, so every
// record is processed once more, and takes effect once.
//
// Below transaction.version 2, a new client takes the place of "EndTxn abort". All transactions of
// a client have the same producer epoch there. A delayed TxnOffsetCommit could become part of the
// next transaction. The new client has a new epoch, so the broker refuses the delayed request.
//
// # If EndTxn fails
//
// The client repeats an EndTxn that gets no answer, for ten seconds. If the call still fails, the
// outcome of the transaction is unknown. The driver closes the client and opens a
// new one with the same transactional id. After that the transaction has ended, committed or
// aborted. To find out which, the driver reads the group's stable offsets and looks for its own.
// Every transaction ends the metadata of its offsets with a number of its own, the stamp (see
// [SplitMetadata]):
//
//   - If one partition has the offset and the stamp that were sent, the transaction was committed.
//   - If all partitions have answered and none has them, the transaction was aborted, unless
//     [Config.WasCommitted] proves that the answer is old.
//   - If partitions have not answered, the driver asks again until the caller's context ends. Then
//     it returns Abandoned, because the outcome is still unknown.
//
// The offsets alone would not be enough. If only a timer wrote records, the transaction moves no
// offset. And a partition may have a new owner that has already committed a later offset.
//
// # If the worker has lost its tasks
//
// When the group refuses the member, the driver aborts the transaction once and stops (Refused).
// Otherwise it would fill the changelogs with aborted records. After the group's next assignment,
// the worker drops the tasks that it has lost and calls [Driver.Resume].
//
// # If the broker ends the transaction
//
// The broker ends a transaction that stays open for longer than its timeout. The driver then opens
// a new client, and the worker processes the records again. Outcome.TimedOut is set, so that the
// caller can report a record that causes this twice.
//
// Another producer with the same transactional id fences the driver. The new owner of a task does
// so once, which is harmless. Three fencings within a minute, without a timeout or a new
// generation, have another cause: another running process uses the same id (ErrSharedID).
//
// # Taking over tasks
//
// Before a task opens, [StableOffsets] waits until no transaction holds the offsets of its inputs.
// If the previous owner died with an open transaction, a [Fencer] ends that transaction, so that
// nobody has to wait for its timeout.
//
// The order matters. First read the stable offsets, then the end offset of the changelog (read
// uncommitted), then restore up to that offset (read committed).
//
// # What is guaranteed
//
//   - Participant.Committed is called only if the transaction is committed.
//   - Participant.Rollback is called if the transaction is not committed. It is also called if the
//     tasks must be opened again from the changelog in any case (Refused, Fatal, Abandoned). Then
//     the participant's state is at most one commit behind the cluster, never ahead.
//   - Readers of committed records see nothing of an aborted transaction.
//   - Nothing is committed for a member that the group has removed, even if the process does not
//     know of the removal yet.
//   - The driver never uses a client again that does not know whether its transaction has ended.
//   - A process that stops does not hang on EndTxn. The driver closes the client five seconds after
//     the caller's context has ended, or at once if a connection has failed.
//   - At-least-once: committed offsets are never ahead of the acknowledged records. After an abort
//     or a crash, the records since the last commit are processed again. Some of their changes and
//     outputs may have been written already.
package exactlyonce
