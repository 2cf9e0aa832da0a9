package rebalance

import (
	"cmp"
	"maps"
	"slices"
)

type topicPartition struct {
	topic     string
	partition int32
}

// groupMember is one member as the leader sees it.
type groupMember struct {
	id, instance string
	generation   int32 // in which the claims were made
	claims       map[topicPartition]struct{}
	data         joinData
	readErr      error // why data is empty; nil if it is not
	size         int   // bytes of the subscription

	owned map[topicPartition]struct{} // claims that hold; set by resolveClaims
}

// identity returns the fields by which members are ordered.
func (m *groupMember) identity() *Member {
	return &Member{ID: m.id, InstanceID: m.instance, Process: m.data.process}
}

// leavesForGood is false for static members, which keep their share because they come back.
func (m *groupMember) leavesForGood() bool { return m.data.isLeaving && m.instance == "" }

// costOfNext returns the cost byBalance of one more task or standby, if the member has n.
func (m *groupMember) costOfNext(n int) int64 {
	return int64(2*n+1) * int64(workerScale/max(m.data.workers, 1))
}

// claim is the best claim to a partition. The member may still run the partition.
type claim struct {
	member int
	holds  bool // the claim is from the generation that has just ended
}

// groupMove is a task that goes to another member, for the log.
type groupMove struct {
	topics    []string
	partition int32
	from, to  string // processes
}

// groupPlan is the result of one rebalance. Its slices are parallel to the members.
type groupPlan struct {
	partitions []map[string][]int32 // by topic, in order
	standby    []map[string][]int32 // like partitions, for the replicas of the chosen build
	members    []memberPlan
	loading    int      // number of replicas that the group waits for
	mustRejoin []bool   // others wait for partitions of the member
	missing    []string // topics that do not exist
	withheld   int      // number of partitions that nobody gets in this round
	tasks      int      // number of all tasks
	moves      []groupMove
}

// resolveClaims returns the best claim to each partition, and sets groupMember.owned.
//
// A claim holds if it is from the generation that has just ended. An older claim is from a member
// that has missed a generation, so somebody else may have run the task meanwhile. A later claim
// also holds: a coordinator that failed has forgotten its generation before anybody got an
// assignment.
//
// Of two such claims to a partition, neither holds. One is from an evicted member that has joined
// again, and has then missed its assignment.
func resolveClaims(members []groupMember, generation int32) map[topicPartition]claim {
	last := generation - 1
	if generation <= 0 {
		last = -1
		for i := range members {
			last = max(last, members[i].generation)
		}
	}
	claims := make(map[topicPartition]claim)
	var contested []topicPartition
	for i := range members {
		m := &members[i]
		m.owned = make(map[topicPartition]struct{})
		for tp := range m.claims {
			c := claim{member: i, holds: m.generation >= last}
			other, ok := claims[tp]
			if !ok || c.holds && !other.holds {
				claims[tp] = c
			} else if c.holds {
				contested = append(contested, tp)
			}
		}
	}
	for _, tp := range contested {
		claims[tp] = claim{member: claims[tp].member}
	}
	for tp, c := range claims {
		if c.holds {
			members[c.member].owned[tp] = struct{}{}
		}
	}
	return claims
}

// planGroup plans the generation that begins, which is 0 if unknown. counts has the number of
// partitions of each topic. planGroup is a pure function.
func planGroup(members []groupMember, generation int32, counts map[string]int32) groupPlan {
	p := planner{
		members: members,
		claims:  resolveClaims(members, generation),
		plan: groupPlan{
			partitions: make([]map[string][]int32, len(members)),
			standby:    make([]map[string][]int32, len(members)),
			members:    make([]memberPlan, len(members)),
			mustRejoin: make([]bool, len(members)),
		},
	}
	for i := range members {
		p.plan.partitions[i] = make(map[string][]int32)
		p.plan.standby[i] = make(map[string][]int32)
	}
	p.countPartitions(counts)
	chosen, waiting := p.chooseBuild()
	p.units = chosen.units
	p.findOtherBuilds()
	p.findMissing()
	p.keepFixed()
	p.assign(chosen)
	for _, l := range waiting {
		for _, t := range l.tasks {
			for _, i := range l.holders(t, nobody) {
				p.addReplica(l, t, i, i == t.target)
			}
		}
	}
	p.conclude(!chosen.isEnding || len(waiting) > 0)
	for _, topics := range p.plan.partitions {
		for _, partitions := range topics {
			slices.Sort(partitions)
		}
	}
	return p.plan
}

// planner makes one groupPlan.
type planner struct {
	members []groupMember
	claims  map[topicPartition]claim
	units   []unit
	counts  map[string]int32
	blocked map[string]bool // topics of units that lack a topic
	plan    groupPlan
	// isSwitching means that members still run tasks of another build than the chosen one.
	isSwitching bool
}

// findOtherBuilds makes members give up their partitions if they have another build than the chosen
// one.
func (p *planner) findOtherBuilds() {
	for _, c := range p.claims {
		if len(p.units) == 0 || p.members[c.member].readErr != nil {
			continue
		}
		if _, isChosen := p.units[0].number[c.member]; !isChosen {
			p.isSwitching, p.plan.mustRejoin[c.member] = true, true
		}
	}
}

// countPartitions sets the number of partitions of each topic. The client's numbers may be minutes
// old. So if a member owns a higher partition, the topic has at least that many.
func (p *planner) countPartitions(counts map[string]int32) {
	p.counts = maps.Clone(counts)
	for tp, c := range p.claims {
		if c.holds && counts[tp.topic] > 0 {
			p.counts[tp.topic] = max(p.counts[tp.topic], tp.partition+1)
		}
	}
}

// countTasks returns the number of a unit's tasks, or 0 if it lacks a topic.
func (p *planner) countTasks(u *unit) (n int32) {
	for _, t := range u.topics {
		if p.counts[t] <= 0 {
			return 0
		}
		n = max(n, p.counts[t])
	}
	return n
}

// findMissing finds the topics of the chosen build that do not exist.
func (p *planner) findMissing() {
	missing := make(map[string]bool)
	p.blocked = make(map[string]bool)
	for _, u := range p.units {
		for _, t := range u.topics {
			if p.counts[t] <= 0 {
				missing[t] = true
				for _, other := range u.topics {
					p.blocked[other] = true
				}
			}
		}
	}
	p.plan.missing = slices.Sorted(maps.Keys(missing))
}

// keepFixed gives members the partitions that must stay where they are: those of members whose data
// cannot be read, and those of sub-topologies that lack a topic. Such tasks continue, but no new
// ones begin.
func (p *planner) keepFixed() {
	for i := range p.members {
		m := &p.members[i]
		for tp := range m.owned {
			if m.readErr != nil || p.blocked[tp.topic] {
				p.add(i, tp)
			}
		}
	}
}

// add gives a partition to a member.
func (p *planner) add(member int, tp topicPartition) {
	topics := p.plan.partitions[member]
	topics[tp.topic] = append(topics[tp.topic], tp.partition)
}

// partitionsOf returns the partitions that a task reads. A topic with fewer partitions is missing
// in the higher tasks.
func (p *planner) partitionsOf(u *unit, partition int32) []topicPartition {
	var list []topicPartition
	for _, t := range u.topics {
		if partition < p.counts[t] {
			list = append(list, topicPartition{t, partition})
		}
	}
	return list
}

// assign distributes all other tasks, and their replicas.
func (p *planner) assign(l *layout) {
	p.plan.tasks = len(l.tasks)
	l.placeStandbys()
	for n, runner := range l.runners() {
		t := l.tasks[n]
		u := &l.units[t.ID.Sub]
		isGiven := p.addTask(runner, u, t.ID.Partition)
		for _, i := range l.holders(t, runner) {
			if i == runner && isGiven {
				continue
			}
			p.addReplica(l, t, i, i == t.target || i == runner)
			for _, tp := range p.partitionsOf(u, t.ID.Partition) {
				p.plan.standby[i][tp.topic] = append(p.plan.standby[i][tp.topic], tp.partition)
			}
		}
		if t.owner != nobody && t.owner != runner {
			p.plan.moves = append(p.plan.moves, groupMove{topics: u.topics, partition: t.ID.Partition,
				from: p.members[t.owner].data.process, to: p.members[runner].data.process})
		}
	}
}

func (p *planner) addReplica(l *layout, t *placement, member int, isIncoming bool) {
	m, id := &p.plan.members[member], TaskID{l.units[t.ID.Sub].number[member], t.ID.Partition}
	m.replicas = append(m.replicas, id)
	if isIncoming {
		m.incoming = append(m.incoming, id)
	}
	if l.loads(t, member) {
		p.plan.loading++
	}
}

// conclude says whether the group is settled, and who may leave. hasTakers means that some members
// stay.
func (p *planner) conclude(hasTakers bool) {
	isSettled := p.plan.withheld == 0 && p.plan.loading == 0 &&
		!slices.ContainsFunc(p.members, func(m groupMember) bool { return m.data.isLeaving })
	for i := range p.members {
		m := &p.plan.members[i]
		slices.SortFunc(m.replicas, TaskID.Compare)
		slices.SortFunc(m.incoming, TaskID.Compare)
		waits := hasTakers && p.members[i].leavesForGood() && len(p.plan.partitions[i]) > 0
		m.isSettled, m.mayLeave = isSettled, p.members[i].data.isLeaving && p.plan.withheld == 0 && !waits
		if len(p.units) > 0 {
			_, m.isChosen = p.units[0].number[i]
		}
	}
}

// owner returns the member that runs the task with these partitions, or nobody. isFixed means that
// the task cannot move, because a member whose data cannot be read owns a part of it.
func (p *planner) owner(partitions []topicPartition) (member int, isFixed bool) {
	member = nobody
	for _, tp := range partitions {
		switch c := p.claims[tp]; {
		case !c.holds:
		case p.members[c.member].readErr != nil:
			return nobody, true
		case member == nobody:
			member = c.member
		}
	}
	return member, false
}

// addTask gives a task to a member. If another member may still run a part of the task, nobody gets
// it in this round, and addTask returns false.
func (p *planner) addTask(member int, u *unit, partition int32) bool {
	partitions := p.partitionsOf(u, partition)
	isWithheld := false
	for _, tp := range partitions {
		c, ok := p.claims[tp]
		if !ok {
			isWithheld = isWithheld || p.isSwitching
			continue
		}
		if c.member != member || !c.holds {
			isWithheld = true
			p.plan.mustRejoin[c.member] = true
		}
	}
	if isWithheld {
		p.plan.withheld += len(partitions)
		return false
	}
	for _, tp := range partitions {
		p.add(member, tp)
	}
	return true
}

// syncData returns the part of the assignment that is the same for all members.
func (p *groupPlan) syncData(members []groupMember) syncData {
	d := syncData{missing: p.missing, withheld: p.withheld, version: wireVersion, minVersion: wireVersion}
	indexOf := make(map[string]int) // in d.topics
	for _, topics := range slices.Concat(p.partitions, p.standby) {
		for t := range topics {
			indexOf[t] = 0
		}
	}
	d.topics = slices.Sorted(maps.Keys(indexOf))
	for i, t := range d.topics {
		indexOf[t] = i
	}
	for i := range members {
		m := &members[i]
		if d.minVersion = min(d.minVersion, m.data.version); m.readErr != nil {
			continue
		}
		peer := peerData{process: m.data.process, host: m.data.host, rack: m.data.rack}
		for _, t := range slices.Sorted(maps.Keys(p.partitions[i])) {
			peer.active = append(peer.active, partitionSet{indexOf[t], p.partitions[i][t]})
		}
		for _, t := range slices.Sorted(maps.Keys(p.standby[i])) {
			peer.standby = append(peer.standby, partitionSet{indexOf[t], p.standby[i][t]})
		}
		d.peers = append(d.peers, peer)
	}
	slices.SortStableFunc(d.peers, func(a, b peerData) int { return cmp.Compare(a.process, b.process) })
	return d
}
