// Package clocks answers how far event time has come in one task, and what is due there: when a
// window closes, a timer fires, or an entry expires. All times are in ms.
//
// # Stream time, limited by a watermark
//
// Kafka Streams goes by stream time: the largest event time that an operator has seen. That is
// wrong after a repartition topic, because one fast writer makes the records of all others late.
// Flink goes by the watermark, which closes windows that Kafka Streams keeps open. kolk combines
// the two:
//
//	clock = min(largest event time that the operator has received, watermark of its input)
//
// So records move a clock, and a watermark only keeps it back. A new clock that needs a watermark
// stays at -1 until it has one. The clock alone says what is late and what is due. Three things
// differ from Flink:
//
//   - Watermarks do not travel with the records. A task derives them from the offsets that the
//     tasks upstream have committed.
//   - A watermark subtracts no allowance for disorder. Each operator has its own grace for that.
//   - A clock that gets no records does not follow the watermark. After a while it is nudged to
//     its next due time, and is then later than the formula says.
//
// # Terms
//
// Watermark, upstream, downstream, idle and grace have their usual meanings. A source partition is
// idle if it is read to its end. These terms are kolk's own:
//
//	clock    The event time of an operator, a processor, or a store with a TTL. That of an operator
//	         goes by its own records. The other two go by all records of the task.
//	item     Work that becomes due by a clock, such as the results that wait in one operator. The
//	         agenda is the list of a task's items.
//	step     A part of the work that is due. The task can commit between two steps.
//	limit    The watermark of a clock's input. A clock needs none if its records keep the order in
//	         which one task has read its sources, and then behaves as in Kafka Streams.
//	hold     The event time of the oldest thing that an operator has yet to send. The watermark
//	         downstream is no later, so the result is not late when it arrives.
//	gate     The limit of one clock, with all that surveys have said about it. A gate outlives the
//	         operators, which each rollback builds again. An input can have a gate without a clock.
//	survey   The committed offsets of all tasks with their metadata, and then the end offsets. It is
//	         all that a task learns of other tasks. Package progress derives watermarks from it.
//	mark     A named number in that metadata, such as a hold: see meta.Marks.
//	barrier  Finds out, over some surveys, whether upstream has finished with the records that it
//	         had at one moment.
//	lender   A source, or a processor that chooses times, whose records reach a clock. An idle
//	         source takes the newest time of the clock's lenders as its watermark.
//	trusted  The time of a partition, without those times of the future that were not sent on.
//	stalled  No record has moved the clock for 10 seconds, or for MaxIdle if that is longer.
//	         A shorter CloseIdle replaces that time. Only a record ends a stall, and no nudge does.
//	nudge    Lets a stalled clock go to its next due time, if the watermark is there. For a periodic
//	         timer or an expiry, it goes as far as the watermark and the ceiling allow.
//	ceiling  How far a nudge may go, where the watermark says too little about the next records.
//	lag      How far a record is behind the time of its source partition.
//	goal     A time to which a driver asks the clocks to go, in a replay or at the end of the input.
//	round    One goal of the end of the input, for all tasks: see progress.Round.
//	rest     A pause in which timers of the wall clock and nudges stop.
//	place    The position of a record in the one log that a task makes of all inputs: see package
//	         order. It is a watermark once the record's turn has come.
//
// # An example
//
// Two tasks read the partitions of "orders", and write the repartition topic "r". We follow a task
// that reads "r", without ordering. Its operator "hold" sends each record once its clock is 30 ms
// past the record's time, as a window would. The processor sends each record from a keyed timer,
// which it sets to the record's time plus 30 ms.
//
//	orders/0 ─┐
//	          ├─▶ r ─▶ hold ─▶ process ─▶ out
//	orders/1 ─┘
//
// The tables are the task's [ClockTable], and a test keeps them true. Each row is a gate. The cause
// is the partition that keeps the limit back.
//
// 1. A backlog. A record of 500 comes from orders/0, and then one of 100 from orders/1. A survey
// shows that orders/1 is committed up to 100, and has more records. So the watermark is 100, and
// the clocks stop there although they have received 500. The record of 100 is not late.
//
//	clock                    time  received  limit  cause     hold  due
//	input/app-r-repartition  -     -         100    orders/1  -     -
//	/process                 100   500       100    orders/1  -     -
//	hold:time                100   500       100    orders/1  100   130
//
// A survey's watermark counts only once the task has read "r" up to the survey's end offset. Until
// then it is pending, since older records may be in the topic. The task asks for the next survey at
// once, because a later limit would make a result due.
//
// 2. An idle partition. orders/1 ends with a record of 110. It is idle now, and takes the newest
// time of the lenders: the 500 of orders/0. The clock of "hold" goes to 130 and sends the record of
// 100, to 140 and sends that of 110, and then to 500. The holds keep the clock of the processor
// back meanwhile, so its timers of 130 and 140 are set before it gets there. Then they fire.
//
//	clock                    time  received  limit  cause                hold  due
//	input/app-r-repartition  -     -         500    app-r-repartition/0  -     -
//	/process                 500   500       500    app-r-repartition/0  -     -
//	hold:time                500   500       500    app-r-repartition/0  500   530
//
// 3. A restart. orders/0 has advanced to 900 with keys of other tasks. That raises the watermark,
// and moves no clock here. A new owner reads the clocks from the metadata of the committed offset,
// and starts with those as its limits until its first survey.
//
//	clock                    time  received  limit  cause                hold  due
//	input/app-r-repartition  -     -         500    app-r-repartition/0  -     -
//	/process                 500   500       500    app-r-repartition/0  -     -
//	hold:time                500   500       500    app-r-repartition/0  500   530
//
// 4. A nudge. After 10 seconds the clock of "hold" is stalled, and a survey gives the watermark
// 900. The clock goes to its due time, 530, and sends the record of 500. It goes no further, so
// that few records become late. The processor sets a timer for 530.
//
//	clock                    time  received  limit  cause                hold  due
//	input/app-r-repartition  -     -         900    app-r-repartition/0  -     -
//	/process                 500   500       900    app-r-repartition/0  530   530
//	hold:time                530   530       900    app-r-repartition/0  -     -
//
// 5. A timer. The processor's clock is stalled too, and now has something due. So the next survey
// nudges it, and the timer fires.
//
//	clock                    time  received  limit  cause                hold  due
//	input/app-r-repartition  -     -         900    app-r-repartition/0  -     -
//	/process                 530   500       900    app-r-repartition/0  -     -
//	hold:time                530   530       900    app-r-repartition/0  -     -
//
// 6. The last record, of 1000. It is due at 1030, but no source has that time. So no nudge sends
// it, however long the task waits. Only Config.CloseIdle would: it adds the time for which all
// lenders have been idle to their time.
//
//	clock                    time  received  limit  cause                hold  due
//	input/app-r-repartition  -     -         1000   app-r-repartition/0  -     -
//	/process                 1000  1000      1000   app-r-repartition/0  -     -
//	hold:time                1000  1000      1000   app-r-repartition/0  1000  1030
//
// 7. The end of the input. The driver asks all tasks what still waits, and begins a round with the
// goal 1030. Sources take the goal as their watermark. The clocks go there from one due time to the
// next, without waiting until they are stalled. The goal is finite, so that tables with a TTL keep
// their rows, and later records are not all late.
//
//	clock                    time  received  limit  cause                hold  due
//	input/app-r-repartition  -     -         1000   app-r-repartition/0  -     -
//	/process                 1030  1000      1000   app-r-repartition/0  -     -
//	hold:time                1030  1030      1000   app-r-repartition/0  -     -
//
// # Which clocks are nudged
//
// A clock downstream of a repartition topic is, and so is each clock with ordering or CloseIdle.
// Any other clock waits for its own next record, as in Kafka Streams. The exceptions are a clock
// whose hold keeps another clock back, and one whose next records wait in an InOrder. nudge.go has
// the rules, and nudging.go the ceiling.
//
// In one log, the clock of an InOrder also goes on once its records have waited by the wall clock.
// That moves no other clock: see release.go.
//
// # What is due at the same time
//
// Keyed timers and expiry that a record makes due come before the record. An operator sends its due
// results when the record reaches it, and periodic timers fire after the record. Without a record,
// the order is that of [Kind].
//
// A periodic timer first fires at the first time that its clock has, and is then due at the
// multiples of its interval. If a record or a nudge takes the clock past several of those, the
// timer fires once. A clock that follows a watermark stops at each, but leaps while more than 32
// are ahead. advance.go has these rules, and those for ordering.
//
// # The types
//
// Each type answers one question, and knows only those before it:
//
//	sources  Which time of an input can be trusted?       future.go, tombstone.go
//	agenda   What is due, and when does a step end?       agenda.go, item.go, clock.go, advance.go
//	places   Which place do the results get?              order.go
//	limits   How far may each clock go?                   limit.go, survey.go, idle.go, stale.go
//	goals    Where does a clock go without a record?      goals.go, nudge.go, ending.go
//	View     What do reports show?                        view.go
//
// [Clocks] calls them in the right order for the task: begin with process.go. [Operators] is the
// same for operators.
//
// # Adding work that is due later
//
// An operator registers an [Item] when it is built. Steps, nudges, pauses and reports then include
// it. This is "hold" of the example, with its records in a store that is sorted by time:
//
//	clock := t.Clocks().Time(store, ":time")
//	var item *clocks.Item
//	release := func(*current.Rec) {
//		for firstDue() <= clock.Now() && !item.Yield() { // Yield ends a long step
//			sendFirst()
//		}
//	}
//	item = t.Clocks().AddItem(clocks.Item{Node: n, Time: clock, Run: release,
//		Due: firstDue, Last: lastDue, Hold: oldestTime})
//
//	// For each record:
//	clock.Observe(r.Time)
//	item.Finish() // what an earlier step has left comes first
//	put(r)
//	release(r)
//
// # Invariants
//
//   - No clock goes back, except in a rollback. It then has the time that a new owner would read
//     from the last commit.
//   - A record moves no clock past its limit. Only a nudge or a goal can, to a watermark that
//     counts idle time or the goal. A release takes an InOrder past it by its wait.
//   - All that a task must do without a further record is an item, and all that an operator has yet
//     to send is in its hold.
//   - Limits move only between records. Within one, they would miss the record's other branches.
//   - Between two steps, the task takes no record and moves no clock.
//   - If no flag of stale.go is set, computing the limits again changes none.
//   - Only the agenda moves a clock without a record. Limits and goals say how far it may.
//
// [Checker] and [View.FindStaleLimit] check the clocks and the flags in all of kolk's own tests.
package clocks
