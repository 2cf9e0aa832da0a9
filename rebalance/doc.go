// Package rebalance assigns tasks to the members of a group.
//
// The package is not for applications, and changes without notice.
//
// A task is a sub-topology on one partition, written 0_3 for sub-topology 0 on partition 3. It
// reads this partition of every topic of its sub-topology. A topic with fewer partitions is missing
// in the higher tasks. The package has three layers:
//
//   - [Assign] distributes tasks over the members of a group, and [AssignWorkers] distributes the
//     tasks of one process over its workers. Both are pure functions, and know nothing of Kafka.
//     The same input gives the same plan, in whatever order it comes.
//   - [Balancer] is a protocol of the classic consumer group. One member, the leader, calls Assign
//     for all. The balancer brings the leader what Assign must know, and each member its tasks.
//   - [Membership] is the group client of a process. It tells a [Listener] which tasks to open and
//     to close.
//
// # The best plan
//
// Assign follows these rules. Each rule only decides between plans that are equal by the rules
// before:
//
//  1. The tasks are balanced, stateful tasks first.
//  2. Tasks stay where they run.
//  3. Other tasks go where the least of their state is missing.
//  4. The tasks of each sub-topology are spread over the members.
//
// So a rebalance without a reason changes nothing. A member that joins takes its share, and no
// more. A process that comes back with its state directory gets its tasks back. A task never leaves
// a living owner only because another member has more of its state.
//
// # Two phases
//
// A partition never goes to a member while another one may still read it. So a move takes two
// rebalances. In the first one, nobody gets the partitions of the task ([Assignment.Withheld]).
// Their owner commits, closes the task in OnPartitionsRevoked, and joins again. In the second one,
// the new owner gets the partitions. Tasks that stay run through both phases:
//
//	a owns 0 1 2 3, b joins
//	phase 1   a: 0 2      b: -        1 and 3 are withheld
//	          a commits and closes 1 and 3, and joins again
//	phase 2   a: 0 2      b: 1 3
//
// The second plan takes nothing away from anybody, because each member already has no more than its
// share. So two phases are enough, unless the group changes in between.
//
// Members with [Config.Grades] do not wait for a heartbeat to tell them of the second phase. They
// join again after 20 ms, and the broker begins the phase when the owner has joined too.
//
// # Standbys and warm-ups
//
// A replica is the stores of a task, following their changelogs. Members tell the leader the
// [Grade] of each. The leader remembers nothing, and plans in three steps:
//
//  1. Assign finds the target of each task, among the members that are not leaving for good.
//  2. Standbys go to other members: first to other racks, then to the fewest standbys per worker.
//  3. The first of these runs the task now: the target, unless its replica is loading; the owner,
//     if the task runs there and the owner stays; the warm member with the fewest tasks; the
//     leaving owner; the target.
//
// A target that does not run its task gets a replica, the warm-up. A member joins again when the
// grade of a replica has changed: at once if a task can move or nothing loads any more, and
// otherwise at most every 5 s. [Membership.Drain] joins as leaving.
//
// # Claims
//
// A member that joins claims the partitions that it owns. The claim holds if it was made in the
// generation that has just ended. A member with an older claim has missed a generation, and another
// member may have run its tasks meanwhile. So nobody gets these partitions in this round, and the
// member must close the tasks. It may open them again later, from the committed state:
//
//	generation 7 ends
//	a claims 0 and 1, made in generation 7    a keeps 0 and 1
//	b claims 1 and 2, made in generation 3    b must close 1 and 2; 2 is withheld
//
// What b has written meanwhile is refused at its commit, in package exactlyonce.
//
// # Members of different builds
//
// The numbers of sub-topologies may change with the topology. So the group knows a sub-topology by
// its topics and its fingerprint. Members with equal builds share the tasks. If the builds differ,
// only the sub-topologies of one build run: of the build with the most workers, and if two have
// equally many, of the one that owns more partitions. So a rolling deploy switches once, half-way.
// No task of the new build begins before the last task of the old one has ended, because both may
// write the same store, in tasks with other topics.
//
// A build that waits gets warm-ups of all its tasks. The switch waits until their targets are warm,
// or until the old build has no tasks. The standbys of the new build are loaded after the switch. A
// store cannot warm up if the new build feeds it only from other topics than the old one, so its
// task restores after the switch.
//
// # The bytes
//
// The outer messages are those of Kafka's own assignors, so that tools can show the group: the
// subscription is a ConsumerMemberMetadata of version 3, and the assignment is a
// ConsumerMemberAssignment. Our part is their user data. It begins with two bytes: the version that
// wrote it (4), and the oldest version that can read it (1). A later version that only appends
// fields raises the first byte. Readers ignore fields that they do not know.
//
// Strings and lists begin with their length. Numbers are unsigned varints, unless a size is given:
//
//	subscription: process, host, rack, workers,
//	              sub-topologies: id, fingerprint (8 bytes), flags (1: stateful), topics
//	              revision
//	              positions: sub-topology, partition, position
//	  since 2:    flags (1: keeps replicas, 2: leaving, 4: its build has run, 8: fetches members)
//	              standbys
//	              grades: sub-topology, partition, grade (1 byte)
//	assignment:   digest (8 bytes), flags (1: must rejoin)
//	              topics
//	              members: process, host, rack, active, standby
//	              missing topics
//	              withheld
//	  since 2:    flags (1: settled, 2: may leave, 4: its build runs, 8: lacks topics and members)
//	              replicas, incoming: sub-topology, partition
//	              if flag 16 is set, matches: pattern, topics
//	  since 3:    the oldest version of all members (1 byte)
//
// Active and standby are lists of a topic (an index into topics) and its partitions. Each partition
// is written as its distance from the one before, and the first one from 0.
//
// Only the outer message says which partitions belong to the member. If the leader cannot read a
// member's user data, the member keeps its partitions and gets no others. If a member cannot read
// the leader's user data, it runs its partitions, but does not know the hosts of the others.
//
// Members of version 1 get no replicas. Under a leader of version 1, nobody has replicas or drains.
//
// The broker stores all these messages in one record. If that would exceed 900 kB, only one
// assignment lists the members, and a [Membership] with grades reads the list with DescribeGroups.
// The record still grows with the number of members times the length of all input names. Beyond 1
// MB, max.message.bytes of __consumer_offsets must be raised. With thousands of tasks, planning
// also lengthens each handover. make plans measures both.
//
// # Static members
//
// When a static member restarts within its session, the broker repeats its last assignment, without
// a rebalance. Two fields of the assignment show the member that it has to ask for one
// ([Assignment.Rejoin]):
//
//   - The digest is that of the member's subscription, up to the sub-topologies. If it has changed,
//     the member runs another build. It is zero if the leader could not read the subscription.
//   - "Must rejoin" is set in the first of two phases, if others wait for this member's partitions.
//
// The member then raises the revision in its subscription. Otherwise the broker would take the
// request to join for a repetition of the last one.
//
// A repeated assignment also has an outdated "settled". So a static member with grades joins once
// more after each start.
//
// # Dead members
//
// The group waits for a silent member until its session times out. A caller that knows of a death
// can end that wait, with [MembershipConfig.Predecessor] or [Membership.Remove].
//
// # When a rebalance happens
//
// The client builds the subscription when it joins. So positions may change at any time without a
// rebalance. A member joins when it starts, when the broker announces a rebalance, when it has
// given up partitions, when its topics change, and after ForceRebalance. The leader also joins
// again when a topic of the group gets more partitions, or is created. It notices this when it
// refreshes its metadata (every [kgo.MetadataMaxAge]).
//
// # What is missing
//
//   - The streams group protocol (KIP-1071), in which the broker assigns.
//   - Racks do not influence where tasks run.
//   - Topics are not created. A missing topic is reported ([Assignment.Err]), and the
//     sub-topologies that read it get no new tasks.
package rebalance
