package rebalance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// ErrDuplicateInstance means that another process has the identity of this one: the same instance
// id, or a copy of the same state directory.
var ErrDuplicateInstance = errors.New("kolk: another process has this instance's identity")

// GrownError means that an input has more partitions than at the start. New records of a key may be
// in another partition than its state.
type GrownError struct {
	Topic      string
	Partitions int32 // at the start
}

// Error implements error.
func (e *GrownError) Error() string {
	return fmt.Sprintf("topic %s has more partitions now than the %d that it had at the start", e.Topic, e.Partitions)
}

const (
	// rebalanceTimeout is how long a member may take to give up its tasks.
	rebalanceTimeout = 60 * time.Second
	// ForeignTimeout is how long a member waits to join while the group has members that do not run
	// kolk. Kafka Streams does not leave the group when it is closed, so the group keeps its
	// members until their sessions end. This takes 45 s by default, and often minutes with static
	// members.
	ForeignTimeout = 5 * time.Minute
	// missingPause is how long a member waits before it asks the group to look for topics again.
	missingPause = time.Second
)

// Listener opens and closes the tasks of a member. The group client calls its methods in a
// goroutine of its own. The member stays in the group during a call. But if another rebalance
// begins, the group evicts the member after a minute.
type Listener interface {
	// Assigned is called after each rebalance, with all tasks of this member.
	Assigned([]TaskID, Cause)
	// Revoked is called before tasks go to other members. It must commit and close all tasks that
	// are not in keep.
	Revoked(keep []TaskID)
	// Lost is called when other members may already run the tasks. It must close all tasks without
	// a commit. If hasRejoined is set, Assigned follows at once.
	Lost(hasRejoined bool)
	// Resumed is called after Assigned, and when Identity holds again after it did not.
	Resumed()
	// Notice is called when the member has to wait for the group, with the reason and a remedy. An
	// empty problem means that the wait is over.
	Notice(problem, remedy string)
	// Fail is called when the member cannot be in the group. The process must stop.
	Fail(error)
}

// Cause says why the group has assigned tasks, as far as this member knows.
type Cause string

// The causes of a rebalance.
const (
	Start     Cause = "start"     // this member has joined for the first time
	Members   Cause = "members"   // another member has joined, left or died, or tasks move in a second step
	Evicted   Cause = "evicted"   // the group did not hear from this member in time, and it has joined again
	Requested Cause = "requested" // this member has asked for it, because the group refused a commit
)

// MembershipConfig configures a Membership.
type MembershipConfig struct {
	Config         // of the balancer
	Group          string
	InstanceID     string // empty for a dynamic member
	SessionTimeout time.Duration
	Client         []kgo.Opt                // brokers and credentials
	Partitions     func(topic string) int32 // how many a topic had at the start
	Listener       Listener
	// Predecessor is the member id of an earlier process that has certainly ended, or empty. A
	// dynamic member removes it when it joins, so that the group does not wait for its session.
	Predecessor string
	// OnMemberID is called with each new member id, and not after Close. It may be nil.
	OnMemberID func(id string)
}

// Membership is the membership of a process in a consumer group. It has a client of its own, which
// neither fetches nor produces.
type Membership struct {
	cfg       MembershipConfig
	log       *slog.Logger
	balancer  *Balancer
	heartbeat *heartbeat
	news      chan struct{}  // wakes watchNews
	joins     joinSignal     // wakes watchMemberID
	watching  sync.WaitGroup // of watchMemberID
	// open ends with Close, and drained when a drain has nothing to wait for.
	open, drained context.Context
	end, endDrain context.CancelFunc

	mu         sync.Mutex
	client     *kgo.Client
	id         string                    // member id of the last assignment; empty without a membership
	partitions map[string]map[int32]bool // assigned partitions by topic
	cause      Cause                     // of the next rebalance; empty if other members cause it
	// foreignSince is when the group first refused this member because others do not run kolk.
	foreignSince time.Time
	replacedAt   time.Time // when the group last had another member under the instance id
	isClosed     bool
}

// NewMembership returns a membership that has not joined yet.
func NewMembership(cfg MembershipConfig) (*Membership, error) {
	b, err := NewBalancer(cfg.Config)
	if err != nil {
		return nil, fmt.Errorf("kolk: %w", err)
	}
	b.isStatic, b.fetchesPeers = cfg.InstanceID != "", cfg.Grades != nil
	m := &Membership{
		cfg: cfg, log: b.log, balancer: b, cause: Start, partitions: make(map[string]map[int32]bool),
		heartbeat: &heartbeat{session: cfg.SessionTimeout, resumed: cfg.Listener.Resumed},
		news:      make(chan struct{}, 1),
		joins:     make(joinSignal, 1),
	}
	m.open, m.end = context.WithCancel(context.Background())
	m.drained, m.endDrain = context.WithCancel(m.open)
	return m, nil
}

// Join joins the group. The listener is called from now on.
func (m *Membership) Join() error {
	m.mu.Lock() // a callback must not run before client is set
	defer m.mu.Unlock()
	err := m.connect()
	if err == nil {
		m.watching.Go(m.watchMemberID)
	}
	if err == nil && m.cfg.Grades != nil {
		go m.watchNews()
	}
	return err
}

// connect sets a new client, which joins the group as a new member. The lock is held.
func (m *Membership) connect() (err error) {
	cfg := &m.cfg
	var topics []string
	for _, s := range cfg.SubTopologies {
		topics = append(topics, s.Topics...)
	}
	// Members learn of a rebalance from their heartbeats. So other members take over the tasks of a
	// dead instance after the session timeout and one heartbeat interval, at most.
	opts := append([]kgo.Opt{kgo.WithContext(m.open)}, cfg.Client...)
	opts = append(opts, kgo.WithHooks(m.heartbeat, m.joins),
		kgo.ConsumerGroup(cfg.Group), kgo.ConsumeTopics(topics...), kgo.DisableAutoCommit(), kgo.Balancers(m.balancer),
		kgo.SessionTimeout(cfg.SessionTimeout), kgo.RebalanceTimeout(rebalanceTimeout),
		kgo.HeartbeatInterval(min(500*time.Millisecond, cfg.SessionTimeout/24)),
		kgo.OnPartitionsAssigned(m.assigned), kgo.OnPartitionsRevoked(m.revoked), kgo.OnPartitionsLost(m.lost))
	if cfg.InstanceID != "" {
		opts = append(opts, kgo.InstanceID(cfg.InstanceID))
	}
	if m.client, err = kgo.NewClient(opts...); err != nil {
		return fmt.Errorf("kolk: join group %s: make a Kafka client: %w; check Config.Kafka", cfg.Group, err)
	}
	m.client.PauseFetchTopics(topics...)
	go m.watchErrors(m.client)
	return nil
}

// Close leaves the group.
func (m *Membership) Close() {
	m.mu.Lock()
	client := m.client
	m.isClosed = true
	m.mu.Unlock()
	defer m.watching.Wait()
	defer m.end()
	if client != nil {
		defer time.AfterFunc(closePatience, func() { m.abandonJoin(client) }).Stop()
		client.Close()
	}
}

// Rejoin makes the group assign again.
func (m *Membership) Rejoin() {
	m.setCause(Requested)
	m.mu.Lock()
	client := m.client
	m.mu.Unlock()
	client.ForceRebalance()
}

// setCause sets the cause of the next rebalance, unless it has one already.
func (m *Membership) setCause(cause Cause) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.cause = cmp.Or(m.cause, cause)
}

// Assignment returns what the group has last told this member, with the addresses of all members.
func (m *Membership) Assignment() Assignment { return m.balancer.Assignment() }

// Identity returns the member id and generation. holds is false if other members may run the tasks
// of the last assignment.
func (m *Membership) Identity() (id string, generation int32, holds bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.client == nil {
		return "", -1, false
	}
	id, generation = m.client.GroupMetadata()
	return id, generation, id != "" && id == m.id && m.heartbeat.holds()
}

// assigned is called at each rebalance, also if this member gets no new partitions.
func (m *Membership) assigned(_ context.Context, client *kgo.Client, added map[string][]int32) {
	id, _ := client.GroupMetadata()
	m.mu.Lock()
	former := m.id
	m.mu.Unlock()
	if former != "" && former != id {
		// The group has evicted the member, and the client has joined again without a call of lost.
		// Other members may have run the tasks meanwhile. Identity does not hold until the tasks
		// are closed.
		m.log.Warn("the group evicted this member; its tasks are closed and opened again", "was", former, "is", id)
		m.setCause(Evicted)
		m.cfg.Listener.Lost(true)
	}
	m.mu.Lock()
	cause := cmp.Or(m.cause, Members)
	m.id, m.foreignSince, m.cause = id, time.Time{}, ""
	for topic, ps := range added {
		for _, p := range ps {
			if n := m.cfg.Partitions(topic); p >= n {
				m.cfg.Listener.Fail(&GrownError{Topic: topic, Partitions: n})
			}
			if m.partitions[topic] == nil {
				m.partitions[topic] = make(map[int32]bool)
			}
			m.partitions[topic][p] = true
		}
	}
	tasks := m.tasks()
	m.mu.Unlock()

	a := m.balancer.Assignment()
	if a.Rejoin {
		client.ForceRebalance()
	}
	m.heartbeat.renew()
	if err := a.Err(); err != nil {
		// The leader has asked a broker that does not know new topics yet, or that has just started.
		// The listener itself notices if a topic was deleted.
		m.cfg.Listener.Notice(err.Error(), "wait if the topics are new or a broker has just started; "+
			"else check that every instance may describe them")
		time.AfterFunc(missingPause, client.ForceRebalance)
	} else {
		m.cfg.Listener.Notice("", "")
	}
	m.fetchPeers(client)
	m.cfg.Listener.Assigned(tasks, cause)
	m.cfg.Listener.Resumed()
	m.Report()
}

// tasks returns the tasks whose partitions all belong to this member. The caller holds m.mu.
func (m *Membership) tasks() (out []TaskID) {
	for _, s := range m.cfg.SubTopologies {
		var count int32
		for _, topic := range s.Topics {
			count = max(count, m.cfg.Partitions(topic))
		}
		for p := range count {
			isMissing := func(topic string) bool { return p < m.cfg.Partitions(topic) && !m.partitions[topic][p] }
			if !slices.ContainsFunc(s.Topics, isMissing) {
				out = append(out, TaskID{Sub: s.ID, Partition: p})
			}
		}
	}
	return out
}

// revoked is called before partitions go to other members.
func (m *Membership) revoked(_ context.Context, _ *kgo.Client, gone map[string][]int32) {
	m.cfg.Listener.Revoked(m.remove(gone))
}

// lost is called when the membership has ended.
func (m *Membership) lost(_ context.Context, _ *kgo.Client, gone map[string][]int32) {
	m.mu.Lock()
	wasMember := m.id != ""
	m.id = ""
	m.mu.Unlock()
	if wasMember { // the client also calls lost after each failed attempt to join
		m.setCause(Evicted)
		m.log.Warn("the membership has ended; all tasks are closed")
	}
	m.remove(gone)
	m.cfg.Listener.Lost(false)
	m.Report()
}

// remove removes partitions from the assignment, and returns the remaining tasks.
func (m *Membership) remove(gone map[string][]int32) []TaskID {
	m.mu.Lock()
	defer m.mu.Unlock()
	for topic, ps := range gone {
		for _, p := range ps {
			delete(m.partitions[topic], p)
		}
	}
	return m.tasks()
}

// watchErrors handles the errors of the client. The client fetches nothing, so a poll only returns
// errors.
func (m *Membership) watchErrors(client *kgo.Client) {
	for {
		fs := client.PollFetches(context.Background())
		if fs.IsClientClosed() {
			return
		}
		fs.EachError(func(_ string, _ int32, err error) {
			switch {
			case errors.Is(err, kerr.FencedInstanceID):
				m.replaced(client, err)
			case errors.Is(err, kerr.InconsistentGroupProtocol):
				m.foreignMembers(client, err)
			case errors.Is(err, kerr.GroupAuthorizationFailed):
				m.cfg.Listener.Fail(fmt.Errorf("kolk: join group %s: %w; allow the application to read this group",
					m.cfg.Group, err))
			case errors.Is(err, kerr.InvalidSessionTimeout):
				m.cfg.Listener.Fail(fmt.Errorf("kolk: join group %s: %w; set Config.SessionTimeout within the limits "+
					"of the brokers: group.min.session.timeout.ms and group.max.session.timeout.ms", m.cfg.Group, err))
			default:
				if s, ok := errors.AsType[*kgo.ErrGroupSession](err); ok {
					m.log.Warn("group session ended; joining again", "error", s)
				}
			}
		})
	}
}

// replaced is called when the group has another member under the instance id. The client would
// repeat its old member id for ever.
//
// Usually another process has the same InstanceID. But the group may also know a member id that
// this process has never received: the answer to JoinGroup was lost, or the group's new coordinator
// lacks the last join. So the process joins once more as a new member. If there is another process,
// that one is refused next, and does the same. The first of the two that is refused again gives up.
func (m *Membership) replaced(client *kgo.Client, refusal error) {
	m.mu.Lock()
	if client != m.client { // one poll may return several errors
		m.mu.Unlock()
		return
	}
	isTaken := !m.replacedAt.IsZero() && time.Since(m.replacedAt) < rebalanceTimeout
	m.replacedAt = time.Now()
	m.mu.Unlock()
	if isTaken {
		m.cfg.Listener.Fail(fmt.Errorf("%w: InstanceID %q was taken by another process: %w; "+
			"give each instance an id of its own", ErrDuplicateInstance, m.cfg.InstanceID, refusal))
		return
	}
	m.log.Warn("the group has another member with the same instance id; joining again", "instance", m.cfg.InstanceID)
	client.Close()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.isClosed {
		return
	}
	if err := m.connect(); err != nil {
		m.cfg.Listener.Fail(err)
	}
}

// foreignMembers is called each time the group refuses this member because others have another
// protocol. The client tries again by itself. If the other program still runs, its members never
// leave, so the member gives up after ForeignTimeout.
func (m *Membership) foreignMembers(client *kgo.Client, refusal error) {
	problem := "members that do not run kolk are in it"
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	// Without the names of the members, the notice still helps. So ignore an error.
	if groups, err := kadm.NewClient(client).DescribeGroups(ctx, m.cfg.Group); err == nil {
		for _, other := range groups[m.cfg.Group].Members {
			problem += fmt.Sprintf(", %s on %s", other.ClientID, other.ClientHost)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.id != "": // this member has joined meanwhile
	case m.foreignSince.IsZero():
		m.foreignSince = time.Now()
		m.cfg.Listener.Notice(problem,
			"wait if a Kafka Streams program was closed: the group keeps its members until their sessions end, "+
				"45 s by default; stop one that runs, or choose another Config.Application")
	case time.Since(m.foreignSince) >= ForeignTimeout:
		m.cfg.Listener.Fail(fmt.Errorf("kolk: join group %s: waited %v, and %s; "+
			"stop that program, or choose another Config.Application: %w",
			m.cfg.Group, ForeignTimeout, problem, refusal))
	}
}
