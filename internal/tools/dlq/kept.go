package dlq

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/processor"
)

// A kept record is a letter in graph.DroppedTopic. Nobody has asked for it, and a join that filters
// writes many. So it is replayed or dismissed only if it is selected by its ID or its reason.

// keptFacts are what a kept record has besides the facts of a dead letter.
type keptFacts struct {
	isKept    bool
	isOmitted bool  // see drops.OmittedHeader
	keptAt    int64 // in ms
}

// parseKept gives a kept record its event time as its timestamp, which a dead letter has there.
func (l *Letter) parseKept(topic string, headers map[string]string) {
	at, err := strconv.ParseInt(headers[drops.TimeHeader], 10, 64)
	if err != nil || topic != graph.DroppedTopic(l.Application) {
		return
	}
	l.keptFacts = keptFacts{isKept: true, isOmitted: headers[drops.OmittedHeader] != "", keptAt: l.record.Timestamp}
	l.record.Timestamp = at
}

// isKeptTopic reports whether a range is of graph.DroppedTopic.
func isKeptTopic(c *admin.Client, in changelog.Range) bool {
	return in.Topic == graph.DroppedTopic(c.Application)
}

// KeptTail is how many offsets List reads of each partition of kept records, unless the options ask
// for these records.
const KeptTail = 1000

// unread says which kept records List has not read.
type unread uint8

const (
	noneUnread unread = iota
	olderUnread
	allUnread
)

// selectedRanges returns the ranges in which List looks for letters. Those of kept records come
// last, so that such a record is the twin of a dead letter, and not the other way round.
func selectedRanges(ctx context.Context, c *admin.Client, o Options) (all []changelog.Range, left unread, err error) {
	kept := graph.DroppedTopic(c.Application)
	topics := c.DeadLetters
	if len(o.Topics) > 0 {
		topics = slices.Compact(slices.Sorted(slices.Values(o.Topics)))
	}
	all, err = c.Ranges(ctx, cluster.Stable, slices.DeleteFunc(slices.Clone(topics), func(t string) bool {
		return t == kept
	})...)
	if err != nil || len(o.Topics) > 0 && !slices.Contains(topics, kept) {
		return all, noneUnread, err
	}
	ranges, err := c.Ranges(ctx, cluster.Stable, kept)
	switch {
	case cluster.IsGone(err) && len(topics) == 0 && !c.HasTopology(): // it is not known that there are no letters
		return nil, noneUnread, fmt.Errorf("%w; check --application, or give the dead letter topic with --topic", err)
	case cluster.IsGone(err): // no instance of this release has run yet
		return all, noneUnread, nil
	case err != nil:
		return nil, noneUnread, err
	}
	isKept := func(id string) bool { return strings.HasPrefix(id, kept+"/") }
	isAskedFor := len(o.Reasons) > 0 || o.maySelectKept() && len(o.Topics) > 0
	if isAskedFor && len(o.IDs) == 0 || slices.ContainsFunc(slices.Concat(o.IDs, o.Except), isKept) {
		return append(all, ranges...), noneUnread, nil
	}
	hasRecords := slices.ContainsFunc(ranges, func(r changelog.Range) bool { return r.From < r.End })
	if !hasRecords || len(o.IDs) > 0 {
		return all, noneUnread, nil
	}
	if !o.maySelectKept() || slices.Equal(o.States, []string{Waiting}) { // no kept record is waiting
		return all, allUnread, nil
	}
	for _, r := range ranges {
		if r.End-r.From > KeptTail {
			r.From, left = r.End-KeptTail, olderUnread
		}
		all = append(all, r)
	}
	return all, left, nil
}

func (o *Options) maySelectKept() bool {
	return len(o.IDs)+len(o.Reasons) > 0 || !o.IsReplay && !o.IsDismissal
}

// mayTake reports whether the reasons of the options, or their absence, let a letter be selected.
func (o *Options) mayTake(l *Letter) bool {
	return (len(o.Reasons) == 0 || slices.Contains(o.Reasons, l.Reason)) && (!l.isKept || o.maySelectKept())
}

// findDate gives a record that was kept as "ahead" its event time. It was dropped before it had
// one, so its header has the Kafka timestamp, which a replay must keep.
func (s *scanner) findDate(l *Letter) {
	if l.Reason != string(processor.Ahead) {
		return
	}
	topic, _ := s.catalog.Topic(l.topic)
	r := engine.Record{Key: l.record.Key, Value: l.record.Value, Time: l.record.Timestamp, Headers: headersOf(&l.record)}
	if at, err := topic.EventTime(&r); err == nil && at >= 0 {
		l.Time = text.Time(at)
	}
}

// stateOfKept returns the state of a kept record, from the one that it would have as a dead letter.
func stateOfKept(l *Letter, state string, maxAhead time.Duration) string {
	if !slices.Contains(Replayable, state) {
		return state
	}
	if l.isOmitted {
		l.Warnings = []string{"it was too large to be kept: read it at its source"}
		return NoSource
	}
	if l.Reason == string(processor.NullKey) {
		l.Warnings = append(l.Warnings, "is dropped again unless the topology now gives it a key")
	}
	why := whyDroppedAgain(l, maxAhead)
	if why != "" {
		l.Warnings = append(l.Warnings, why)
	}
	switch {
	case state != Waiting:
		return state
	case why != "":
		return Dropped
	}
	return Kept
}

// whyDroppedAgain says what a replay of a kept record would not mend. It is empty if it may help.
func whyDroppedAgain(l *Letter, maxAhead time.Duration) string {
	switch processor.Reason(l.Reason) {
	case processor.Ahead:
		if maxAhead > 0 && time.Until(l.Time) > maxAhead {
			return "its date is still in the future: produce it again with the right one"
		}
	case processor.Expired:
		return "is too old again, unless the store now keeps a longer history"
	}
	return ""
}

// lastReset returns the time of the application's last reset in ms, or 0. A reset by release 0.7.0
// does not know graph.DroppedTopic, so only that time tells which kept records it has read again.
func lastReset(ctx context.Context, c *admin.Client) (int64, error) {
	r, err := control.ReadReset(ctx, c.Cluster, c.Application)
	if r == nil {
		return 0, err
	}
	return r.Time.UnixMilli(), nil
}
