// Package rebuilds checks that a reset and a dual run lose no state, revive no erased key, and
// leave the table outputs right. It has only tests.
package rebuilds
