// Package nexmark runs the queries of examples/nexmark beside the same queries in Flink's SQL, on
// one broker, and has DuckDB judge the results.
//
//	events.go   a seeded generator
//	queries.go  the list of queries; flink.sql and judge.sql have their SQL
//	kolk.go     builds and runs the command in program
//	flink.go    builds and runs the JVM in flink
//	judge.go    installs DuckDB, and runs judge.py
//	session.go  jobs by turns, and their figures
//	costs.go    kolk against itself: how the cost grows with the state
//
// Measurements need Linux.
//
// # Method
//
// The generator has Nexmark's proportions and skew. Events have 277 bytes on average, and 10,000
// come in a second of event time. The last three thousands each come a minute later, to close
// windows. Both engines read and write JSON, exactly once, with lz4 and two workers. kolk sends the
// last update of a row at each commit, and Flink after each mini-batch or 100 ms.
//
// Every measured run of both engines is compared with DuckDB's result, by EXCEPT ALL both ways. Of
// updates, the last of each key counts. The windows of the last three thousands are left out.
//
// A job reads the whole topic, commits and closes. Jobs of kolk and Flink take turns. Before and
// after them, each engine runs a tenth of the events. The cheaper of these two jobs is subtracted,
// which takes out the start-up. Flink's planning and the threads of the JIT compiler do not count.
// But Flink generates code for each job, which is slow until it is compiled. What that costs after
// the first tenth counts against Flink, and more events make it less.
//
// Peak memory is the most resident memory during a job, with mapped files. kolk has a new process
// for each job. One JVM runs all jobs of Flink, after three for warm-up. Before each job it
// collects garbage, returns free memory to the system, and has its peak reset. It still keeps the
// classes and compiled code of earlier queries.
//
// "make growth" compares kolk with itself by the same method. Its first two rows grow with the
// results: more bids enter a top 100, and twenty times as many windows close.
package nexmark
