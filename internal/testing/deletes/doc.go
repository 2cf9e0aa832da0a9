// Package deletes checks that a tombstone removes its row from the tables and compacted topics
// downstream, and from nothing else. It has only tests.
package deletes
