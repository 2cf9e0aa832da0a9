// Package requests runs callers on a real broker: examples/bank through kills and moves, and a
// benchmark of the time from Send to the answer. Package network makes the same calls.
package requests
