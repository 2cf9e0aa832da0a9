// Package inflight answers which records a task has taken without having sent their results yet,
// because they wait for another service, and what has to wait for them.
//
// An operator that calls a service in the background is a [Caller]. It takes a record now and sends
// its result later. Commits do not wait: before each one, the operator stores the records whose
// calls are still in flight.
//
// State downstream must not notice the delay. So the results then keep the order of their records,
// and the oldest one holds the watermark back. Whatever meets the results by another path waits
// until the calls have ended: see [Call.IsRival]. [Turns] keeps records, timers and idle clocks
// from making each other wait for ever.
//
// A read with a token needs to know up to which offset all results are out. [Calls.Finished] says
// that for calls, and [Calls.Settled] for the round trips of a foreign-key join.
package inflight
