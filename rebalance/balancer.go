package rebalance

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Balancer is kolk's protocol in a classic consumer group. Pass it to one client with
// [kgo.Balancers], without other balancers, and pass the topics of all sub-topologies with
// [kgo.ConsumeTopics]. Only the client calls the methods of a Balancer, except
// [Balancer.Assignment]. Many goroutines may use a Balancer.
type Balancer struct {
	cfg    Config
	log    *slog.Logger
	digest uint64
	// A Membership sets these two before it joins.
	isStatic, fetchesPeers bool

	mu       sync.Mutex
	revision uint64
	claimed  map[string][]int32 // partitions that the last request to join claimed
	current  *Assignment

	sent          memberState // with the last request to join
	got           memberPlan  // with the last assignment
	assignedAt    time.Time
	phases        int // how many assignments in a row have withheld tasks
	isJoining     bool
	isLeaving     bool
	hasRun        bool
	hasOldLeader  bool // the leader knows no replicas, or its user data cannot be read
	mayBeRepeated bool // the assignment may be the one of the process before
}

var _ kgo.GroupBalancer = (*Balancer)(nil)

// NewBalancer returns a balancer for one client. The error names every fault of the configuration.
func NewBalancer(cfg Config) (*Balancer, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	if cfg.Protocol == "" {
		cfg.Protocol = DefaultProtocol
	}
	cfg.Workers = max(cfg.Workers, 1)
	b := &Balancer{cfg: cfg, log: cfg.Logger, current: &Assignment{}}
	if b.log == nil {
		b.log = slog.New(slog.DiscardHandler)
	}
	b.cfg.SubTopologies = nil
	for _, s := range cfg.SubTopologies {
		s.Topics = slices.Sorted(slices.Values(s.Topics))
		b.cfg.SubTopologies = append(b.cfg.SubTopologies, s)
	}
	slices.SortFunc(b.cfg.SubTopologies, func(x, y SubTopology) int { return x.ID - y.ID })
	d := b.joinData()
	b.digest = digest(d.appendConfig(nil))
	return b, nil
}

func (b *Balancer) joinData() joinData {
	return joinData{
		process: b.cfg.Process,
		host:    b.cfg.Host,
		rack:    b.cfg.Rack,
		workers: b.cfg.Workers,
		subs:    b.cfg.SubTopologies,

		version: wireVersion,
	}
}

// Assignment returns the last assignment of this member, and an empty one before the first
// rebalance. The client calls OnPartitionsAssigned in every rebalance, and Assignment returns the
// new assignment then. OnPartitionsLost does not change it. The caller must not change the slices
// and maps in the result.
func (b *Balancer) Assignment() Assignment {
	b.mu.Lock()
	defer b.mu.Unlock()
	return *b.current
}

// ProtocolName returns the name of the protocol in the group.
func (b *Balancer) ProtocolName() string { return b.cfg.Protocol }

// IsCooperative returns true: members continue to work during a rebalance.
func (b *Balancer) IsCooperative() bool { return true }

// JoinGroupMetadata returns the subscription of this member.
func (b *Balancer) JoinGroupMetadata(interests []string, owned map[string][]int32, generation int32) []byte {
	d := b.joinData()
	if b.cfg.Positions != nil {
		d.local = make(map[TaskID]int64)
		for t, pos := range b.cfg.Positions() {
			if t.Sub >= 0 && t.Partition >= 0 {
				d.local[t] = max(pos, 0)
			}
		}
	}
	var grades map[TaskID]Grade
	if b.cfg.Grades != nil {
		grades = b.cfg.Grades()
	}
	b.mu.Lock()
	d.revision = b.revision
	b.claimed = owned
	d.memberState = memberState{keepsReplicas: b.cfg.Grades != nil, isLeaving: b.isLeaving, hasRun: b.hasRun,
		fetchesPeers: b.fetchesPeers, standbys: b.cfg.Standbys, grades: b.gradesToSend(grades)}
	b.sent, b.isJoining = d.memberState, true
	b.mayBeRepeated = b.isStatic && d.keepsReplicas && generation < 0
	b.mu.Unlock()

	meta := kmsg.NewConsumerMemberMetadata()
	meta.Version = 3
	// These are the topics that exist. When another one is created, the bytes change. So the broker
	// does not take the next request to join for a repetition.
	meta.Topics = slices.Clone(interests)
	matches := b.matches()
	for _, pattern := range slices.Sorted(maps.Keys(matches)) {
		meta.Topics = append(meta.Topics, matches[pattern]...)
	}
	meta.Generation = generation
	if b.cfg.Rack != "" {
		meta.Rack = &b.cfg.Rack
	}
	for _, topic := range slices.Sorted(maps.Keys(owned)) {
		o := kmsg.NewConsumerMemberMetadataOwnedPartition()
		o.Topic = topic
		o.Partitions = slices.Sorted(slices.Values(owned[topic]))
		meta.OwnedPartitions = append(meta.OwnedPartitions, o)
	}
	meta.UserData = d.append(nil)
	return meta.AppendTo(nil)
}

func (b *Balancer) matches() map[string][]string {
	if b.cfg.Matches == nil {
		return nil
	}
	return b.cfg.Matches()
}

// ParseSyncAssignment reads the assignment of this member.
func (b *Balancer) ParseSyncAssignment(raw []byte) (map[string][]int32, error) {
	own := make(map[string][]int32)
	var msg kmsg.ConsumerMemberAssignment
	// A member that joined after the leader had assigned gets no assignment. Its own rebalance
	// follows.
	if len(raw) > 0 {
		if err := msg.ReadFrom(raw); err != nil {
			return nil, fmt.Errorf("rebalance: reading the assignment of protocol %q: %w", b.cfg.Protocol, err)
		}
	}
	for _, t := range msg.Topics {
		own[t.Topic] = slices.Sorted(slices.Values(t.Partitions))
	}

	var d syncData
	if len(raw) > 0 {
		var err error
		d, err = readSyncData(msg.UserData)
		switch {
		case errors.Is(err, errNewer):
			// The partitions are in the outer message, which is the same in all versions. Only the
			// other members are unknown.
			b.log.Warn("the leader is newer than this member; hosts of other members are unknown", "err", err)
			d = syncData{}
		case err != nil:
			return nil, fmt.Errorf("rebalance: reading the user data of the assignment of protocol %q: %w",
				b.cfg.Protocol, err)
		}
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	a := newAssignment(&d, own, b.cfg.SubTopologies)
	// If the member has to give up partitions, the client joins again by itself.
	if !givesUp(b.claimed, own) {
		a.Rejoin = d.mustRejoin || d.digest != 0 && d.digest != b.digest
	}
	if a.Rejoin {
		b.revision++
	}
	if b.got = d.memberPlan; len(raw) > 0 {
		b.follow(a, &d)
	}
	b.current, b.assignedAt, b.isJoining = a, time.Now(), false
	return own, nil
}

// follow completes a new assignment, and notes what the member's next step depends on. The lock is
// held.
func (b *Balancer) follow(a *Assignment, d *syncData) {
	b.hasOldLeader = d.version < 2
	if b.phases++; a.Withheld == 0 {
		b.phases = 0
	}
	if d.lacksPeers {
		a.Peers = b.current.Peers
	}
	if d.digest == b.digest && b.cfg.Grades != nil { // else the numbers may be of another topology
		a.Replicas, a.Incoming = d.replicas, d.incoming
		b.hasRun = b.hasRun || d.isChosen || len(a.Tasks) > 0
	}
	a.Settled = (d.isSettled || b.hasOldLeader && a.Withheld == 0) && !a.Rejoin && !b.mayBeRepeated
}

// givesUp reports whether a partition of before is missing in after.
func givesUp(before, after map[string][]int32) bool {
	for topic, partitions := range before {
		for _, p := range partitions {
			if !slices.Contains(after[topic], p) {
				return true
			}
		}
	}
	return false
}

// MemberBalancer reads the subscriptions of all members on the leader. It never fails, because one
// member with unknown data must not stop the others.
func (b *Balancer) MemberBalancer(joined []kmsg.JoinGroupResponseMember) (
	kgo.GroupMemberBalancer, map[string]struct{}, error) {
	l := &leader{log: b.log, matches: b.matches(), topics: make(map[string]struct{})}
	seen := make(map[string]bool)
	processes := make(map[string]string)
	for _, j := range joined {
		if seen[j.MemberID] {
			continue // the broker has listed the member twice
		}
		seen[j.MemberID] = true
		m := readMember(j)
		if m.readErr != nil {
			b.log.Warn("cannot read the user data of a member; it keeps its partitions and gets no others",
				"member", m.id, "instance", m.instance, "err", m.readErr)
		}
		if other, twice := processes[m.data.process]; twice && m.readErr == nil {
			b.log.Warn("two members have the same process id; if this goes on after a session timeout, "+
				"a state directory was copied",
				"process", m.data.process, "member", m.id, "other", other)
		}
		processes[m.data.process] = m.id
		for _, s := range m.data.subs {
			for _, t := range s.Topics {
				l.topics[t] = struct{}{}
			}
		}
		l.members = append(l.members, m)
	}
	return l, l.topics, nil
}

func readMember(j kmsg.JoinGroupResponseMember) groupMember {
	m := groupMember{id: j.MemberID, generation: -1, size: len(j.ProtocolMetadata)}
	if j.InstanceID != nil {
		m.instance = *j.InstanceID
	}
	var meta kmsg.ConsumerMemberMetadata
	meta.Default()
	if err := meta.ReadFrom(j.ProtocolMetadata); err != nil {
		m.readErr = fmt.Errorf("metadata: %w", err)
		return m
	}
	m.generation = meta.Generation
	m.claims = make(map[topicPartition]struct{})
	for _, o := range meta.OwnedPartitions {
		for _, p := range o.Partitions {
			m.claims[topicPartition{o.Topic, p}] = struct{}{}
		}
	}
	data, err := readJoinData(meta.UserData)
	if err != nil {
		m.readErr = fmt.Errorf("user data: %w", err)
		return m
	}
	m.data = data
	return m
}

// leader plans one generation.
type leader struct {
	matches    map[string][]string
	log        *slog.Logger
	members    []groupMember
	topics     map[string]struct{}
	generation int32
	group      string
}

var _ kgo.GroupMemberBalancerInfo = (*leader)(nil)

// SetBalanceInfo implements kgo.GroupMemberBalancerInfo.
func (l *leader) SetBalanceInfo(info kgo.BalanceInfo) {
	l.generation, l.group = info.Generation, info.Group
}

// Balance implements kgo.GroupMemberBalancer. counts has the number of partitions of each topic.
func (l *leader) Balance(counts map[string]int32) kgo.IntoSyncAssignment {
	p := planGroup(l.members, l.generation, counts)
	log := l.log.With("group", l.group, "generation", l.generation)
	if len(p.missing) > 0 {
		log.Error("topics do not exist; their sub-topologies get no new tasks", "topics", p.missing)
	}
	for _, m := range p.moves {
		log.Debug("task moves", "topics", m.topics, "partition", m.partition,
			"from", m.from, "to", m.to)
	}
	log.Debug("assigned tasks", "members", len(l.members), "tasks", p.tasks,
		"moves", len(p.moves), "withheld", p.withheld, "loading", p.loading)
	return syncPlan{p, l.members, l.matches}
}

// syncPlan implements kgo.IntoSyncAssignment.
type syncPlan struct {
	plan    groupPlan
	members []groupMember
	matches map[string][]string
}

// IntoSyncAssignment returns the encoded assignment of every member.
func (s syncPlan) IntoSyncAssignment() []kmsg.SyncGroupRequestGroupAssignment {
	out, size := s.encode(false)
	if size > recordLimit {
		out, _ = s.encode(true)
	}
	return out
}

// encode returns the assignments, and the size of the record in which the broker stores the group.
func (s syncPlan) encode(isLarge bool) (out []kmsg.SyncGroupRequestGroupAssignment, size int) {
	common := s.plan.syncData(s.members)
	common.matches = s.matches
	for i, m := range s.members {
		data := common
		data.digest, data.mustRejoin, data.memberPlan = m.data.digest, s.plan.mustRejoin[i], s.plan.members[i]
		if isLarge && i > 0 && m.data.fetchesPeers {
			data.topics, data.peers, data.lacksPeers = nil, nil, true
		}
		var msg kmsg.ConsumerMemberAssignment
		for _, topic := range slices.Sorted(maps.Keys(s.plan.partitions[i])) {
			t := kmsg.NewConsumerMemberAssignmentTopic()
			t.Topic, t.Partitions = topic, s.plan.partitions[i][topic]
			msg.Topics = append(msg.Topics, t)
		}
		msg.UserData = data.append(nil)
		a := kmsg.NewSyncGroupRequestGroupAssignment()
		a.MemberID, a.MemberAssignment = m.id, msg.AppendTo(nil)
		out = append(out, a)
		size += memberOverhead + len(m.id) + len(m.instance) + m.size + len(a.MemberAssignment)
	}
	slices.SortFunc(out, func(a, b kmsg.SyncGroupRequestGroupAssignment) int {
		return cmp.Compare(a.MemberID, b.MemberID)
	})
	return out, size
}
