package contract

import "time"

// NetworkVariable is the environment variable in which package network passes a Network, as JSON.
// kolk then runs with its default compression, and answers each SIGUSR2 with the event "waited".
const NetworkVariable = "CONTENDER_NETWORK"

// Network says how kolk's contender commits, and what it measures in its own process.
type Network struct {
	CommitEvery      time.Duration // zero means kolk's default
	ProfilesBlocking bool          // needed for the event "waited"

	// With a CallRate, the contender runs requests.Counts in place of the scenario, and calls itself
	// that often in a second. Its first event is then "called".
	CallRate, Hops int
	WarmUp, Length time.Duration
}

// Waited says for how long the workers have been blocked since the start, in sum.
func (r Reporter) Waited(d time.Duration) error {
	return r.emit(Event{Event: "waited", Ms: d.Milliseconds()})
}

// Called says how long the calls took.
func (r Reporter) Called(median, p99 time.Duration) error {
	return r.emit(Event{Event: "called", Median: median, P99: p99})
}
