package rebalance

// Work describes a task to [Assign].
//
// Deprecated: Use [Task].
type Work = Task

// Spread distributes the tasks of one process over its workers.
//
// Deprecated: Use [AssignWorkers].
func Spread(tasks []TaskID, workers int, current map[TaskID]int) map[TaskID]int {
	return AssignWorkers(tasks, workers, current)
}
