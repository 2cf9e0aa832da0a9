// Package upgrade says whether a topology can continue with the state of earlier runs, where each
// task begins, and with which clocks. It sends no request: it asks a [Past].
//
// The metadata of each committed offset lists the stores and repartition topics that are complete
// up to this offset. From these lists a start finds out:
//
//   - which state continues
//   - which state is new
//   - which state has another name or format now
//   - which state is incomplete, because another version of the application went on without it
//
// If the application must not continue, the error says how to repair the state.
//
// # The steps of a start
//
//  1. CountPartitions compares the partition counts of the inputs with those of the state. The
//     instance creates the missing internal topics.
//  2. Compare compares all committed offsets with the topology. Before it gives up, the instance
//     looks again with stable offsets. plan and topologytest call the same function.
//  3. The instance joins the group, and each task compares its own stable offsets.
//  4. Starts gives the task the clocks and bookmarks of former inputs. After the restore, it gives
//     the first offset of each input, and the facts to commit with it. Savepoints, dual runs and
//     recomputations ask it too.
//  5. A task with a new offset or a new store commits before it takes a record.
//
// If a rule would have to guess, store the fact.
//
// # Rules
//
// A start compares all committed offsets with the topology. Each task compares its own offsets
// again when it opens, because another version may have run meanwhile.
//
//   - A store in the list continues.
//   - A store that is in no list is new if its changelog is empty. Otherwise another version has
//     left it behind, and the start is refused.
//   - Stores of other versions stay in the list, with the offset up to which they are complete.
//   - If a store has other inputs now, its operator takes its clocks from the offsets of the former
//     inputs: see [Starts.Clocks].
//   - If a repartition topic has another name now, and records are left in the old one, the start
//     is refused.
//   - Open windows must keep their bounds: see windows.go.
//   - A new repartition topic must send keys to their rows: see separated.go.
//
// A repartition topic with partial aggregates, or without values, has a name of its own: see
// graph.Topic.Variants. So every release checks such a switch as it checks a renamed topic.
//
// # Missing offsets
//
// Tasks make their first commits one by one, each after its restore. So a partition without an
// offset may belong to a first start, a new input, a grown topic or an inserted Repartition, or its
// offset may be lost. No other package tells these apart:
//
//	counts.go     the partition counts with which the application resumes
//	moved.go      refuses offsets that were lost or moved; newinputs.go has the exceptions
//	inserted.go   the states between the commits of an inserted Repartition
//	handover.go   what a savepoint of such a state hands to a restore
//	sorting.go    how sorting topics come and go
//	starts.go     the first offset of a partition, and the facts that its task commits
//	former.go     the clocks of stores that other inputs have fed
//	guesses.go    what stands in for a fact that an offset lacks
//
// No answer may depend on which other tasks have committed. internal/testing/starts tries every
// subset of them.
//
// # JSON types
//
// Rows have no version, because other releases and Kafka Streams read them. So the JSON types of
// stores are recorded in a topic of their own: see shapes.go. A task records them when it opens,
// with the end of its changelog partition. A partition has one writer, so this offset tells whether
// a build has written a row.
//
// The record also has the text of the store's format, which says more than the hash in the offsets.
// If only the text differs, the newest rows decide: see format.go.
package upgrade
