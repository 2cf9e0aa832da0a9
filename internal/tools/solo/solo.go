// Package solo makes a verb the only member of its application's group, while it replaces offsets
// and state. The member has a protocol that nobody else has, so the broker keeps instances and
// other verbs out. It also refuses the commits of a verb that has lost its place.
//
// Brokers do not fence deletions. So a verb sends none once its session may have ended, and names
// topics by their ids, which no later topic has.
package solo

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
)

// ErrTaken means that the group has another member.
var ErrTaken = errors.New("an instance, a reset or another restore is in group")

// The name of the protocol dates from when only restores were members.
const protocolPrefix = "kolk-restore-"

// Has reports whether the member of a group is a verb.
func Has(g admin.Group) bool { return strings.HasPrefix(g.Protocol, protocolPrefix) }

// Member is a verb in the group.
type Member struct {
	c          *admin.Client
	id         string
	generation int32
	session    time.Duration
	leave      func() // ends the context of Join
}

// Join waits until the session of a killed verb has ended. The returned context ends when the
// membership may have.
func Join(ctx context.Context, c *admin.Client) (_ *Member, _ context.Context, leave func(), err error) {
	m := &Member{c: c, session: 6 * time.Second} // the least that brokers accept by default
	began, protocol := time.Now(), protocolPrefix+rand.Text()
	err = m.c.Retry(ctx, "join the group", func() error {
		err := m.tryJoin(ctx, protocol)
		switch {
		case errors.Is(err, kerr.InvalidSessionTimeout) && m.session < time.Minute:
			m.session *= 2
		case errors.Is(err, kerr.InconsistentGroupProtocol) && time.Since(began) > 3*m.session:
			return fmt.Errorf("%w %s; stop it, or wait for its end", ErrTaken, m.c.Application)
		case errors.Is(err, kerr.InconsistentGroupProtocol), errors.Is(err, kerr.UnknownMemberID):
			m.id = ""
		case !errors.Is(err, kerr.MemberIDRequired) && !errors.Is(err, kerr.RebalanceInProgress):
			return err
		}
		return fmt.Errorf("%w: %v", kerr.CoordinatorLoadInProgress, err) // Retry repeats this one
	})
	if err != nil {
		return nil, nil, nil, fmt.Errorf("join the group: %w", err)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	go m.stay(ctx, cancel)
	m.leave = sync.OnceFunc(func() {
		cancel(nil)
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), m.session)
		defer cancel()
		req := kmsg.LeaveGroupRequest{Group: m.c.Application, MemberID: m.id,
			Members: []kmsg.LeaveGroupRequestMember{{MemberID: m.id}}}
		_, _ = req.RequestWith(ctx, m.c.Client) // else the session ends
	})
	return m, ctx, m.leave, nil
}

func (m *Member) tryJoin(ctx context.Context, protocol string) error {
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

var errEvicted = errors.New("the command is no longer a member of the group")

func (m *Member) stay(ctx context.Context, cancel context.CancelCauseFunc) {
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

func (m *Member) heartbeat(ctx context.Context) error {
	req := kmsg.HeartbeatRequest{Group: m.c.Application, MemberID: m.id, Generation: m.generation}
	resp, err := req.RequestWith(ctx, m.c.Client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

// Commit commits offsets in groups that fit into one batch of __consumer_offsets.
func (m *Member) Commit(ctx context.Context, offsets []kadm.Offset, topicID func(string) [16]byte) error {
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

// CommitLocks is Commit for offsets with a cluster.Lock. If the brokers refuse its length, as those
// of Event Hubs do, it commits the locks without their padding.
func (m *Member) CommitLocks(ctx context.Context, locks []kadm.Offset, topicID func(string) [16]byte) error {
	err := m.Commit(ctx, locks, topicID)
	if !errors.Is(err, kerr.OffsetMetadataTooLarge) {
		return err
	}
	short, longest := slices.Clone(locks), 0
	for i, o := range locks {
		short[i].Metadata, err = cluster.WithoutPadding(o.Metadata)
		if err != nil {
			return err
		}
		longest = max(longest, len(short[i].Metadata))
	}
	err = m.Commit(ctx, short, topicID)
	if errors.Is(err, kerr.OffsetMetadataTooLarge) {
		return fmt.Errorf("%w; raise the brokers' offset.metadata.max.bytes to at least %d", err, longest)
	}
	return err
}

// DeleteTopics returns when a broker no longer knows the topics. Only Name and ID count.
func (m *Member) DeleteTopics(ctx context.Context, topics []cluster.Found) error {
	for _, t := range topics {
		req := kmsg.NewPtrDeleteTopicsRequest()
		req.TopicNames, req.Topics = []string{t.Name}, []kmsg.DeleteTopicsRequestTopic{{TopicID: t.ID}}
		if t.ID == [16]byte{} { // brokers before 2.8 have no ids
			req.Topics[0].Topic = &t.Name
		}
		err := m.whileMember(ctx, func() error {
			resp, err := req.RequestWith(ctx, m.c.Client)
			for i := 0; err == nil && i < len(resp.Topics); i++ {
				if err = kerr.ErrorForCode(resp.Topics[i].ErrorCode); cluster.IsGone(err) {
					err = nil
				}
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("delete topic %s: %w", t.Name, err)
		}
	}
	return m.c.Retry(ctx, "deletion", func() error {
		if len(topics) == 0 {
			return nil
		}
		found, err := m.c.Find(ctx, nil)
		for _, t := range topics { // brokers learn of it later than the controller
			if slices.ContainsFunc(found, func(f cluster.Found) bool { return f.Name == t.Name && f.ID == t.ID }) {
				return fmt.Errorf("delete topic %s: %w", t.Name, kerr.RequestTimedOut)
			}
		}
		return err
	})
}

// DeleteOffsets deletes the offsets of all topics except some. The group itself stays until the
// brokers find it empty: to delete it, the verb would have to give up its place first.
func (m *Member) DeleteOffsets(ctx context.Context, except []string) error {
	err := m.whileMember(ctx, func() error {
		left, err := m.offsetsExcept(ctx, except)
		if err != nil || len(left) == 0 {
			return err
		}
		deleted, err := m.c.Admin.DeleteOffsets(ctx, m.c.Application, left)
		deleted.EachError(func(_ string, _ int32, e error) {
			if !cluster.IsGone(e) {
				err = cmp.Or(err, e)
			}
		})
		if err != nil {
			return err
		}
		if left, err = m.offsetsExcept(ctx, except); len(left) > 0 { // those of a deleted topic go by themselves
			return fmt.Errorf("%q still have offsets: %w", left.Topics(), kerr.RequestTimedOut)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("delete the offsets of group %s: %w", m.c.Application, err)
	}
	return nil
}

// DeleteGroup ends the membership, and deletes the group with all its offsets. Others may join in
// between, so the request is sent only once, and at once.
func (m *Member) DeleteGroup(ctx context.Context) error {
	var coordinator kadm.FindCoordinatorResponse
	last, cancel := ctx, func() {}
	defer func() { cancel() }()
	err := m.c.Retry(ctx, "deletion", func() error {
		cancel()
		last, cancel = context.WithTimeout(context.WithoutCancel(ctx), m.session)
		coordinator = m.c.Admin.FindGroupCoordinators(ctx, m.c.Application)[m.c.Application]
		return cmp.Or(coordinator.Err, m.heartbeat(ctx))
	})
	if err == nil {
		m.leave()
		req := kmsg.DeleteGroupsRequest{Groups: []string{m.c.Application}}
		var resp *kmsg.DeleteGroupsResponse
		resp, err = req.RequestWith(last, m.c.Client.Broker(int(coordinator.NodeID))) // which never retries
		for i := 0; err == nil && i < len(resp.Groups); i++ {
			err = kerr.ErrorForCode(resp.Groups[i].ErrorCode)
		}
	}
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return fmt.Errorf("delete group %s: %w", m.c.Application, err)
	}
	return nil
}

// Confirm returns an error if the verb is no longer a member.
func (m *Member) Confirm(ctx context.Context) error {
	return m.whileMember(ctx, func() error { return nil })
}

func (m *Member) offsetsExcept(ctx context.Context, except []string) (set kadm.TopicsSet, _ error) {
	all, err := m.c.Committed(ctx, false)
	for _, o := range all {
		if !slices.Contains(except, o.Topic) {
			set.Add(o.Topic, o.Partition)
		}
	}
	return set, err
}

// whileMember repeats a deletion. The heartbeat is for a process that was frozen, whose timer may
// not have ended the context yet.
func (m *Member) whileMember(ctx context.Context, f func() error) error {
	return m.c.Retry(ctx, "deletion", func() error {
		if err := m.heartbeat(ctx); err != nil {
			return err
		}
		return f()
	})
}
