// Package carried answers what a task hands on from commit to commit, beside its rows.
//
// Each committed offset has metadata (package meta has its layout). It is committed in the same
// transaction as the state, so a new owner of the task can continue exactly where the old one
// stopped. [Facts] owns two kinds of things in it:
//
//   - Numbers, such as the clock of an operator. Their users keep a pointer and change the number
//     directly, which costs nothing for each record. Facts saves it, sets it back after an abort,
//     and reads it again for a new owner.
//   - The list of the stores and repartition topics that hold the results of the records before
//     the offset. The next deploy compares its topology with that list.
//
// [Past] has the offsets as they were when the task was opened. The stores need them during their
// restore, before Facts.Start. No other part of a task searches those offsets.
package carried
