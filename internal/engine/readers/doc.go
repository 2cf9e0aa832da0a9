// Package readers answers what the bytes of a task's input records mean: their event time, and
// whether they reach the operators at all.
//
// The source operator of each input registers a [Reader], which knows the types. A record is
// decoded before it is chosen, because its event time decides its turn. It is dropped then if a
// user has asked to skip it, if it cannot be decoded, or if it is dated too far ahead. The package
// also watches for keys in the wrong partition, and for records that have missed a deadline.
package readers
