// Package topology is where an application declares what it computes: streams, tables and joins,
// with typed keys and values.
//
//	orders := topology.JSONTopic[Order]("orders")
//	perCustomer := topology.NewTopic("orders-per-customer", serde.String(), serde.Int64())
//
//	b := topology.New()
//	b.Stream(orders).
//		GroupBy(func(_ string, o Order) string { return o.Customer }).
//		Count("order-counts", store.FiniteKeys(100_000)).
//		To(perCustomer)
//	top, err := b.Build()
//
// A Builder opens topics as streams and tables. Methods of streams and tables return new streams
// and tables. Build checks the whole and returns a Topology. A kolk.App runs the Topology, and a
// topologytest.Driver tests it without a broker. Most methods have an example that runs.
//
// [New] is [NewStrict] with two seconds, whose comment says what it promises and costs.
// [NewUnordered] has the defaults of Kafka Streams, with which a backlog can give other results
// than live traffic.
//
// Three rules cover most of the package:
//
//   - A method that creates a store or an internal topic takes its name as the first argument. The
//     name is part of your data: a store, its changelog and its repartition topic are found by it.
//     No other change of the topology affects the name.
//   - State has a bound: a window, or a store.Bound where there is no window.
//   - Functions get key and value. Methods whose names end in Values keep the key, and their
//     functions get the value only. Methods with Record in their names pass the whole record.
//
// Functions run again when a record is processed again, and they run for many partitions at once.
// So their side effects must be safe to repeat, and safe for concurrent use. The functions of
// tables must also return the same result for the same row. If a function panics, its record counts
// as failed; see OnError. To call a slow service, use Stream.LookUpAsync.
//
// The function of a join may change its argument and return it: other calls of the same join do not
// see the change. But overlapping windows, and the branches behind a function, share the pointers,
// maps and slices in a value, so copy those before you change them. The comment of [Stream] has the
// rules.
//
// # Words
//
// A topology is a graph of nodes: sources read topics, operators compute, sinks write topics. A
// sub-topology is a part of the graph that is connected without a topic in between. Each
// sub-topology runs as one task per partition of its source topics. A task runs in one goroutine,
// so its state needs no locks.
//
// A repartition topic is an internal topic. It brings records to the right partition after their
// keys have changed. A changelog is an internal topic that holds a copy of a store. Two topics are
// co-partitioned if they have the same number of partitions and choose the partition of a key in
// the same way. Then equal keys reach the same task.
//
// # Serdes
//
// A Topic has the serdes of its keys and values. A stream keeps its serdes as long as the types
// stay the same. If a function changes the type, the serde registered with Builder.Default is used.
// Without one, string, []byte, int16, int32, int64, floats and bool have a built-in serde; see
// serde.Builtin. The type int and unsigned types have none. After Builder.DefaultJSON, the
// remaining types are written as JSON.
//
// WithKey and WithValue set a serde explicitly. Build reports every serde that is missing, so none
// is missing at run time.
//
// # Nulls
//
// Operators without state pass on records with a null key; functions get the zero key. FilterRecord
// and MapRecord can see that a key is null, and MapRecord can return a null key. Operators with
// state drop records with a null key and count them as "null_key". But the left stream of a left
// join and both streams of an outer join send such a record at once, with nil as its match. An
// empty key is not null: it is an ordinary key of zero bytes.
//
// In a stream, a record with a null value deletes its key in a table or a compacted topic
// downstream: see Stream.ToTable and Stream.To. Otherwise it is dropped at the source and counted
// as "null_value". If your functions need nulls, read the topic with serde.Optional. Then the
// values of the stream are pointers, and nil is a null value. Operators treat it as Kafka Streams
// does.
//
// In a table, a null value deletes the row. Functions never see it.
//
// # Keys
//
// Two keys are the same if their serde encodes them as the same bytes. JSON writes the zone of a
// time.Time, so call UTC on a time in a key. Otherwise one moment can be several keys.
//
// Build rejects these types as keys, and says what to use instead:
//
//   - pointers: use the value; a null key needs no pointer
//   - interfaces: use a struct or a string
//   - channels: use a string or a number
//   - floats and complex numbers: use an integer of the precision you need
//
// # Time
//
// All operators use event time: the timestamp of the record, or the time that the function given to
// Topic.TimedBy returns. Stream time is the largest event time so far. Each operator that closes
// windows or drops late records has its own stream time, made of all records that have reached it
// in its partition. The rows of a joined table do not advance stream time downstream of the join.
//
// Stream time waits while earlier records may still come: from a slower partition upstream of a
// repartition topic, by a slower path, or from an operator that holds them back. This limit is the
// watermark. So a grace period only has to cover how far records are out of order within one
// partition of the input.
//
// A watermark does not cross a topic that another application writes, nor a topic of your own that
// has TimedBy or closes a loop. The old records of such a topic can be as far out of order as the
// tasks that wrote them were apart. To read them, choose a grace period that covers that distance.
//
// Joins with tables, TTLs and timers also depend on the order of records. They get the records of
// all partitions in event-time order, if each reaches Kafka within the delay: see NewStrict. For
// records that take longer, join with Stream.JoinAsOf, and put Stream.InOrder before a processor or
// a pattern.
//
// Stream time is committed with the offsets. A restart or a move to another instance does not
// change it. So the same records in the same order give the same results, if none is behind
// by more than the grace period.
//
// While an operator gets no records, its stream time stands still. The last windows stay open, and
// unmatched records and partial matches wait. After 10 seconds, or MaxIdle if that is longer, kolk
// advances the stream time of an idle operator as far as the records of other partitions and paths
// allow. With NewUnordered, it does so only downstream of a repartition topic or InOrder, or if
// another operator waits for this one. If the whole input is idle, call the driver's End in a test,
// and set kolk.Config.CloseIdle in an application. If CloseIdle is shorter than the wait above, it
// replaces that wait.
//
// # Windows
//
// A WindowTable has a row for each key and window. You get one in three steps: GroupByKey or
// GroupBy; then Windowed or Sessions; then Count, Reduce or Aggregate. Package window has the kinds
// of windows. Rows are kept as long as late records can change them, so no other bound is needed.
//
// A WindowTable can be read in several ways, also at the same time:
//
//	rows := b.Stream(orders).
//		GroupByKey().
//		Windowed(window.Tumbling(5 * time.Minute)).
//		Count("counts")
//
//	rows.Final().To(bills)                         // one result per window, when it closes
//	rows.To(dashboard)                             // every update
//	rows.OnCommit().To(dashboard)                  // at each commit, the last update per window
//	rows.Throttle("slow", time.Minute).To(alerts)  // at most one update per window and minute
//
// Final needs no buffer, because it reads the results from the store. Suppress gives the same
// results with a buffer. Use it only if your application comes from Kafka Streams with rows in that
// buffer, or for joins of windowed tables, which have no Final.
//
// Two more operators remember records for some time. Deduplicate drops records that were sent
// twice. Sequence finds records that follow each other, or a record that does not come.
//
// # Large aggregates and hot keys
//
// An aggregate is one entry of a store, and must fit into one Kafka record. CountDistinct,
// AggregateDistinct, Top, Last, and Min and Max of a GroupedTable keep a row for each member
// instead. WindowStream.Regroup aggregates final results again in the same windows.
//
// With HotKeys, Count, Reduce and AggregateWithMerge combine records before the repartition topic.
// Grouped.WithoutValues keeps the values of a count out of that topic. Grouped.Sliced lets hopping
// windows share their work.
//
// # Reading the signatures
//
// Go infers most type parameters of methods from the functions that you pass. Some type parameters
// only repeat the type of an argument, such as B in Count[B bounds](name string, bound B). They
// make programs smaller: the compiler then includes only the methods that the program calls.
//
// # Mistakes
//
// Wrong types do not compile. Build finds everything else: a missing serde, two stores with the
// same name, an illegal name. It returns all faults at once, each with the line of the declaration
// and a remedy. App.Run checks what only the cluster knows, such as partition counts and existing
// state, before it reads the first record.
package topology
