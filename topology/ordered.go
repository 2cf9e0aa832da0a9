package topology

// Ordered gives the topology the results of one log in event-time order, whatever the partitions,
// speeds, downtime and crashes. A record is then joined with the row of its time, and timers and
// expiry come before later records, also downstream of repartition topics.
//
// The price is that a record waits at each repartition topic until no earlier one is in flight:
// about one commit interval, or as long as a task upstream is down. A record that lags by more than
// the grace is late whenever the log has closed its window. docs/event-time.md has the exceptions.
//
// Ordered needs no topic or store. A deploy can add or remove it over existing state.
func (b *Builder) Ordered() { b.isOrdered = true }
