// Package network measures kolk and Kafka Streams with brokers that are milliseconds away. Package
// proxy describes the links. It needs Linux.
//
// The products are the contenders of package bench, exactly-once, with two workers and four
// partitions. kolk has its default settings, so unlike in package bench it compresses its output
// and has no memory limit. Kafka Streams has no cache, so both send every update of a count. The
// products take turns on one warm cluster. Each run has a new process and a warm-up that is not
// measured.
//
// # Backlogs
//
// The case count counts records of 100 bytes by 100,000 keys. The case windows repartitions small
// orders by 100 regions, and sends their final sums for windows of a second without grace. A window
// has 4,000 orders, and each input partition is in order.
//
// All runs share one input, which is longer than they can process. The rate comes from the
// committed offsets, from a commit before the measured time to one after it. For windows, these are
// the offsets of the repartition topic, which also count one transaction marker for each commit.
//
// Waiting is the share of time for which the goroutines of kolk's workers are blocked, according to
// Go's block profile. Waiting for a CPU or in a system call is not included.
//
// Afterwards, each output record is compared with a batch computation, and none may be missing up
// to the committed offsets. Kafka Streams drops orders as late behind the repartition topic. Its
// windows that are too small, skipped or repeated are counted. Any other wrong result is an error.
//
// # Latency
//
// A call sends a new key and waits for its committed count, behind no or three repartition topics.
// kolk answers with Send and a query, Kafka Streams through its output topic. Both callers use the
// proxy, and make 100 calls a second. Kafka Streams also runs with a commit every 10 ms.
//
// # Light traffic
//
// In the case live, the products count 1,000 new keys a second. In the case hop, they count 100 a
// second behind a repartition topic. The delay of a record lasts until its count is committed in
// the output topic, and each count is checked. The case hop-window is hop in windows of a minute,
// with 10 s of grace for all products.
//
// In the case join, 1,000 records a second pass a left join with a table that is empty and stays
// quiet. kolk waits for rows for its default delay of 2 s. In timed-join, both topics declare an
// event time, so kolk also sorts them. The product streams-versioned waits as long there, with a
// versioned table and a grace period. It holds a record until a later one comes, so in this case all
// products get 20 further records a second, which are not timed.
//
// The product kolk-30ms has the settings for low latency: one worker, which commits every 30 ms.
// Kafka Streams also runs with a commit every 10 ms here.
//
// The driver connects directly, so all delayed and counted requests are the product's. Its producer
// lingers for 5 ms, so in the case live several records share a request.
//
// Before each round of the products, the driver sends the same input while no product runs, and its
// reader waits at an empty topic. The broker's CPU time for that is subtracted from the runs of the
// round. The reader's fetches of results thus count for the product. The CPU time of Kafka Streams
// includes what its JVM still compiles after the warm-up.
//
// # Starts
//
// A start lasts from the launch of the process until a new count with 16 partitions runs all its
// tasks. It must then count a record.
package network
