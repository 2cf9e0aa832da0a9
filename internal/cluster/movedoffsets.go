package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
)

// Offsets and state belong together. kolk marks every offset that it commits in the metadata of the
// offset. If the mark is missing, or if there is no offset although there is state, somebody has
// changed the offsets alone. Results would be doubled or lost. The check covers the whole
// application, because the state may be in another sub-topology than the input.

// suspect is an input whose offsets are not as kolk left them.
type suspect struct {
	sub        *graph.Sub
	topic      string
	partitions []int32
	why        string
	store      string // has state from the input
	isInternal bool   // a repartition topic
	isAbsent   bool   // there are no offsets, which is right for a new input
	wasRemoved bool   // an earlier deploy has removed it
	onlyTask   bool   // only the stores of the same tasks prove that something is missing
}

// suspects returns the inputs whose offsets another tool has set or deleted. A task commits an
// offset for each input before it takes its first record. So an input without an offset was never
// opened, or its offset was deleted.
func (o *Offsets) suspects() (out []suspect) {
	fromJava := false // Kafka Streams commits no offset for a partition without records
	for _, c := range o.by {
		fromJava = fromJava || c.Meta.Foreign
	}
	for _, s := range o.c.Resolved().Subs {
		for _, i := range s.Inputs {
			topic := i.Full(o.c.Application)
			var foreign, none []int32
			count := o.c.Topics.Count(topic)
			for partition := range count {
				switch c := o.At(topic, partition); {
				case c.Next < 0:
					none = append(none, partition)
				case c.Moved():
					foreign = append(foreign, partition)
				}
			}
			if len(foreign) > 0 {
				out = append(out, suspect{sub: s, topic: topic, partitions: foreign,
					why: "the committed offsets were set by another tool"})
			}
			if n := len(none); n > 0 && !fromJava && !o.mayLackOffsets(s, i) {
				out = append(out, suspect{sub: s, topic: topic, partitions: none, why: "there are no committed offsets",
					isInternal: i.Repartition, isAbsent: true, onlyTask: n < int(count)})
			}
		}
	}
	return out
}

// Moved returns an error that names the inputs whose offsets were changed although there is state
// from them; nil if there are none.
func (o *Offsets) Moved(ctx context.Context) (fault, err error) {
	all, err := o.moved(ctx)
	if len(all) == 0 {
		return nil, err
	}
	return o.movedError(all), nil
}

// Accept returns the partitions that Moved would name. It notes in since that the repartition
// topics downstream of them are right only from now on: see upgrade.Result.
func (o *Offsets) Accept(
	ctx context.Context, since map[string]int64,
) (map[exactlyonce.TopicPartition]meta.Gap, error) {
	all, err := o.moved(ctx)
	if err != nil {
		return nil, err
	}
	out := make(map[exactlyonce.TopicPartition]meta.Gap)
	for _, s := range all {
		gap := meta.GapMoved
		if s.isAbsent {
			gap = meta.GapAbsent
		}
		for _, p := range s.partitions {
			out[exactlyonce.TopicPartition{Topic: s.topic, Partition: p}] = gap
		}
		reached, err := o.downstream(ctx, s)
		if err != nil {
			return nil, err
		}
		for _, r := range reached[1:] {
			since[r.by] = max(since[r.by], time.Now().UnixMilli())
		}
	}
	return out, nil
}

// moved returns the suspects from which there is state.
func (o *Offsets) moved(ctx context.Context) (out []suspect, err error) {
	o.findRead()
	for _, s := range o.suspects() {
		if s.isAbsent && s.isInternal {
			used, err := o.wasUsed(ctx, s.topic)
			if err != nil {
				return nil, err
			}
			if !used {
				continue // the topic is new
			}
			isInserted, err := o.isInserted(ctx, s)
			if err != nil {
				return nil, err
			}
			if isInserted {
				continue
			}
			s.partitions, err = o.withoutUnopened(ctx, s)
			if err != nil {
				return nil, err
			}
			if len(s.partitions) == 0 {
				continue
			}
		}
		if s.isAbsent && !s.isInternal {
			s, err = o.withoutNewPartitions(ctx, s)
			if err != nil {
				return nil, err
			}
			if len(s.partitions) == 0 {
				continue
			}
		}
		if s.store, err = o.downstreamState(ctx, s); err != nil {
			return nil, err
		}
		if s.store != "" {
			out = append(out, s)
		}
	}
	return out, nil
}

// downstreamState returns the name of a store that has state from a suspect; empty if there is
// none.
func (o *Offsets) downstreamState(ctx context.Context, s suspect) (string, error) {
	all, err := o.downstream(ctx, s)
	if err != nil {
		return "", err
	}
	for _, reached := range all {
		sub := reached.sub
		if s.onlyTask && sub != s.sub || s.isAbsent && o.read[sub] != nil && !o.read[sub][meta.NameHash(reached.by)] {
			continue
		}
		for _, d := range sub.Stores {
			if d.Source != "" {
				continue
			}
			var only []int32
			if s.onlyTask {
				only = s.partitions
			}
			found, err := o.hasRecord(ctx, graph.LogTopic(o.c.Application, d), only)
			if err != nil {
				return "", err
			}
			if found && s.isAbsent {
				// The input may be new between a former input and the store, and no task has opened it yet.
				former, err := o.hasFormerInput(ctx, sub, d)
				if err != nil {
					return "", err
				}
				found = !former
			}
			if found {
				return d.Name, nil
			}
		}
	}
	return "", nil
}

// hasFormerInput reports whether the store has state from an input that no longer feeds the store.
func (o *Offsets) hasFormerInput(ctx context.Context, s *graph.Sub, d *state.Decl) (found bool, err error) {
	got, err := o.c.Committed(ctx, false)
	for _, c := range got {
		reads := slices.ContainsFunc(s.Inputs, func(i *graph.Input) bool { return i.Full(o.c.Application) == c.Topic })
		found = found || !reads && c.Meta.Part(meta.NameHash(d.Full())) != nil
	}
	return found, err
}

// reachedSub is a sub-topology with the first topic that leads to it.
type reachedSub struct {
	sub *graph.Sub
	by  string
}

// downstream returns the sub-topology of a suspect and all others that records from it have reached
// through repartition topics. A topic that never had a record leads nowhere: at the first start a
// sub-topology may have state long before another one that feeds it has read a record.
func (o *Offsets) downstream(ctx context.Context, s suspect) (out []reachedSub, err error) {
	by := map[*graph.Sub]string{s.sub: s.topic}
	readers := func(from *graph.Sub) (next []*graph.Sub) {
		for _, output := range from.Outputs {
			for _, to := range o.c.Resolved().Subs {
				if err != nil || by[to] != "" || !output.Repartition || !slices.ContainsFunc(to.Inputs, output.Feeds) {
					continue
				}
				topic, isUsed := output.Full(o.c.Application), false
				if isUsed, err = o.wasUsed(ctx, topic); isUsed {
					by[to], next = topic, append(next, to)
				}
			}
		}
		return next
	}
	for _, sub := range graph.Walk(readers, s.sub) {
		out = append(out, reachedSub{sub, by[sub]})
	}
	return out, err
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

// wasUsed reports whether a repartition topic ever had a committed record. Records that were
// processed are deleted, so a topic that does not begin at offset 0 was used.
func (o *Offsets) wasUsed(ctx context.Context, topic string) (bool, error) {
	ends, err := o.internalEnds(ctx)
	if err != nil {
		return false, err
	}
	for _, partition := range ends.end.Partitions(topic) {
		if start, _ := ends.start.At(topic, partition); start > 0 {
			return true, nil
		}
	}
	return o.hasRecord(ctx, topic, nil)
}

var errFound = errors.New("found")

// hasRecord reports whether an internal topic holds a committed record in one of the partitions;
// nil means any partition.
func (o *Offsets) hasRecord(ctx context.Context, topic string, only []int32) (bool, error) {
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
