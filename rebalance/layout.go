package rebalance

import (
	"cmp"
	"slices"
)

// nobody stands for the index of a member.
const nobody = -1

// Once stores are open, levels replace the positions of local states. A bulk load has no position
// until it ends, so by positions the next plan would abandon it.
const (
	levelDirectory = 6 << 20 // at most
	levelOpen      = 10 << 20
	levelWarm      = 14 << 20
	// levelWarming is for a replica that loads while the owner runs the task. It counts as less than
	// warm only after the spread of sub-topologies. Otherwise a new member would get all tasks of the
	// small sub-topologies, whose replicas are warm first, and none of the large ones.
	levelWarming = levelWarm - 1
	// levelBonus is added where a task without an owner can begin at once. Otherwise the second phase
	// could find another move as good as the one that has begun, and so on for ever.
	levelBonus = 2 << 20
)

// layout says where the tasks of one build and their replicas belong. Members are indexes into
// planner.members, and sub-topologies indexes into units.
//
// The leader remembers nothing, so any member can lead the next rebalance. "make plans" checks that
// random histories of a group settle nevertheless.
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

// newLayout finds the targets of a build's tasks.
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
	for _, i := range b.members {
		l.readState(i, byID)
		if m := &p.members[i]; l.isEnding || !m.leavesForGood() {
			l.candidates = append(l.candidates, i)
		}
	}
	slices.SortFunc(l.candidates, func(i, j int) int {
		return compareMembers(p.members[i].identity(), p.members[j].identity())
	})
	l.findTargets(byID)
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

// useLevels replaces the positions. A failed replica counts as open: the plan remembers nothing, so
// it would try one member after the other for ever.
func (l *layout) useLevels(t *placement) {
	most := int64(1)
	for _, position := range t.local {
		most = max(most, position)
	}
	for i, position := range t.local {
		t.local[i] = int64(levelDirectory * (float64(position) / float64(most)))
	}
	canWait := t.owner != nobody && l.canRunNow(t, t.owner)
	for i, grade := range t.grades {
		if t.local[i] = levelOpen; grade.isWarm() {
			t.local[i] = levelWarm
		}
		if canWait && l.loads(t, i) {
			t.local[i] = levelWarming
		}
	}
	for _, i := range l.candidates {
		if t.Stateful && t.owner == nobody && l.canRunNow(t, i) {
			t.local[i] += levelBonus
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
	complete := furthest
	if slices.ContainsFunc(l.tasks, func(t *placement) bool { return len(t.grades) > 0 }) {
		complete = func(TaskID, []*Member) int64 { return levelWarm + levelBonus }
		for _, t := range l.tasks {
			l.useLevels(t)
		}
	}
	var tasks []Task
	for _, t := range l.tasks {
		tasks = append(tasks, t.Task)
		if m := byIndex[t.owner]; m != nil {
			m.Owned = append(m.Owned, t.ID)
		}
		for i, local := range t.local {
			if m := byIndex[i]; m != nil {
				m.Local[t.ID] = local
			}
		}
	}
	plan := assign(tasks, members, complete)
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

func (l *layout) canRunNow(t *placement, member int) bool {
	return !l.members[member].data.isLeaving && !l.loads(t, member)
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
		case l.canRunNow(t, t.target):
			runners[n] = t.target
		case t.owner != nobody && l.canRunNow(t, t.owner):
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
	isCold := func(i int) bool { return i != runner && l.members[i].data.keepsReplicas && !t.grades[i].isWarm() }
	if slices.ContainsFunc(all, isCold) {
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
