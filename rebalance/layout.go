package rebalance

import (
	"cmp"
	"slices"
)

// nobody stands for the index of a member.
const nobody = -1

// Where a task is open, these levels replace the positions of its local states. A bulk load has no
// position until it ends, so by positions the next plan would abandon it.
const (
	levelDirectory = 1 + iota
	levelOpen
	levelWarm
)

// layout says where the tasks of one build and their replicas belong. Members are indexes into
// planner.members, and sub-topologies indexes into units.
type layout struct {
	members []groupMember
	units   []unit
	// candidates are the members that may be targets, in an order that restarts do not change.
	candidates []int
	isEnding   bool // all members of the build are leaving
	tasks      []*placement
}

// placement is the part of a layout for one task.
type placement struct {
	Task
	owner    int // has the task now
	target   int // has it in the end
	standbys []int
	grades   map[int]Grade // of the members that have the stores open
	local    map[int]int64 // positions or levels
}

// newLayout finds the targets and the standbys of a build's tasks.
func (p *planner) newLayout(b *build) *layout {
	l := &layout{members: p.members, units: unitsOf(p.members, b), isEnding: b.workers == 0}
	byID := make(map[TaskID]*placement)
	for n := range l.units {
		u := &l.units[n]
		for partition := range p.countTasks(u) {
			owner, isFixed := p.owner(p.partitionsOf(u, partition))
			if isFixed {
				continue
			}
			if _, isOfBuild := u.number[owner]; !isOfBuild {
				owner = nobody
			}
			t := &placement{Task: Task{TaskID{n, partition}, u.fingerprint, u.stateful}, owner: owner,
				grades: make(map[int]Grade), local: make(map[int]int64)}
			l.tasks, byID[t.ID] = append(l.tasks, t), t
		}
	}
	standbys := 0
	for _, i := range b.members {
		l.readState(i, byID)
		if m := &p.members[i]; l.isEnding || !m.leavesForGood() {
			l.candidates = append(l.candidates, i)
			standbys = max(standbys, m.data.standbys)
		}
	}
	slices.SortFunc(l.candidates, func(i, j int) int {
		return compareMembers(p.members[i].identity(), p.members[j].identity())
	})
	l.findTargets(byID)
	l.placeStandbys(standbys)
	return l
}

// readState notes what a member has of each task.
func (l *layout) readState(member int, byID map[TaskID]*placement) {
	unitOf := make(map[int]int) // by the member's own number
	for n := range l.units {
		unitOf[l.units[n].number[member]] = n
	}
	find := func(t TaskID) *placement {
		if n, ok := unitOf[t.Sub]; ok {
			return byID[TaskID{n, t.Partition}]
		}
		return nil
	}
	for id, position := range l.members[member].data.local {
		if t := find(id); t != nil {
			t.local[member] = position
		}
	}
	for id, grade := range l.members[member].data.grades {
		if t := find(id); t != nil && t.Stateful {
			t.grades[member] = grade
		}
	}
}

// useLevels replaces the positions if the task is open somewhere. A failed replica counts as open:
// the plan remembers nothing, so it would try one member after the other for ever.
func (t *placement) useLevels() {
	if len(t.grades) == 0 {
		return
	}
	for i := range t.local {
		t.local[i] = levelDirectory
	}
	for i, grade := range t.grades {
		if t.local[i] = levelOpen; grade.isWarm() {
			t.local[i] = levelWarm
		}
	}
}

func (l *layout) findTargets(byID map[TaskID]*placement) {
	subs := make(map[int]uint64)
	for n := range l.units {
		subs[n] = l.units[n].fingerprint
	}
	members, byIndex := make([]Member, len(l.candidates)), make(map[int]*Member)
	for n, i := range l.candidates {
		m := l.members[i].identity()
		m.Workers, m.Subs, m.Local = l.members[i].data.workers, subs, make(map[TaskID]int64)
		members[n], byIndex[i] = *m, &members[n]
	}
	var tasks []Task
	for _, t := range l.tasks {
		tasks = append(tasks, t.Task)
		if m := byIndex[t.owner]; m != nil {
			m.Owned = append(m.Owned, t.ID)
		}
		t.useLevels()
		for i, local := range t.local {
			if m := byIndex[i]; m != nil {
				m.Local[t.ID] = local
			}
		}
	}
	plan := Assign(tasks, members)
	for _, i := range l.candidates {
		for _, id := range plan.Tasks[l.members[i].id] {
			byID[id].target = i
		}
	}
}

// loads reports whether waiting would shorten the restore of a task on a member.
func (l *layout) loads(t *placement, member int) bool {
	return t.Stateful && l.members[member].data.keepsReplicas && t.grades[member] == Loading
}

// isWarm reports whether no target has anything to wait for.
func (l *layout) isWarm() bool {
	return !slices.ContainsFunc(l.tasks, func(t *placement) bool { return l.loads(t, t.target) })
}

// runners returns the member that is to run each task now.
func (l *layout) runners() []int {
	runners, load := make([]int, len(l.tasks)), make([]int, len(l.members))
	stays := func(i int) bool { return !l.members[i].data.isLeaving }
	for n, t := range l.tasks {
		switch {
		case stays(t.target) && !l.loads(t, t.target):
			runners[n] = t.target
		case t.owner != nobody && stays(t.owner) && !l.loads(t, t.owner):
			runners[n] = t.owner
		default:
			runners[n] = nobody
			continue
		}
		load[runners[n]]++
	}
	for n, t := range l.tasks {
		if runners[n] != nobody {
			continue
		}
		warm := slices.DeleteFunc(slices.Clone(l.candidates), func(i int) bool {
			return !stays(i) || t.Stateful && !t.grades[i].isWarm()
		})
		switch {
		case len(warm) > 0:
			runners[n] = slices.MinFunc(warm, func(i, j int) int {
				return cmp.Compare(l.members[i].costOfNext(load[i]), l.members[j].costOfNext(load[j]))
			})
		case t.owner != nobody && (!l.loads(t, t.owner) || !stays(t.target)):
			runners[n] = t.owner
		default:
			runners[n] = t.target
		}
		load[runners[n]]++
	}
	return runners
}

// holders returns the members that are to have the stores of a task open. runner may be nobody.
func (l *layout) holders(t *placement, runner int) []int {
	if !t.Stateful || l.isEnding {
		return nil
	}
	all := append(slices.Clone(t.standbys), t.target)
	if slices.ContainsFunc(all, func(i int) bool { return l.members[i].data.keepsReplicas && !t.grades[i].isWarm() }) {
		for i, grade := range t.grades { // a surplus replica stays until its successor is warm
			if grade.isWarm() {
				all = append(all, i)
			}
		}
	}
	all = slices.DeleteFunc(append(all, runner), func(i int) bool {
		return i == nobody || !l.members[i].data.keepsReplicas || l.members[i].leavesForGood()
	})
	slices.Sort(all)
	return slices.Compact(all)
}
