// Package topologytest runs a topology in a test. It uses the real task engine and real stores, but
// no broker. A test can have any number of partitions, and it controls the time.
//
//	func TestOrders(t *testing.T) {
//		top, err := build() // a *topology.Topology
//		if err != nil {
//			t.Fatal(err)
//		}
//		d := topologytest.New(t, top, topologytest.Partitions(4))
//		in, out := d.Input(orders), d.Output(totals)
//
//		in.Send("bonn", Order{Cents: 100})
//		out.Next("bonn", 100)
//
//		d.Restart() // the disk is lost: totals come back from the changelog
//		in.Send("bonn", Order{Cents: 50})
//		out.Next("bonn", 150)
//		out.None()
//	}
//
// [Input.Send] sends a record, processes it, and commits. When Send returns, everything that
// follows from the record has happened, even downstream of repartition topics and of topics that
// the topology both writes and reads. With [ManualCommit] the test decides when to commit, and can
// lose what is not committed.
//
// If the topology sorts an input, records with an event time of their own wait until the test reads
// an output or a store. So records that you send out of order give the results of time order:
//
//	in.Send("parcel", Scan{Status: "delivered", At: d.At(time.Second)})
//	in.Send("parcel", Scan{Status: "loaded", At: d.At(0)})
//	out.Next("parcel", "loaded")
//	out.Next("parcel", "delivered")
//
// To make a record late, read before you send it. Call [Driver.CatchUp] before you look at a side
// effect. Nothing waits like this while a loop over store.Watch runs.
//
// The driver logs likely mistakes, which `go test -v` shows: for example, a change of a value that
// another branch sees, or a processor whose state is split over tasks. They fail no test, some only
// show with several partitions, and [Must] logs nothing. To notice unintended changes of a
// topology, compare the text of Topology.Describe with a golden file.
//
// # Time
//
// There are two clocks. Event time comes from the records. The first record has the start time of
// the driver, and [Input.Send] makes each further record one millisecond later. [Input.SendAt] sets
// the event time; use [Driver.At] for it. Only event time closes windows, expires rows and makes
// records late, and each partition has its own. [Driver.AdvanceEventTime] moves it in all
// partitions without a record. To see the last windows and timeouts, call [Driver.End]:
//
//	in.SendAt(d.At(0), "bonn", order)
//	d.End()
//	out.Next(window.Of("bonn", d.At(0), d.At(5*time.Minute)), 1)
//
// The wall clock moves only when the test calls [Driver.Advance]. This fires the processors' timers
// of wall-clock time. After 10 seconds of it, the stream time of an operator without records
// advances to its watermark, as in an application. The wall clock closes no window past the last
// record, unless the driver has [CloseIdle].
//
// The driver does not read a kolk.Config. The builder's order and grace period apply here too. But
// records wait for the wall clock only with the option [MaxIdle], and are dropped as ahead only
// with [MaxAhead].
//
// # Differences from an application
//
// As in an application, there is one task for each sub-topology and partition, with the same
// queues, clocks, timers, stores and commits. The partition of a record is chosen from its encoded
// key, by the partitioner that its topic declares. So PartitionedAs simulates a producer such as
// Python's, but no test can show that your real producers differ from the declaration. Three things
// are different:
//
//   - All tasks share one transaction.
//   - Records in a repartition topic are read immediately. An application reads them after the
//     commit. So a test says nothing about latency or load.
//   - The tasks run in a fixed order, so a test always has the same result.
//
// # Failures
//
// Three methods lose something. None of them may change the results:
//
//   - [Driver.Abort] loses a transaction. Everything since the last commit is done again.
//   - [Driver.Crash] loses the process at the worst moment: right after a commit, before the local
//     stores have learned of it.
//   - [Driver.Restart] loses the disk.
//
// Call one of them after each record. If the test still passes, the topology keeps all its state in
// the right place.
//
// # Reading history
//
// When an application starts on topics with many old records, it reads some partitions faster than
// others. [RandomSpeeds] does the same. Records wait until [Driver.CatchUp] reads them all, at
// speeds that depend on a seed. Meanwhile transactions are aborted, tasks crash, and disks are
// lost. Compare the results of several seeds. If they differ, they depend on the order in which
// partitions are read. Then your application may also give different results after an outage.
//
//	for seed := range uint64(100) {
//		d := topologytest.New(t, top, topologytest.Partitions(4), topologytest.RandomSpeeds(seed))
//		in, out := d.Input(orders), d.Output(totals)
//		// send the history
//		d.CatchUp()
//		// compare out.Take()
//	}
//
// Final results of windows, sessions and joins are the same for every seed. But which of several
// records is the last one downstream of a repartition topic may differ, unless the topology is
// ordering.
//
// Give a history times before the driver's start, such as d.At(-24*time.Hour). A record that is
// more than a minute ahead of the wall clock moves no watermark if a filter drops it.
//
// A call of LookUpAsync ends before the next record is taken. With [DelayCalls] its result comes
// later, as in an application.
//
// A Driver and everything that it returns may be used only by the goroutine of the test.
package topologytest
