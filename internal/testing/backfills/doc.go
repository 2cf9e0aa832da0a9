// Package backfills checks the command backfill against a twin application that has always had the
// right build. It has only tests.
package backfills
