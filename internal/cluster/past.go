package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/state"
)

// This file fetches what package upgrade asks for. Offsets caches the group's offsets and the
// ends of the internal topics, because many rules ask for them.

var _ upgrade.Past = (*Offsets)(nil)

// Starts says where the tasks begin whose offsets o has.
func (o *Offsets) Starts() *upgrade.Starts {
	return upgrade.NewStarts(o.c.Resolved(), o.c.Application, o.c.Topics.Count, o)
}

// Moved is upgrade.Moved for the application.
func (o *Offsets) Moved(ctx context.Context) (fault, err error) {
	return upgrade.Moved(ctx, o.c.Resolved(), o.c.Application, o.c.Topics.Counts(), o)
}

// Group implements upgrade.Past.
func (o *Offsets) Group(ctx context.Context) ([]upgrade.Offset, error) {
	if o.group == nil {
		all, err := o.c.Committed(ctx, false)
		if err != nil {
			return nil, err
		}
		o.group = all.ForUpgrade(o.c.Topics.ID)
	}
	return o.group, nil
}

// ForUpgrade returns the offsets as package upgrade takes them, and never nil.
func (g GroupOffsets) ForUpgrade(idOf func(topic string) [16]byte) []upgrade.Offset {
	out := make([]upgrade.Offset, len(g))
	for i, o := range g {
		out[i] = upgrade.Offset{Topic: o.Topic, Partition: o.Partition, Committed: o.Committed,
			IsOfFormerTopic: o.Meta.IsOfFormerTopic(idOf(o.Topic))}
	}
	return out
}

// Stable implements upgrade.Past.
func (o *Offsets) Stable(ctx context.Context, offsets []upgrade.Offset) ([]upgrade.Offset, error) {
	all, err := o.c.groupOffsets(ctx, true)
	var asked GroupOffsets
	for _, x := range offsets {
		asked = append(asked, all.At(x.Topic, x.Partition))
	}
	err = cmp.Or(err, asked.Err())
	if err != nil {
		return nil, err
	}
	o.refreshGroup(all)
	return asked.ForUpgrade(o.c.Topics.ID), nil
}

// refreshGroup lets Group return newer offsets. Those that a transaction holds stay as they were.
func (o *Offsets) refreshGroup(all GroupOffsets) {
	if o.group == nil {
		return
	}
	var fresh GroupOffsets
	isHeld := make(map[exactlyonce.TopicPartition]bool)
	for i, x := range all {
		if all[i:i+1].Err() != nil {
			isHeld[exactlyonce.TopicPartition{Topic: x.Topic, Partition: x.Partition}] = true
		} else if x.Next >= 0 {
			fresh = append(fresh, x)
		}
	}
	group := fresh.ForUpgrade(o.c.Topics.ID)
	for _, x := range o.group {
		if isHeld[exactlyonce.TopicPartition{Topic: x.Topic, Partition: x.Partition}] {
			group = append(group, x)
		}
	}
	o.group = group
}

// ForgetGroup drops the answer of Group. If each task kept it during its restore, the memory would
// grow with the square of their number.
func (o *Offsets) ForgetGroup() { o.group = nil }

// Beginning implements upgrade.Past.
func (o *Offsets) Beginning(ctx context.Context, topic string, partition int32, at graph.Start) (int64, error) {
	return o.c.Beginning(ctx, topic, partition, at)
}

// Log implements upgrade.Past.
func (o *Offsets) Log(d *state.Decl) uint16 {
	return meta.LogHash(o.c.Topics.ID(graph.LogTopic(o.c.Application, d)))
}

// OfTask returns the past for the comparison of one task. At a first start, it spares each task a
// list of the ends of all others.
func (o *Offsets) OfTask() upgrade.Past { return taskPast{o} }

type taskPast struct{ *Offsets }

func (p taskPast) HasRecords(ctx context.Context, topic string, partitions []int32) (bool, error) {
	if len(partitions) == 1 && p.c.stableEnd(ctx, topic, partitions[0]) == 0 {
		return false, nil
	}
	return p.Offsets.HasRecords(ctx, topic, partitions)
}

// IsTrimmed implements upgrade.Past.
func (o *Offsets) IsTrimmed(ctx context.Context, topic string, partitions []int32) (bool, error) {
	ends, err := o.internalEnds(ctx)
	if err != nil {
		return false, err
	}
	if partitions == nil {
		partitions = ends.end.Partitions(topic)
	}
	return slices.ContainsFunc(partitions, func(partition int32) bool {
		start, _ := ends.start.At(topic, partition)
		return start > 0
	}), nil
}

// Changelogs implements upgrade.Past.
func (o *Offsets) Changelogs(ctx context.Context) (names []string, err error) {
	topics, err := o.c.Admin.ListTopics(ctx)
	if err != nil {
		return nil, fmt.Errorf("look for changelogs of stores that are gone: %w", err)
	}
	for _, topic := range topics.Names() {
		name, ours := strings.CutPrefix(topic, o.c.Application+"-")
		if name, ok := strings.CutSuffix(name, "-changelog"); ok && ours {
			names = append(names, name)
		}
	}
	return names, nil
}

// logEnds are the first offsets and the ends of the internal topics.
type logEnds struct{ start, end Listing }

// internalEnds asks for the ends of all changelogs and repartition topics, once.
func (o *Offsets) internalEnds(ctx context.Context) (_ *logEnds, err error) {
	if o.ends != nil {
		return o.ends, nil
	}
	var names []string
	for _, s := range o.c.Resolved().Subs {
		for _, d := range s.Stores {
			if d.Source == "" {
				names = append(names, graph.LogTopic(o.c.Application, d))
			}
		}
		for _, out := range s.Outputs {
			if out.Repartition {
				names = append(names, out.Full(o.c.Application))
			}
		}
	}
	o.ends, err = o.endsOf(ctx, names)
	return o.ends, err
}

// endsOf asks for the ends of internal topics. It leaves out topics that do not exist. A partition
// without a leader gives an error: nobody knows whether it has records.
func (o *Offsets) endsOf(ctx context.Context, names []string) (*logEnds, error) {
	ends := &logEnds{List(ctx, o.c.Client, First, names...), List(ctx, o.c.Client, Stable, names...)}
	if err := cmp.Or(ends.start.ErrUnlessGone(), ends.end.ErrUnlessGone()); err != nil {
		return nil, fmt.Errorf("look up the ends of internal topics: %w", err)
	}
	for _, topic := range names { // a broker that has just started may not know it yet
		isListed := len(ends.start.Partitions(topic)) > 0 && len(ends.end.Partitions(topic)) > 0
		if !isListed && o.c.Topics.ID(topic) != [16]byte{} {
			return nil, fmt.Errorf("look up the ends of %s: a broker does not know it, or it was just deleted: %w", topic,
				kerr.LeaderNotAvailable)
		}
	}
	return ends, nil
}

var errFound = errors.New("found")

// HasRecords implements upgrade.Past.
func (o *Offsets) HasRecords(ctx context.Context, topic string, only []int32) (bool, error) {
	ends, err := o.internalEnds(ctx)
	if err != nil {
		return false, err
	}
	for _, partition := range ends.end.Partitions(topic) {
		if only != nil && !slices.Contains(only, partition) {
			continue
		}
		if found, err := o.hasRecordFrom(ctx, ends, topic, partition, 0); found || err != nil {
			return found, err
		}
	}
	return false, nil
}

// hasRecordFrom reports whether a partition of an internal topic holds a committed record at an
// offset or later.
func (o *Offsets) hasRecordFrom(ctx context.Context, ends *logEnds, topic string, partition int32,
	from int64) (bool, error) {
	start, startErr := ends.start.At(topic, partition)
	end, endErr := ends.end.At(topic, partition)
	if startErr != nil || endErr != nil || end <= max(start, from) { // after endsOf, an error means that it is gone
		return false, nil
	}
	logRange := changelog.Range{Topic: topic, Partition: partition, From: changelog.FromStart, End: end}
	if from > start {
		logRange.From = from
	}
	_, err := o.c.scan(ctx, logRange, func(changelog.Record) error { return errFound })
	if errors.Is(err, errFound) {
		return true, nil
	}
	if err != nil {
		return false, fmt.Errorf("look for records in %s/%d: %w", topic, partition, err)
	}
	return false, nil
}
