// Package simulator runs whole applications through random faults, and lets package catalog judge
// their results.
//
// A seed gives a History: a case of the catalogue, the settings that the case leaves open, and some
// moves, which are faults and commands. Simulate runs it on an in-process broker in virtual time,
// and Run on any cluster. A history fails if the results are wrong, if they do not come, or if an
// instance ends with an error. It also fails if a command has not done what it claims.
// TestSimulation runs many, and shrinks those that fail.
//
// Each history belongs to a Simulation. Faults and Repeats have only faults, and short oracles.
// Commands has all moves, and an oracle that allows for what they have done. Bugs repairs a wrong
// function, and its oracle is an application that never had it.
//
// A seed does not fix the order of goroutines. So a failure that needs a race may not repeat.
//
// # Invariants
//
//   - No fault makes the input break the guarantee of event time. A burst shows in all its
//     partitions at once, and is never delayed if the case has MaxIdle or CloseIdle, or is live.
//   - Faults happen in the instances' connections. Only a new leader needs the broker's help.
//   - No mutex is held while time passes, here or in kolk: virtual time would stop.
//   - After a cut-over between versions that differ, the oracle judges the heir's own results. If
//     only one version had extra results at a node, the oracle skips the nodes downstream. After
//     the way back, it skips a node that has read differing results of the other version from a
//     topic. The checks after a skipped node are not made.
//   - A killed instance loses its network, and then stops. So its disk has no torn write. A
//     killed command likewise still cleans its files up.
//
// # Where to look
//
//	simulations.go           what Faults and Repeats draw; the oracle of each simulation
//	accounts.go              the records that the application has kept; counts of bad input
//	history.go               what a seed draws, and what can be left out of it
//	moves.go                 the table of moves, and the faults
//	verbs.go, stalls.go      how a verb runs: twice, killed or cut off; how long it may pause tasks
//	commands.go, restores.go moves that are verbs; those that stop the application
//	changes.go               which histories change the service; refusals by cause
//	deploys.go, growth.go    deploys of another topology; inputs that get more partitions
//	backfills.go             backfills of a new store, or of a right one
//	aging.go, repairs.go     retention and compaction after the verdict; the commands that follow
//	harm.go                  what those commands may change
//	services.go              repairs with a processor, a long MaxIdle and traffic; counts by shape
//	bugs.go, twin.go         a wrong function and its repair; the application that never has it
//	steps.go                 the next steps that commands name, and which refusals they may meet
//	copies.go                copies of stores from a peer, which break off at either end
//	rewrites.go              restores that convert rows, or load them from files
//	sink.go, database.go     a SQL sink, and what it writes to
//	letters.go               records that fail, and their replay
//	replays.go               a replay, and then a restore, a reset or a dual run
//	corrections.go           verbs that change a key, after the verdict
//	stayserased.go           restores, resets, cut-overs and backfills after an erasure
//	backlogs.go              the backlogs that those callers meet
//	callers.go, watchers.go  Send, reads with tokens and Watch, after the verdict
//	untilend.go              run --until-end, after the verdict
//	judgements.go, doubts.go what reconcile and dualrun compare may say; planted flaws
//	order.go, timetable.go   moves and notices of NewStrict; by when results must come
//	arrivals.go              histories with real producers
//	strict.go                histories of NewStrict, and their alerts
//	versions.go, tables.go   what can be judged after a cut-over
//	network.go, refusals.go  connections that break, and responses that are late, lost or changed
//	frames.go, prefix.go     the wire; how histories share a real broker
//	run.go                   bursts and moves in their order; the wait for the verdict
//	fleet.go, topics.go      instances; input and output
//	shrink.go, coverage.go   what a campaign reports
package simulator
