// Package pause pauses an application through its control topic.
//
// A Client writes a request. Each instance has an Agent, which turns all requests into an Order for
// its workers, and writes their acknowledgements. The agent that has the first task moves each
// request from stage to stage. So a client needs no topology, and may die at any time.
//
// # Stages
//
// Instances look for the control topic every 2 s, and follow it once it exists. Each task waits
// until the topic is read to its end before it opens. A request leaves a stage when all tasks have
// acknowledged it:
//
//   - Approaching: tasks cut their fetches at the offsets. The stage ends when all are there.
//     Only commands such as a cut-over give offsets, which are the ends of one moment.
//   - Draining: tasks take no source records, wall timers or nudges, and commit at once. The stage
//     ends when they are at rest: the topics between sub-topologies are read to their ends, and
//     nothing was committed since a survey that moved no clock. What operators hold stays stored.
//     A topic that sorts a source is fetched to its end, but keeps what follows a common place.
//   - Stopping: tasks commit once more, and then have nothing to commit. When all have done so, the
//     application is paused.
//
// # Leases
//
// Each holder has its own pause, and the strictest counts. Instances time a lease from when they
// read its last renewal. The holder relies on no clock: unchanged offset metadata proves that
// nothing was committed.
//
// A pause without a lease is written with control.Log.PutSince, so a command that was cut off
// undoes no later one.
//
// # Dual runs
//
// The same topic has the Role of an application in a dual run. A task that is not live gets a sink
// that redirects, and a change of role reopens the task. dualrun.Cutover lists the steps by which
// the role moves. Equal offsets do not mean equal final results, so acknowledgements have each
// operator's clock and what it holds.
//
// # Bounds
//
// Without offsets, a pause waits at most 5 s for the user's topics between sub-topologies, and for
// the inputs of an ordered topology to reach a common event time. It waits 2 s for watermarks to
// catch up, and leaves a record unread whose task has waited for 2 s. A paused partition does not
// count as idle.
//
// An instance that may not describe the control topic runs as if there were no pause, and no pause
// is confirmed while it has a task. One that finds the topic and cannot read it keeps its tasks as
// they are, opens no other, and waits outside the group at a start.
package pause
