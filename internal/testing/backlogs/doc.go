// Package backlogs checks in virtual time that a backlog runs at the speed of its functions when
// the brokers are far away, and that nothing else suffers for it. It has only tests.
package backlogs
