// Package instance runs an application in this process: it connects to the brokers, joins the
// group, and gives the tasks that the group assigns to workers.
//
// # Invariants
//
//   - One group client keeps the membership, and does nothing else. Package rebalance decides which
//     instance runs a task. Package balance moves tasks between its workers (balancer.go).
//   - Tasks that stay run through a rebalance.
//   - The instance commits before it gives a task away. Then it keeps the stores as a standby, or
//     writes them out in the background. A task that is lost is closed without a commit.
//   - Every commit compares the member id, because the client can be evicted and join again without
//     saying so.
//
// A stopping instance joins as leaving, and works on until others have its tasks (drain.go). If a
// function hangs for five minutes, the instance leaves the group, provided that the group has other
// members (hang.go). It also stays out of a group that has a member which is too old (compat.go).
//
// # The packages of this layer
//
//	worker      the goroutine that runs tasks: fetch, process, commit
//	balance     plans which tasks move between workers
//	standby     replicas of tasks that run elsewhere
//	peercopy    fills an empty replica with the files of another instance
//	globals     replicas of global tables
//	statedir    the directory on the local disk
//	pause       pauses, and the roles in a dual run
//	correction  sets and erases a key through its task
//	query       reads of state from outside, here and in other instances
//	report      what the parts of an instance say about themselves
//	figures     metrics and probes
//	hotkeys     frequent keys and large entries
//	serve       the built-in HTTP server
//	group       the group's name, for spans
//	host        the inside of a kolk.App, for the tools
//	buildinfo   the version and commit from which the program was built
//
// The public packages metrics and tracing belong to this layer too.
package instance
