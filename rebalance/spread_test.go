package rebalance

import "testing"

// A new member loads standbys of all tasks, and those of the small sub-topology are warm first.
func TestSubTopologiesAreSpreadWhicheverReplicasAreWarmFirst(t *testing.T) {
	data := joinData{workers: 1, keepsReplicas: true}
	l := &layout{members: []groupMember{{id: "old", data: data}, {id: "new", data: data}},
		units: []unit{{fingerprint: 1}, {fingerprint: 1}}, candidates: []int{0, 1}}
	byID := make(map[TaskID]*placement)
	for _, task := range newTasks(2, 2) {
		grades := map[int]Grade{0: Warm, 1: []Grade{Loading, Warm}[task.ID.Sub]}
		byID[task.ID] = &placement{Task: task, owner: 0, grades: grades, local: make(map[int]int64)}
		l.tasks = append(l.tasks, byID[task.ID])
	}
	l.findTargets(byID)
	for sub := range 2 {
		if target := byID[TaskID{sub, 0}].target; target == byID[TaskID{sub, 1}].target {
			t.Errorf("member %s gets both tasks of sub-topology %d", l.members[target].id, sub)
		}
	}
}
