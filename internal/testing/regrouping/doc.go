// Package regrouping checks that a grouped table subtracts what it has added, whatever deploys and
// commands have done in between. It has only tests.
package regrouping
