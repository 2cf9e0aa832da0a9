package dlq

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// AtSavepoint returns the letters whose records a restore of a savepoint of app would lack, the
// input records whose replayed copies it would not know to skip, and the later letters whose
// records it processes itself. ends has the saved ends of the dead letter topics, by hexadecimal
// id. isInput tells users' topics from repartition topics, whose later records a restore does not
// have. unread returns the offsets of an input that the application had yet to read. reads tells
// whether the restored application reads a record of an input.
func AtSavepoint(ctx context.Context, c *admin.Client, app string, created time.Time, ends map[string][]int64,
	isInput func(topic string) bool, unread func(topic string, partition int32) (from, end int64),
	reads func(topic string, partition int32, offset int64) bool,
) (lacking, doubled, later []string, err error) {
	entries, err := c.Ledger(app).Range(ctx, cluster.Stable)
	now, nowErr := readLedger(ctx, c, entries, math.MaxInt64)
	then, thenErr := readLedger(ctx, c, entries, created.UnixMilli())
	ranges, rangesErr := letterRanges(ctx, c, cluster.Stable)
	if err := cmp.Or(err, nowErr, thenErr, rangesErr); err != nil {
		return nil, nil, nil, err
	}
	alone := behindDeduplications(c)
	entered := make(map[string][]string) // the IDs of letters, by input
	for _, in := range ranges {
		if isKeptTopic(c, in) && len(now.settled) == 0 || !isKeptTopic(c, in) && len(ends) == 0 {
			continue
		}
		saved := ends[fmt.Sprintf("%x", in.ID)]
		if err := c.Read(ctx, in, func(r changelog.Record) error {
			l := parse(in, r)
			m, isSettled := now.markOf(l, alone[l.Node])
			_, wasSettled := then.markOf(l, alone[l.Node])
			// The restored application has other changelogs, so it drops a copy for one node as a duplicate.
			isReadAgain := isSettled && !m.HasEntered && isInput(l.topic)
			// The record was read before the savepoint and has failed after it, so the savepoint has it in a
			// sorting topic or a store.
			next, _ := unread(l.topic, l.partition)
			isHeld := l.offset < next && (saved != nil || l.isKept)
			isOld := int(in.Partition) < len(saved) && r.Offset < saved[in.Partition] ||
				l.isKept && l.keptAt <= created.UnixMilli()
			switch {
			case l.isKept && !isSettled: // a join that filters has millions
			case cmp.Or(l.Application, app) != app || l.Source == "" || m.IsDismissed || r.Offset < then.resets[l.at.log]:
			case isOld && !wasSettled && !isReadAgain:
				lacking = append(lacking, l.ID)
			case isOld && m.at == l.at && m.HasEntered:
				if from, end := unread(l.topic, l.partition); from < end || isInput(l.topic) {
					entered[l.topic] = append(entered[l.topic], l.ID)
				}
			case isOld || !isInput(l.topic) || !isHeld && !reads(l.topic, l.partition, l.offset):
			case m.at == l.at:
				if m.Of == "" || m.CopyOffset == nil && !reads(l.topic, l.partition, l.offset) {
					doubled = append(doubled, l.Source)
				}
			case !isSettled && r.Offset >= now.resets[l.at.log]: // else a reset has held it back
				later = append(later, l.ID)
			}
			return nil
		}); err != nil {
			return nil, nil, nil, err
		}
	}
	for _, topic := range slices.Sorted(maps.Keys(entered)) {
		ids, topicErr := unreadCopies(ctx, c, topic, setOf(entered[topic]), unread)
		lacking, err = append(lacking, ids...), cmp.Or(err, topicErr)
	}
	return lacking, doubled, later, err
}

// behindDeduplications returns the names of the nodes that a replay from the source does not reach.
func behindDeduplications(c *admin.Client) map[string]bool {
	names, subs := make(map[string]bool), c.Resolved().Subs
	flow := graph.NewFlow(graph.Parents, subs...)
	for _, s := range subs {
		for _, n := range s.Nodes {
			names[n.Name] = slices.ContainsFunc(n.Upstream(), func(above *graph.Node) bool {
				return flow.StoreOf(above).Layout.IsByID
			})
		}
	}
	return names
}

// unreadCopies returns those of some letters whose copies were sent, but not processed yet.
func unreadCopies(ctx context.Context, c *admin.Client, topic string, ids map[string]bool,
	unread func(topic string, partition int32) (from, end int64)) (found []string, err error) {
	ranges, err := c.Ranges(ctx, cluster.Stable, topic)
	for i := 0; i < len(ranges) && err == nil; i++ {
		in := ranges[i]
		from, end := unread(topic, in.Partition)
		if from >= end {
			continue
		} else if in.From > from {
			return found, fmt.Errorf("%s no longer has the records that were unread, so it is not known whether "+
				"the replays of %d letters were among them", in, len(ids))
		}
		in.From, in.End = from, min(in.End, end)
		err = c.Read(ctx, in, func(r changelog.Record) error {
			for _, h := range r.Headers {
				if h.Key == ReplayHeader && ids[string(h.Value)] {
					found = append(found, string(h.Value))
				}
			}
			return nil
		})
	}
	return found, err
}
