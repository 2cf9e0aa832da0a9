// Package changelog manages kolk's internal topics in Kafka. It creates and checks the topics, and
// it restores stores from them.
//
// The package is not for applications, and changes without notice.
//
// # Changelogs
//
// A task keeps its stores on local disk, but the authoritative copy of a store is in Kafka. Every
// change of a row is also written as a record to the topic `<application>-<store>-changelog`. The
// record goes to the partition with the task's number. It has the key and the value of the row. A
// null value is a tombstone: the row was deleted.
//
// How long Kafka keeps the records depends on the kind of store:
//
//   - Key-value: the topic is compacted, so the last value of each key stays for ever.
//   - Windowed, sessions included: the topic is compacted. A record is deleted some time after its
//     window has expired.
//   - Join buffer: the topic is not compacted, because records with the same key all count. Records
//     are deleted as for windows.
//   - Versioned: the topic is compacted, but a version stays as long as the store's history needs
//     it.
//
// Repartition topics hold no state. They carry records from one sub-topology to the next. Their
// records are never deleted by age; [Purge] deletes the records that the reader has committed.
//
// Names and configurations are the same as in Kafka Streams, so an application can bring its topics
// along. [Ensure] creates missing topics, checks existing ones, and raises limits that are too low.
// If a topic would still lose state, Ensure returns a [TopicError] that says how to repair the
// topic.
//
// # Old event times
//
// A broker compares the time of a record with its own clock to decide whether to delete or compact
// the record. But the records of a changelog have event times. These may be far behind the clock,
// for example in a replay of last year's input. The broker would then delete windows that the store
// still needs, or compact away the history of a versioned store. [Protect] removes the broker's
// limit from a topic before this can happen. A windowed changelog does not grow for ever even so,
// because its task deletes expired records by event time (see [Expire]).
//
// # Offsets are not records
//
// Not every offset of a changelog has a record for the store. Each transaction ends with a marker,
// which takes an offset. Records of aborted transactions stay until the broker removes them.
// Compaction leaves holes. So the difference of two offsets is not a number of records, and the
// last offset is seldom a record.
//
// # When a restore is complete
//
// A restore takes three steps, in this order:
//
//  1. The caller reads the committed input offset of the task, and waits until this offset is
//     stable.
//  2. The caller asks [Reader.End] for the high watermark of the changelog. The last stable offset
//     would be wrong here. After a transaction has committed, its input offset may be readable
//     before its marker is on the changelog. The last stable offset is then still before records
//     that the input offset counts as processed.
//  3. [Reader.Restore] reads the committed records from the checkpoint's offset on, until its
//     position reaches the end from step 2. The position is the offset at which the next fetch
//     begins, as the broker reports it. Markers, aborted records and holes move the position.
//
// An open transaction does not move the position, so the restore waits there. It calls
// Config.Stalled, which can abort the transaction if its producer is dead. Otherwise the restore
// has to wait until the transaction times out.
//
// Three errors mean that the checkpoint does not fit the changelog. To continue would mix two
// histories:
//
//   - [ErrTruncated]: the log begins after the checkpoint's offset.
//   - [ErrDiverged]: the log ends before the checkpoint's offset.
//   - [ErrRecreated]: the checkpoint is from an earlier topic of the same name.
//
// # Why a Reader does not use a consumer
//
// A Reader sends its own fetch requests to the leader of the partition. A consumer has
// disadvantages for a restore:
//
//   - It tells its position only through records. If a compacted log ends with a hole, the restore
//     would wait for ever.
//   - It returns all buffered records of one partition before those of the next. To share a
//     consumer, restores would need queues, and would have to pause and resume partitions. Records
//     that are buffered for a paused partition are thrown away and fetched again.
//   - It has to be drained when a partition is removed.
//
// The answer to a fetch has the exact next position, and the topic's id, which shows that a topic
// was recreated. To cancel a restore, the Reader just sends no more requests. On the other hand,
// the Reader has to find leaders and repeat failed requests itself; fetch.go does this.
package changelog
