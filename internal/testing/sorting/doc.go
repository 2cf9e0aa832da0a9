// Package sorting tests the inputs that Build sorts: which they are, and that their results are
// those of the events in time order. It has only tests.
package sorting
