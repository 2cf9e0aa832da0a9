// Package scale measures kolk beside Kafka Streams with state beyond the page cache, under a memory
// limit, and with many tasks.
//
//	make scale TRIALS=window PRODUCTS=kolk BASE=HEAD~1
//	make scale TRIALS=updates PRODUCTS=kolk RUNS=1 KEYS=3000000 PROFILES=prof ARGS='-cache 128'
//
// It needs Linux 5.10, CAP_SYS_NICE, and a TMPDIR on a disk, not tmpfs, with room for the largest
// state twice over. It needs no container, and changes only its own processes and files. It starts
// its own broker, even if KAFKA is set. The trials latency and tasks warm that broker up first,
// and every second run takes the products in reverse order. Do not trust wall times if "other CPU"
// is above a few percent.
//
// # Trials
//
//   - restore: one aggregate with Options.Keys rows, keys of 16 bytes and random values of 400.
//     The time runs from the start of the process until 100 random updates have their results.
//   - updates: the same state, and a backlog of uniformly random keys.
//   - latency: a trickle of such updates, each timed from when it was due until its committed
//     result is read.
//   - zipf: a backlog with Zipf's skew, exponent 1.1. This partly measures that kolk logs a hot key
//     once a commit.
//   - peer: a second instance of kolk copies the same state from the first, which is idle. The time
//     runs from its start until all its replicas are warm. Before it, the driver copies the same
//     tables over HTTP, and syncs each. Both read from a cold cache, and need room for the state.
//   - window: half as many rows, in one open window of an hour.
//   - join: half as many records in the two buffers of a join within an hour. Each record of the
//     backlog has one old partner.
//   - dedup: ids of 64 bytes, with a quarter of the page cache. Every second record repeats a
//     random old id. In Kafka Streams, a processor does the same point reads as kolk.
//   - sizes: kolk's CPU time for an update, at each of Options.Sizes. Only this trial compresses
//     its changelog, so its restores cannot be compared with the others.
//   - limits: kolk's memory and speed in a restore and a backlog, with half as many rows, under
//     each of Options.Limits and without a limit.
//   - nexmark: the same for q9, q18 and q19. It needs Python and pip.
//   - tasks: two aggregates with a repartition topic between them, and 400 possible keys in each
//     task; with a trickle and at rest.
//
// # Method
//
// A turn is one process with new topics and an empty directory. The driver writes the state
// straight into the changelogs, and the broker does not compact them. The first five trials share
// a turn.
//
// The page cache is imitated, except in nexmark and tasks. Whenever read_bytes and write_bytes of
// the process have grown by its size, the driver drops the clean pages of the state directory, with
// process_madvise and posix_fadvise. That also drops hot pages, which a real cache would keep.
// Dirty pages survive, so a product can have more cached. The trial limits has the cache on top of
// its limit, although a real cgroup charges it to the limit. The broker has the machine's cache.
//
// Before a backlog or a trickle, compactions get up to twice Options.Time to end. Then the cache is
// emptied, and the product warms up. A backlog is written beforehand in one transaction. The time
// runs from its commit until the last committed result is read. It is sized to take Options.Time,
// up to 3 million records. Later checkpoints and compactions do not count.
//
// Memory is the largest RssAnon, sampled every 10 ms. That of a backlog includes the wait and the
// warm-up. In limits, nexmark and tasks, kolk has its default memory settings. It reads a limit
// from a variable, and nothing enforces it. GOMAXPROCS is 2. Kafka Streams has its
// default RocksDB, and no record cache.
//
// Results are checked by the number of committed records and a checksum of their keys and values.
// A result depends on the first and the last 8 bytes of a stored value. Afterwards, dedup repeats
// about 1 % of the new ids, and join sends partners for about 1 % of the new records. A wrong turn
// gives no figures. The middle of a stored value is not checked, nor is what the products write to
// their changelogs.
package scale
