package rebalance

import (
	"cmp"
	"slices"
)

// restoreSteps is the number of steps in which the missing part of a task's state is measured. So a
// difference of less than a sixteenth does not outweigh the spread of sub-topologies.
const restoreSteps = 16

// Assign distributes the tasks over the members. The plan is the best one by these rules. Each rule
// only decides between plans that are equal by the rules before:
//
//  1. First the stateful tasks are balanced by the number of workers, and then all tasks. Members
//     that have equally many workers and can run the same tasks differ by at most one task.
//  2. A task stays on its owner.
//  3. If it has no owner or must leave it, it goes where the least of its state is missing.
//  4. The tasks of each sub-topology are spread over the members.
//
// A task only goes to a member that has its sub-topology with the same fingerprint. If there is no
// such member, the task is in [Plan.Unassigned].
//
// The result does not depend on the order of the input. Tasks and member ids that occur twice count
// once. If two members own a task, the first one by instance id, process and id counts. Assign does
// not keep its arguments.
func Assign(tasks []Task, members []Member) Plan { return assign(tasks, members, furthest) }

// assign is Assign. complete returns the position of a local state that lacks nothing.
func assign(tasks []Task, members []Member, complete func(TaskID, []*Member) int64) Plan {
	plan := Plan{Tasks: make(map[string][]TaskID, len(members))}
	ms := make([]*Member, 0, len(members))
	for i := range members {
		ms = append(ms, &members[i])
	}
	slices.SortStableFunc(ms, compareMembers)
	ms = slices.DeleteFunc(ms, func(m *Member) bool {
		_, isDuplicate := plan.Tasks[m.ID]
		plan.Tasks[m.ID] = nil
		return isDuplicate
	})
	ts := slices.Clone(tasks)
	slices.SortStableFunc(ts, func(a, b Task) int {
		return cmp.Or(a.ID.Compare(b.ID), cmp.Compare(a.Fingerprint, b.Fingerprint))
	})
	ts = slices.CompactFunc(ts, func(a, b Task) bool { return a.ID == b.ID })

	owner := make(map[TaskID]int)
	workers := make([]int, len(ms))
	for i, m := range ms {
		workers[i] = m.Workers
		for _, t := range m.Owned {
			if _, taken := owner[t]; !taken {
				owner[t] = i
			}
		}
	}
	groups := make(map[int]int) // sub-topology -> group of the placer
	for i := range ts {
		if _, ok := groups[ts[i].ID.Sub]; !ok {
			groups[ts[i].ID.Sub] = len(groups)
		}
	}

	p := newPlacer(workers, len(groups))
	type placed struct{ task, index int }
	var done []placed
	for _, stateful := range []bool{true, false} {
		p.expect(countFree(ts, stateful, ms))
		for i := range ts {
			t := &ts[i]
			if t.Stateful != stateful {
				continue
			}
			own, ok := owner[t.ID]
			if !ok {
				own = -1
			}
			index, ok := p.insert(taskItem(t, groups[t.ID.Sub], ms, own, complete(t.ID, ms)))
			if !ok {
				plan.Unassigned = append(plan.Unassigned, t.ID)
				continue
			}
			done = append(done, placed{i, index})
		}
		p.fix() // tasks without state must not move stateful ones
	}

	for _, d := range done {
		t, at := &ts[d.task], p.slotOf[d.index]
		to := ms[at]
		plan.Tasks[to.ID] = append(plan.Tasks[to.ID], t.ID)
		if own, ok := owner[t.ID]; ok && own != at {
			lag := furthest(t.ID, ms) - max(to.Local[t.ID], 0)
			plan.Moves = append(plan.Moves, Move{t.ID, ms[own].ID, to.ID, lag})
		}
	}
	for _, tasks := range plan.Tasks {
		slices.SortFunc(tasks, TaskID.Compare)
	}
	slices.SortFunc(plan.Moves, func(a, b Move) int { return a.Task.Compare(b.Task) })
	slices.SortFunc(plan.Unassigned, TaskID.Compare)
	return plan
}

// countFree returns the number of stateful or stateless tasks, or 0 unless every member can run
// each.
func countFree(ts []Task, stateful bool, ms []*Member) (n int) {
	for i := range ts {
		if ts[i].Stateful != stateful {
			continue
		}
		if len(ms) == 0 || slices.ContainsFunc(ms, func(m *Member) bool { return !m.canRun(&ts[i]) }) {
			return 0
		}
		n++
	}
	return n
}

// furthest returns the largest position of a local state of t.
func furthest(t TaskID, ms []*Member) int64 {
	var most int64
	for _, m := range ms {
		most = max(most, m.Local[t])
	}
	return most
}

// taskItem returns the costs of a task on each member. owner is -1 if there is none.
func taskItem(t *Task, group int, ms []*Member, owner int, most int64) item {
	it := item{group: group, cost: make([]cost, len(ms)), allowed: make([]bool, len(ms))}
	for i, m := range ms {
		it.allowed[i] = m.canRun(t)
		c := &it.cost[i]
		if owner >= 0 && owner != i {
			c[byMoves] = 1
		}
		pos, has := m.Local[t.ID]
		pos = max(pos, 0)
		c[byLag] = most - pos
		switch {
		case !has:
			c[byRestore] = restoreSteps
		case most > 0:
			share := int64(restoreSteps * (float64(most-pos) / float64(most)))
			c[byRestore] = min(share, restoreSteps-1)
		}
	}
	return it
}
