// Package starts checks, without a broker, that a start does not depend on which tasks have
// committed first. It enumerates the states that the simulator meets by chance. It has only tests.
package starts
