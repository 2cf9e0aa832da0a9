// Package meta has all that the engine stores beside rows: the metadata of committed offsets, and
// the record that ends a checkpoint. It owns every name and number in them. Their layouts are in
// internal/stored-formats.md, and each released layout keeps its reader here.
//
// The metadata of an offset lets a new owner go on as the old one did. It has:
//   - the event times of the task and its operators, so that lateness is judged as before
//   - the transactional id, so that the transaction of a dead owner is ended at once
//   - the stores and repartition topics that are complete up to the offset, with their formats and
//     retentions
//   - the offset itself, which reveals a move by another tool, and the gaps that a user has
//     accepted
//
// What Kafka Streams reads stands first. The names under which numbers are stored never leave the
// package: callers use the fields of Meta and Marks, and a Mark or Clock for the number of one
// owner. table.go has a row for each name.
//
// # Adding a fact
//
//  1. Add a field of the type Number, such as in Source, and its row in table.go. For one number
//     per topic or node, add a MarkKind in place of the field. Source.Began is a model.
//  2. Set it in Facts.Save of package carried. If it is about how an input begins, set it in
//     Starts.source of package upgrade. That builds a new Source, so it must copy each fact to
//     keep.
//  3. Give it a rule for restores, in restored.go.
//  4. Run the tests with -update, and add its meaning to the new row in internal/stored-formats.md.
//
// Readers must handle its absence. All entries are left out together when room is short, and
// offsets that a reset, a restore or an earlier release commits can lack it.
package meta
