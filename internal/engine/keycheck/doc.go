// Package keycheck looks at samples of keys for two causes of lost join results: keys in a wrong
// partition, and equal keys with different bytes.
//
// Each task has a [PartitionCheck] for its own partition of an input. Samples of two topics rarely
// share a key. So it compares each key with a store's encoding of it, and the topics by that
// difference. This is a heuristic. It gives notices, and never decides a result.
//
// A [Group] has keys from many partitions. It refuses a topology only if chance cannot explain
// them.
//
// A [Guard] looks at every key, to notice that an input has grown.
package keycheck
