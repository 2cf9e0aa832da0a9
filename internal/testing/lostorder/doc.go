// Package lostorder checks the shapes that Build refuses because they lose the event-time order:
// each is wrong, its remedy is exact and keeps the state, and similar right shapes still build. It
// has only tests.
package lostorder
