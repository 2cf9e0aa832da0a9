// Package rescaling checks that an input can grow under traffic, and that each procedure of
// docs/rescaling.md loses nothing. It has only tests.
package rescaling
