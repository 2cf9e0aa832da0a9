// Package failovers checks how soon an application resumes after a kill, or after an outage during
// its start. It has only tests.
package failovers
