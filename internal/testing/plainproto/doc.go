// Package plainproto checks applications whose keys and values are Protobuf messages without a
// schema registry. It has only tests. Python's library has written their records: see
// testdata/records.py. It also checks applications whose values are those of OneOf, what an
// output does with its subjects in a registry, and keys that differ between its two encodings.
package plainproto
