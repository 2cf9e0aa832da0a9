// Package invariants has the switch for the checks that tasks make of their own clocks. It imports
// nothing, so the tests of any package can set it.
package invariants

// Enabled is set by package internal/testing/tier, before any task is opened. So it is false in
// applications and in their tests.
var Enabled bool
