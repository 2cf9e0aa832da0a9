// Package sortedcommands checks that no command changes the results of an input that Build sorts.
// It has only tests.
package sortedcommands
