package savepoint

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
)

// member is a restore as the only member of its application's group. It has a protocol that nobody
// else has, so the broker keeps instances and other restores out. It also refuses the commits of a
// restore that has lost its place.
type member struct {
	c          *admin.Client
	id         string
	generation int32
	session    time.Duration
}

// join waits until the session of a killed restore has ended. The returned context ends when the
// membership may have.
func (m *member) join(ctx context.Context) (_ context.Context, leave func(), err error) {
	m.session = 6 * time.Second // the least that brokers accept by default
	began, protocol := time.Now(), "kolk-restore-"+rand.Text()
	err = m.c.Retry(ctx, "join the group", func() error {
		err := m.tryJoin(ctx, protocol)
		switch {
		case errors.Is(err, kerr.InvalidSessionTimeout) && m.session < time.Minute:
			m.session *= 2
		case errors.Is(err, kerr.InconsistentGroupProtocol) && time.Since(began) > 3*m.session:
			return Refuse("an instance or another restore is in group %s; stop it, or wait for its end", m.c.Application)
		case errors.Is(err, kerr.InconsistentGroupProtocol), errors.Is(err, kerr.UnknownMemberID):
			m.id = ""
		case !errors.Is(err, kerr.MemberIDRequired) && !errors.Is(err, kerr.RebalanceInProgress):
			return err
		}
		return fmt.Errorf("%w: %v", kerr.CoordinatorLoadInProgress, err) // Retry repeats this one
	})
	if err != nil {
		return nil, nil, fmt.Errorf("join the group: %w", err)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	go m.stay(ctx, cancel)
	return ctx, func() {
		cancel(nil)
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), m.session)
		defer cancel()
		req := kmsg.LeaveGroupRequest{Group: m.c.Application, MemberID: m.id,
			Members: []kmsg.LeaveGroupRequestMember{{MemberID: m.id}}}
		_, _ = req.RequestWith(ctx, m.c.Client) // else the session ends
	}, nil
}

func (m *member) tryJoin(ctx context.Context, protocol string) error {
	ms, kind := int32(m.session.Milliseconds()), "consumer"
	join := kmsg.JoinGroupRequest{Group: m.c.Application, MemberID: m.id, SessionTimeoutMillis: ms,
		RebalanceTimeoutMillis: ms, ProtocolType: kind, Protocols: []kmsg.JoinGroupRequestProtocol{
			{Name: protocol, Metadata: new(kmsg.ConsumerMemberMetadata).AppendTo(nil)}}}
	joined, err := join.RequestWith(ctx, m.c.Client)
	if err != nil {
		return err
	}
	if m.id, m.generation = joined.MemberID, joined.Generation; joined.ErrorCode != 0 {
		return kerr.ErrorForCode(joined.ErrorCode)
	}
	sync := kmsg.SyncGroupRequest{Group: m.c.Application, MemberID: m.id, Generation: m.generation, ProtocolType: &kind,
		Protocol: &protocol, GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{
			{MemberID: m.id, MemberAssignment: new(kmsg.ConsumerMemberAssignment).AppendTo(nil)}}}
	synced, err := sync.RequestWith(ctx, m.c.Client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(synced.ErrorCode)
}

var errEvicted = errors.New("the restore is no longer a member of the group")

func (m *member) stay(ctx context.Context, cancel context.CancelCauseFunc) {
	expiry := time.AfterFunc(m.session, func() { cancel(errEvicted) })
	defer expiry.Stop()
	for ctx.Err() == nil {
		sent := time.Now()
		if err := m.heartbeat(ctx); err == nil {
			expiry.Reset(m.session - time.Since(sent))
		} else if !cluster.IsTemporary(err) {
			cancel(fmt.Errorf("%w: %w", errEvicted, err))
		}
		retry.Sleep(ctx, time.Second)
	}
}

func (m *member) heartbeat(ctx context.Context) error {
	req := kmsg.HeartbeatRequest{Group: m.c.Application, MemberID: m.id, Generation: m.generation}
	resp, err := req.RequestWith(ctx, m.c.Client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

// commit commits offsets in groups that fit into one batch of __consumer_offsets.
func (m *member) commit(ctx context.Context, offsets []kadm.Offset, topicID func(string) [16]byte) error {
	for some := range slices.Chunk(offsets, cluster.LocksInCommit) {
		req := kmsg.NewPtrOffsetCommitRequest()
		req.Group, req.MemberID, req.Generation = m.c.Application, m.id, m.generation
		for i, o := range some {
			if i == 0 || some[i-1].Topic != o.Topic {
				req.Topics = append(req.Topics, kmsg.OffsetCommitRequestTopic{Topic: o.Topic, TopicID: topicID(o.Topic)})
			}
			t, p := &req.Topics[len(req.Topics)-1], kmsg.NewOffsetCommitRequestTopicPartition()
			p.Partition, p.Offset, p.Metadata = o.Partition, o.At, &o.Metadata
			t.Partitions = append(t.Partitions, p)
		}
		err := m.c.Retry(ctx, "commit", func() error {
			resp, err := req.RequestWith(ctx, m.c.Client)
			for i := 0; err == nil && i < len(resp.Topics); i++ {
				for _, p := range resp.Topics[i].Partitions {
					err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
				}
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("commit the offsets of group %s: %w", m.c.Application, err)
		}
	}
	return nil
}
