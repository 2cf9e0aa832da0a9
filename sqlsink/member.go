package sqlsink

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/instance"
	"github.com/kolkstreams/kolk/internal/instance/host"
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

	mu      sync.Mutex
	notices map[int32]notice.Notice // by partition, or ofGroup
}

const ofGroup = -1

func newMember(s *Sink, cfg instance.Config, mayWrite func() bool) *member {
	return &member{Sink: s, cfg: cfg, mayWrite: mayWrite, turns: make(chan struct{}, maxTransactions),
		notices: make(map[int32]notice.Notice)}
}

func (m *member) groupName() string { return m.cfg.Application + "-sqlsink-" + m.name }

func (m *member) client(opts ...kgo.Opt) (*kgo.Client, error) {
	c := &cluster.Cluster{Config: m.cfg.Cluster("sqlsink")}
	return kgo.NewClient(append(c.Options(m.name), opts...)...)
}

func (m *member) run(ctx context.Context) {
	if host.IsDev.Load() {
		m.cfg.Log.Warn("a SQL sink does not run under dev", "sink", m.name)
		return
	}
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
				stops[index] = (&partition{member: m, group: group, index: index, limit: maxBatch}).start(ctx)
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
	var first kadm.TopicID
	for groupErr := error(nil); ctx.Err() == nil && m.mayWrite(); {
		id, err := m.topicID(ctx, group)
		if err == nil && first != (kadm.TopicID{}) && id != first || ctx.Err() != nil {
			break
		}
		if err == nil {
			first, err = id, groupErr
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

// topicID asks a broker, because the client's cache may have a deleted topic.
func (m *member) topicID(ctx context.Context, cl *kgo.Client) (id kadm.TopicID, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*checkEvery)
	defer cancel()
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &m.topic}}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return id, err
	}
	if len(resp.Topics) != 1 {
		return id, kerr.UnknownTopicOrPartition
	}
	return resp.Topics[0].TopicID, kerr.ErrorForCode(resp.Topics[0].ErrorCode)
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

// report sets or ends the notice of a partition. All that wait for the database share one.
func (m *member) report(index int32, err error) {
	n := notice.Notice{Kind: notice.Sink}
	if p, ok := errors.AsType[problem](err); ok {
		n.Subject, n.Problem, n.Remedy = fmt.Sprintf("sink %s: %s/%d", m.name, m.topic, index), p.Error(), p.remedy
	} else if err != nil {
		n.Subject, n.Problem = "sink "+m.name+": database", "the sink waits: "+err.Error()
		n.Remedy = "check the database, and its locks and grants on " + m.table + "; the sink keeps trying"
	}
	if index == ofGroup && err != nil {
		n.Subject = "sink " + m.name
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	old := m.notices[index].Subject
	if m.notices[index] = n; err != nil {
		m.cfg.Observer.Notice(n)
	}
	for _, other := range m.notices {
		if old == "" || other.Subject == old {
			return
		}
	}
	m.cfg.Observer.Notice(notice.End(old))
}
