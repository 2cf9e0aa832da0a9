// Package progress says how far event time has come at any node of a topology. It has no state of a
// task, and asks no broker: it is arithmetic on the graph and on a [Survey].
//
// Each edge of the graph has a watermark: no record comes there that is further behind it than it
// was behind its source partition.
//
//	source              the time of its partition; at its end, the newest time of those it meets
//	operator            the least of its parents, through Node.Earliest, and no later than its hold
//	repartition topic   the least of its sinks, over all tasks that write it
//
// A hold is the time of the oldest thing that an operator has yet to send. Sub-topologies may form
// cycles, but nodes do not. So no watermark waits for itself.
//
// A commit stores the times of a task's inputs, and the hold of each sink, in the transaction that
// has the task's records. A survey reads the committed offsets, and then the ends of all
// partitions:
//
//	orders/0  committed up to 12:40
//	orders/1  committed up to  9:05    this is the watermark behind the repartition topic
//	orders/2  read to its end          takes 12:40: no record of it is on its way
//
// The watermark holds for a task once it has read the topic up to the survey's end. A user's topic
// that the topology writes and reads can count as a repartition topic: see graph.Graph.LinkTopics.
//
// The parts of the package:
//
//	Plan      which clocks need a limit, and whose time they may take
//	Formula   the watermark of some edges, from the inputs and holds of their task
//	Survey    the watermarks of topics
//	Barrier   whether upstream has finished with the records that it had at some moment
//	Round     how far event time advances at the end of the input
//	align.go  which sources wait for a slower one
//
// Package worker asks the brokers, and package clocks moves the clocks.
package progress
