// Package catalog has an entry for every exported operator of package topology: how to declare it,
// and a plain model of its results. Draw makes a topology and its input of these entries, and
// Case.Check judges what an application has made of them. The models share no code with the engine.
//
// Each operator writes its results to a topic of its own. Check goes through them in order. A model
// lists what its operator may send, what it must send, and when that is due. Results that do not
// depend on order go on to the next model as the batch has them, and others as they were sent.
//
// With NewStrict, each key's results must also equal the reference: what topologytest makes
// of the merged log, with one partition. Only the nodes that plan names, and those downstream, are
// excused. The models judge the reference too, and there they know the order of all records.
//
// Check allows for what commands and deploys have done. Two shorter oracles do without that:
// CheckExact compares every node with the reference, and CheckRepeated judges at-least-once.
//
// # To add an operator
//
// Add an entry to laterEntries in entry.go. Its traits say what it does with keys and time; graces,
// input and what is due follow from them. The model often is one that is there: each, aggregate,
// inWindows, lookUp.
//
// # Where to look
//
//	entry.go, value.go   what an entry is; keys, values and the user's functions
//	node.go              options, lags and graces of an entry in a topology
//	draw.go, pairs.go    what a seed draws
//	input.go             bursts that keep clear of the exceptions, and their endings
//	places.go            the guarantee: which partitions meet, and which clocks must move
//	batch.go, want.go    what a model gets, and what it expects
//	variants.go          options of drawn cases: TimedBy, many keys, the smallest durations
//	mutable.go           pointers and maps as values, and functions that change them
//	wire.go, live.go     records that must change nothing; producers near the wall clock
//	arrivals.go          producers that linger, retry and lag; what MaxIdle must cover
//	strict.go, alerts.go cases of NewStrict with one bad input; when their alert must fire
//	disorder.go          several producers for a partition; where their order may show
//	log.go, reference.go the merged log, and its results
//	ordered.go, exact.go the guarantee of NewStrict; the models that know the order
//	likeness.go          what that comparison excuses
//	extras.go, growth.go what a deploy adds or removes; inputs that get more partitions
//	backfills.go         extras that get their history; what a recomputation must repeat
//	aging.go             cases for repairs; what results are made of; where retention may cut
//	services.go          cases for repairs with a processor, a quiet table and a long MaxIdle
//	bugs.go              wrong functions; in what a repaired node must equal one without them
//	check.go             the verdict
//	faults.go            cases in which every node is compared, and their verdict
//	badrecords.go        their bad times, null keys, stragglers and tombstones
//	accounts.go          what each of their nodes must keep
//	repeats.go           the verdict under at-least-once
//	shrink.go, story.go  for the report of a failure
package catalog
