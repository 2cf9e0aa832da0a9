package retention

import (
	"context"
	"slices"
	"sync"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/twmb/franz-go/pkg/kadm"
)

// offsets are offsets by topic and partition.
type offsets map[string]map[int32]int64

func (o offsets) set(topic string, partition int32, offset int64) {
	if o[topic] == nil {
		o[topic] = make(map[int32]int64)
	}
	o[topic][partition] = offset
}

// purger collects the offsets up to which records can be deleted.
type purger struct {
	mu      sync.Mutex
	upTo    offsets
	deleted offsets
}

func newPurger() *purger { return &purger{upTo: make(offsets), deleted: make(offsets)} }

// add notes that the records before an offset can be deleted.
func (p *purger) add(topic string, partition int32, offset int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.upTo.set(topic, partition, offset)
}

// take returns the offsets that have moved since records were last deleted.
func (p *purger) take() offsets {
	p.mu.Lock()
	defer p.mu.Unlock()
	due := make(offsets)
	for topic, parts := range p.upTo {
		for partition, offset := range parts {
			if offset > p.deleted[topic][partition] {
				due.set(topic, partition, offset)
			}
		}
	}
	p.upTo = make(offsets)
	return due
}

// done notes that the records before some offsets were deleted.
func (p *purger) done(all offsets) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for topic, parts := range all {
		for partition, offset := range parts {
			p.deleted.set(topic, partition, offset)
		}
	}
}

// purge deletes what a purger has collected. If that fails, the records are deleted after the next
// commit of their partition: until then they cost nothing but disk.
func (k *Keeper) purge(ctx context.Context, p *purger, what string,
	del func(context.Context, *kadm.Client, map[string]map[int32]int64) error) {
	due := p.take()
	if len(due) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, Interval)
	defer cancel()
	n := notice.Notice{Kind: notice.Retention, Subject: what}
	if err := del(ctx, k.admin, due); err != nil {
		k.log.Info(what+" were not deleted", "error", err)
		if !cluster.IsDenied(err) {
			return
		}
		n.Problem, n.Remedy = "this client may not delete them, so the topics grow",
			"allow this client DELETE on the internal topics"
	} else {
		p.done(due)
	}
	k.notice(n)
}

// findExpired looks up where the records begin that stores still need, once for each changelog
// partition without a limit. Marks do not say that: they begin when a task is opened, and it may be
// closed before its store's retention has passed.
//
// The records before are those that the broker would have deleted if its clock showed event time.
func (k *Keeper) findExpired(ctx context.Context) {
	k.mu.Lock()
	times := make(offsets)
	for p, s := range k.logs {
		first := s.at.Expiry - s.store.Retention - changelog.Slack.Milliseconds()
		if s.at.IsDated && Expires(s.store) && !s.hasFirst && first > 0 && k.spare[p.topic] == noLimit {
			times.set(p.topic, p.partition, first)
		}
	}
	k.mu.Unlock()
	if len(times) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, Interval)
	defer cancel()
	found, err := changelog.Since(ctx, k.client, times)
	if err != nil {
		k.log.Info("the expired records of changelogs were not found", "error", err)
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for topic, parts := range found {
		for partition, offset := range parts {
			if s := k.logs[logPart{topic, partition}]; s != nil {
				s.hasFirst = true
				s.marks = slices.Insert(s.marks, 0, mark{offset, times[topic][partition] - 1})
			}
		}
	}
}
