// Package notice has what kolk tells the people who run it. It imports nothing of kolk, so every
// layer can make a notice.
package notice

// Notice is something that a person should look at. The subject identifies the notice.
type Notice struct{ Subject, Problem, Remedy string }

// Brokers is the subject of the notice that no broker answers.
const Brokers = "brokers"
