// Package pace decides when a worker commits, and when it fetches. It sends no request and never
// reads the clock: the worker describes itself and its tasks, and gets times back.
//
// # When a worker commits
//
// A worker commits at the end of each interval. An interval that the user has set is fixed. The
// default one grows while the worker has a backlog and nobody expects a result soon, because a
// worker stands still during a commit. See Pacer.Adapt, and Backlog for what counts as one.
//
// Processing during a commit would need two generations of dirty state, clocks and output. A longer
// interval blocks readers for up to a second instead. So a worker that also has a live task or a
// watcher keeps the short one, and the balancer moves live tasks away.
//
// # When a worker fetches
//
// Nobody sees a result before its commit, and in light traffic a fetch for each record costs more
// than the record does. So there is one rule:
//
// A worker that has caught up lets records wait on the brokers for as long as their results would
// wait in the worker. That is until shortly before its next commit, or before its next timer of the
// wall clock. Then it fetches them, asks for one survey if its tasks need one, and processes them.
//
// With the default interval of 100 ms, such an interval looks like this:
//
//	commit ends        asleep: no requests        fetch, survey, process    commit begins
//	|---------------------------------------------|<------ the lead ------>|
//
// The lead is a round trip or the time of a survey, plus the longest time that the tasks have
// needed in recent intervals. A survey is the set of requests that lets event time move: see
// package clocks. Workers that need surveys shorten an interval to commit together, so that one
// survey serves them all. A worker whose lead exceeds half of the interval does not sleep. If the
// topology has a repartition topic, the interval is shorter by half of the time of the last commit.
//
// The rule applies after three small commits in a row, so a lone record is still fetched at once.
// It does not apply where somebody could tell the difference: see Pacer.mayDelay and Task.IsPrompt.
// A caller, a backlog or batches that need a fetch each end a sleep: see mustStayAwake. A wait for
// MaxIdle begins only with the fetch, so a worker that may have one polls ten times per MaxIdle.
//
// A worker with many tasks also waits a few milliseconds between small polls where it may not
// sleep, because each poll costs time for every task: see Pacer.Polled.
//
// A Pacer has no lock. Only the worker's goroutine may use it, or a caller while the worker waits.
package pace
