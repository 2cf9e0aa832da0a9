// Package plainproto checks applications whose keys and values are Protobuf messages without a
// schema registry. It has only tests. Python's library has written their records: see
// testdata/records.py.
package plainproto
