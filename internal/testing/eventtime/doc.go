// Package eventtime checks the guarantee of docs/event-time.md in single cases: with whole
// applications, and with topologytest. It has only tests. They are not in apptest, because that
// package takes minutes to compile.
package eventtime
