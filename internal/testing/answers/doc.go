// Package answers checks that the rows which callers query survive a cut-over, a restore, a replay
// and a long stop, or that kolk says that they may not. It has only tests.
package answers
