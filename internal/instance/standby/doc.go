// Package standby keeps the standbys and warm-ups of an instance: replicas of tasks that run
// elsewhere, which follow the changelogs. They write nothing to Kafka, fence no producer, call no
// Init, and never end the instance.
//
// # Rounds
//
// A standby is a task that is restored again and again, and never started. Each second it does a
// round:
//
//  1. Read the committed offsets, and then the last stable offsets of the changelogs. All standbys
//     share these requests.
//  2. Repeat the replica's trust checks, and set the clocks by which segments expire.
//  3. Read up to the last stable offsets. Write a checkpoint if more than 128 KiB are pending,
//     because a promotion has to write them.
//
// The instance reports each standby's grade to the group:
//
//   - Warm: a round has taken less than a second, or slow fetches allow no quicker one: see pace.
//   - Loading: at first, after an error, and when the standby is 30 s behind.
//   - Failed: after three errors, on a full disk, or after 5 minutes in which the lag has not
//     shrunk. Also after 10 s in which the changelogs have records, but no commit has their stream
//     time.
//
// # Stale reads
//
// A query may read a standby between two rounds. Each round first notes the time and the high
// watermarks. The standby is as old as the latest such note that its stores have reached. Last
// stable offsets would hide commits behind an open transaction. If a source topic is the changelog,
// its stable committed offset takes the place of the high watermark.
//
// # Tasks come first
//
// All standbys share 1/32 of Config.Memory for cached rows, and leave indexes on disk. One
// standby at a time loads in bulk, and begins only while no task does. Standbys also give up their
// disk space: see disk.go.
package standby
