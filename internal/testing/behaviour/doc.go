// Package behaviour guards the first promise: a program that is right with the latest release has
// the same results with this code. Its test runs seeded programs (package programs) with both, in
// virtual time. It has no expected values of its own: they are what the release does.
//
// # What is compared
//
// For each key of each output: the records in their order, with times, partitions and a header that
// all input has; the values in any order; the last value; the number of records; and when they
// came. For each node and reason: the dropped records. For each start: whether Run ended by itself.
//
// Each of these is an aspect. While most runs of this code differ in an aspect, both builds run
// again, with other delays of their requests. If the runs of the release then differ among
// themselves, the aspect is left out, and the test prints that share. An aspect that still differs
// after 20 runs of each fails the test. So a change that shows in a minority of runs can pass.
//
// A third of the programs run with aborted transactions, and a third lose their disk and restore.
// Both builds get the same failures, so a part of a task that is not rolled back or not restored
// shows in the committed results.
//
// The family steady has a minute of light traffic, under both guarantees. There, the median delay
// of each output, of a caller and of a Peek may be at most one and a half times that of the
// release.
//
// # After a failure
//
// Mend the code. Only if the release's result is wrong, add an entry to corrections_test.go, and a
// line to CHANGELOG.md. To run one program again, with the log if KOLK_LOG=1 is set:
//
//	make behaviour ARGS='-program catalogue/17'
//
// The flags -release and -code compare any two releases from 0.4.0 on. Only the latest one can
// compile the catalogue, so that family is left out for the others.
//
// # What it does not see
//
// Each program has one instance, so there are no rebalances, standbys or kills: the simulator has
// those. No program runs a command. Package defaults compares the defaults and flags.
package behaviour
