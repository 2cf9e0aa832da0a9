package sqlsink

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/instance"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/notice"
)

const (
	// checkEvery is how soon an idle sink sees an outage, an edited offset, or a changed topic.
	checkEvery = 5 * time.Second
	// maxTransactions keeps many partitions from taking all connections of the database.
	maxTransactions = 8
)

// member is a Sink in one process. The consumer group only shares the work: no guarantee depends on
// it.
type member struct {
	*Sink
	cfg      instance.Config
	mayWrite func() bool
	turns    chan struct{} // has an element for each use of the database
	alone    chan struct{} // has an element for a use that others wait for

	knownDialect   atomic.Int32
	isTableChecked atomic.Bool               // in MySQL, the table of offsets is known to have transactions
	unansweredAt   atomic.Pointer[time.Time] // when checkEngine first failed while the database worked
	conflicts      conflicts
	owned          owned
	budget         budget
	total          atomic.Int32 // partitions of the topic

	mu       sync.Mutex
	subjects map[concern]string // of the notices
	remedies map[concern]string
}

// concern is a kind of problem in a partition, or in ofGroup. That of a wait has no name.
type concern struct {
	index int32
	name  string
}

const ofGroup = -1

func newMember(s *Sink, cfg instance.Config, mayWrite func() bool) *member {
	return &member{Sink: s, cfg: cfg, mayWrite: mayWrite, turns: make(chan struct{}, maxTransactions),
		alone: make(chan struct{}, 1), owned: owned{all: make(map[int32]*progress)}, subjects: make(map[concern]string),
		remedies: make(map[concern]string)}
}

func (m *member) groupName() string { return report.SinkState{Name: m.name}.Group(m.cfg.Application) }

func (m *member) client(opts ...kgo.Opt) (*kgo.Client, error) {
	c := &cluster.Cluster{Config: m.cfg.Cluster("sqlsink")}
	defaults := []kgo.Opt{kgo.FetchMaxPartitionBytes(minFetch)} // first, so that the program's options win
	return kgo.NewClient(slices.Concat(defaults, c.Options(m.name), opts)...)
}

func (m *member) run(ctx context.Context) {
	if host.IsDev.Load() {
		m.cfg.Log.Warn("a SQL sink does not run under dev", "sink", m.name)
		return
	}
	m.reportTombstones()
	for ; ctx.Err() == nil; retry.Sleep(ctx, time.Second) {
		if m.mayWrite() {
			m.report(ofGroup, m.serve(ctx))
		}
	}
}

// serve is a member of the group until ctx ends, or the topic is another one.
func (m *member) serve(ctx context.Context) error {
	stops := make(map[int32]func()) // the client calls one function at a time
	assign := func(_ context.Context, group *kgo.Client, assigned map[string][]int32) {
		for _, index := range assigned[m.topic] {
			if stops[index] == nil {
				stops[index] = newPartition(m, group, index).start(ctx)
			}
		}
	}
	revoke := func(_ context.Context, _ *kgo.Client, revoked map[string][]int32) {
		for _, index := range revoked[m.topic] {
			if stop := stops[index]; stop != nil {
				stop()
				delete(stops, index)
			}
		}
	}
	group, err := m.client(kgo.ConsumerGroup(m.groupName()), kgo.ConsumeTopics(m.topic), kgo.DisableAutoCommit(),
		kgo.SessionTimeout(m.cfg.SessionTimeout), kgo.HeartbeatInterval(min(time.Second, m.cfg.SessionTimeout/3)),
		kgo.MetadataMaxAge(checkEvery), kgo.OnPartitionsAssigned(assign), kgo.OnPartitionsRevoked(revoke),
		kgo.OnPartitionsLost(revoke))
	if err != nil {
		return err
	}
	defer group.Close()
	group.PauseFetchTopics(m.topic) // each partition has a client, so that it can wait alone
	defer m.end(concern{ofGroup, "databases"})
	defer m.end(concern{ofGroup, "conflicts"})
	defer m.end(ofStatements)
	defer m.end(ofTables)
	defer repeat(ctx, group, m.measure, m.reportConflicts, (&comparison{member: m}).run, m.compareStatements())()
	var first kadm.TopicID
	for groupErr := error(nil); ctx.Err() == nil && m.mayWrite(); {
		topic, err := m.describe(ctx, group)
		id := kadm.TopicID(topic.TopicID)
		if err == nil && first != (kadm.TopicID{}) && id != first || ctx.Err() != nil {
			break
		}
		if err == nil {
			first, err = id, groupErr
			m.total.Store(int32(len(topic.Partitions)))
		}
		m.report(ofGroup, m.ofKafka(err))
		poll, cancel := context.WithTimeout(ctx, 2*checkEvery)
		if groupErr = group.PollFetches(poll).Err(); poll.Err() != nil {
			groupErr = nil
		}
		cancel()
	}
	return nil
}

// repeat calls each check now and then, until stop. One that waits does not hold up the others.
func repeat(ctx context.Context, cl *kgo.Client, checks ...func(context.Context, *kgo.Client)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var all sync.WaitGroup
	for _, check := range checks {
		all.Go(func() {
			for retry.Sleep(ctx, checkEvery) {
				check(ctx, cl)
			}
		})
	}
	return func() {
		cancel()
		all.Wait()
	}
}

// describe asks a broker, because the client's cache may have a deleted topic.
func (m *member) describe(ctx context.Context, cl *kgo.Client) (t kmsg.MetadataResponseTopic, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*checkEvery)
	defer cancel()
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &m.topic}}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return t, err
	}
	if len(resp.Topics) != 1 {
		return t, kerr.UnknownTopicOrPartition
	}
	return resp.Topics[0], kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}

// problem is an error with its remedy. Other errors are those of the database.
type problem struct {
	error
	remedy string
}

func (m *member) ofKafka(err error) error {
	if err == nil {
		return nil
	}
	return problem{fmt.Errorf("read topic %s: %w", m.topic, err),
		"check the brokers, that the topic exists, and the ACL READ on it and on group " + m.groupName()}
}

// report sets or ends the notice of a partition's wait. All that wait for the database share one.
func (m *member) report(index int32, err error) {
	c := concern{index: index}
	switch p, isProblem := errors.AsType[problem](err); {
	case err == nil:
		m.end(c)
	case !isProblem:
		m.set(c, ": database", notice.Sink, "the sink waits: "+err.Error(), m.databaseRemedy(err))
	case index == ofGroup:
		m.set(c, "", notice.Sink, p.Error(), p.remedy)
	default:
		m.set(c, fmt.Sprintf(": %s/%d", m.topic, index), notice.Sink, p.Error(), p.remedy)
	}
}

// warn sets the notice of a concern, or ends it if there is no problem. Partitions share it.
func (m *member) warn(c concern, kind notice.Kind, problem, remedy string) {
	m.set(c, ": "+c.name, kind, problem, remedy)
}

func (m *member) end(c concern) { m.set(c, "", notice.Sink, "", "") }

// endAll ends the notices of a partition.
func (m *member) endAll(index int32) {
	m.mu.Lock()
	all := slices.Collect(maps.Keys(m.subjects))
	m.mu.Unlock()
	for _, c := range all {
		if c.index == index {
			m.end(c)
		}
	}
}

func (m *member) set(c concern, where string, kind notice.Kind, problem, remedy string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	old, node := m.subjects[c], report.SinkState{Name: m.name}.Node()
	if problem != "" && old == node+where && remedy != m.remedies[c] { // the observer logs only a new subject
		m.cfg.Log.Warn("notice", "kind", string(kind), "subject", old, "problem", problem, "remedy", remedy)
	}
	delete(m.remedies, c)
	if delete(m.subjects, c); problem != "" {
		m.subjects[c], m.remedies[c] = node+where, remedy
		m.cfg.Observer.Notice(notice.Notice{Kind: kind, Subject: node + where, Problem: problem, Remedy: remedy, Node: node})
	}
	if old != "" && !slices.Contains(slices.Collect(maps.Values(m.subjects)), old) {
		m.cfg.Observer.Notice(notice.End(old))
	}
}
