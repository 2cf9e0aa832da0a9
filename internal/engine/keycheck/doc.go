// Package keycheck looks at samples of keys for two causes of lost join results: keys in a wrong
// partition, and equal keys with different bytes.
//
// Samples of two topics rarely share a key. So each key is compared with a store's encoding of it,
// and the topics are compared by that difference. This is a heuristic. It gives notices, and never
// decides a result.
//
// A [Guard] looks at every key, to notice that an input has grown.
package keycheck
