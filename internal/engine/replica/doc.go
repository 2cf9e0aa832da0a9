// Package replica keeps the local stores of a task. It opens them, decides whether to trust them,
// catches up with their changelogs, and writes checkpoints. Tasks, standbys and topologytest use a
// Replica. Global tables, which have one store for many partitions, share the trust checks and the
// bulk load. The package knows neither a Kafka client nor Badger.
//
// # Leases
//
// An instance has one Replica for each task, which the task and its standby use in turn: see Lease.
// Each user runs every check again, so a standby that is wrongly called warm costs time and no
// data. The backends may stay open between two users, but the engine's task is made anew. It adopts
// only the rows of Suppress and of outer joins, which would need a full scan.
//
// # Trust
//
// Local stores are wiped if the changelogs cannot bring them up to date. For example, they belong
// to another cluster or another topic, or the changelog may have dropped tombstones since they were
// written. If the changelog was deleted or has lost records, the local stores may be the last copy.
// They are set aside instead. trust.go has all reasons.
//
// Without topic ids, a disk is trusted, so reset and savepoint restore say to delete it. A reset
// deletes the offsets with their marks, and a new changelog soon grows beyond an old checkpoint.
// Distrust would cost a restore at each start.
//
// # Restores and checkpoints
//
// A restore reads each changelog from the position in the last checkpoint. An empty disk is filled
// by an external sort and one bulk load. Or it takes the files of a peer: see copy.go.
//
// A checkpoint freezes the committed rows, and writes them in the background. Its
// meta.CheckpointData says how far the rows go, and when they were last complete. It also says
// where the rows of each store are, and how long the store's segments are. So rows stay where they
// were written when the topology changes.
package replica
