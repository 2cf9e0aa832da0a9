// Package windowing checks the lists of windowed rankings, and the methods of WindowStream. It has
// only tests.
package windowing
