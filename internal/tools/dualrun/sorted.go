package dualrun

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/tools/places"
)

// Under traffic, a source that Build sorts has earlier records after any offset. If a cut drained
// the topics that sort it, these would come too late. So both versions also stop at one place, and
// keep the later records waiting.

// sorting sums up the acknowledgements of a version that has stopped.
type sorting struct {
	pause.Sorting
	inputs, outputs []string // all of the version
}

func sortingOf(acks []pause.Ack) (s sorting) {
	s.Sources = make(map[string]uint64)
	for _, ack := range acks {
		s.inputs, s.outputs = slices.AppendSeq(s.inputs, maps.Keys(ack.Next)), append(s.outputs, ack.Outputs...)
		if x := ack.Sorting; x != nil {
			s.Place, s.Delay = max(s.Place, x.Place), max(s.Delay, x.Delay)
			s.Outputs = append(s.Outputs, x.Outputs...)
			maps.Copy(s.Sources, x.Sources)
		}
	}
	return s
}

func (s sorting) topics() []string { return slices.Sorted(maps.Keys(s.Sources)) }

// isAlike reports whether the same records wait in both versions, for the outputs that both have.
func (s sorting) isAlike(other sorting) bool {
	agree := func(own, others, ownPart, othersPart []string) bool {
		return !slices.ContainsFunc(own, func(topic string) bool {
			return slices.Contains(others, topic) && slices.Contains(ownPart, topic) != slices.Contains(othersPart, topic)
		})
	}
	// With two delays, a straggler could have its place before the cut in only one version.
	if s.Delay > 0 && other.Delay > 0 && s.Delay != other.Delay {
		return false
	}
	return agree(s.inputs, other.inputs, s.topics(), other.topics()) &&
		agree(s.outputs, other.outputs, s.Outputs, other.Outputs)
}

// findEnds returns the offsets and the pause.Request.Until of a cut. Both versions must have
// stopped. own has the graph of this build.
func (c *cut) findEnds(ctx context.Context, own *Version, topics []string) (_ pause.Offsets, until *int64, _ error) {
	live, other := sortingOf(c.leases[0].Acks), sortingOf(c.leases[1].Acks)
	var delay time.Duration
	if own.Graph.Strict != nil {
		delay = own.Graph.Strict.MaxDelay
	}
	switch {
	case len(live.Sources)+len(other.Sources) > 0 && live.isAlike(other):
		until = new(max(live.Place, other.Place))
		// A topic in log order may have come so far that earlier records are still on their way.
		retry.Sleep(ctx, min(delay, time.Until(time.UnixMilli(*until).Add(delay))))
	case c.handsOver && len(other.Sources) == 0: // from now on the outputs do without the order
	case len(live.Sources) > 0:
		if err := c.checkQuiet(ctx, live.topics(), delay); err != nil {
			return nil, nil, err
		}
	}
	ends, err := c.pair[0].Pauses.EndsAtOnce(ctx, topics)
	if err == nil && until != nil {
		err = c.cutAt(ctx, own, ends, *until)
	}
	return ends, until, err
}

// checkQuiet refuses to drain the topics that sort some sources while records keep coming.
func (c *cut) checkQuiet(ctx context.Context, sources []string, delay time.Duration) error {
	before, err := c.pair[0].Pauses.Ends(ctx, sources)
	if err != nil {
		return err
	}
	retry.Sleep(ctx, max(delay, leastQuiet))
	after, err := c.pair[0].Pauses.Ends(ctx, sources)
	if err != nil {
		return err
	}
	for _, topic := range sources {
		if !maps.Equal(before[topic], after[topic]) {
			return refuse("%s and %s do not sort their inputs alike, so a cut would take records of %s out of order; "+
				"stop its producers for this command", c.pair[0].Application, c.pair[1].Application, topic)
		}
	}
	return nil
}

// leastQuiet stands for the delay of the live version, if this build has a shorter one or none.
const leastQuiet = 2 * time.Second

// cutAt lowers the ends of the sources in log order whose records meet sorted ones. Their records
// after the place would wait behind those, and the cut would never hold.
func (c *cut) cutAt(ctx context.Context, own *Version, ends pause.Offsets, place int64) error {
	reader := places.Reader{Cluster: own.Cluster, Catalog: text.New(ctx, own.Graph, own.Application)}
	for _, sub := range own.Resolved().CutByTime() {
		for _, in := range sub.Inputs {
			if !own.Graph.IsSource(in) || in.Disorder > 0 {
				continue
			}
			if err := c.cutSource(ctx, reader, in, ends[in.Name], place); err != nil {
				return fmt.Errorf("find where %s passes the time of the cut: %w", in.Name, err)
			}
		}
	}
	return nil
}

func (c *cut) cutSource(ctx context.Context, reader places.Reader, in *graph.Input, ends map[int32]int64,
	place int64) error {
	ranges, err := c.pair[0].Ranges(ctx, cluster.Stable, in.Name)
	if err != nil {
		return err
	}
	for _, r := range ranges {
		at := c.leases[0].Offsets.At(r.Topic, r.Partition)
		if other := c.leases[1].Offsets.At(r.Topic, r.Partition); other.Next > at.Next {
			at = other
		}
		r.From, r.End = max(r.From, at.Next), ends[r.Partition]
		ends[r.Partition], err = reader.FirstAfter(ctx, places.Unread{Range: r, Input: in, Marks: at.Meta.Marked()}, place)
		if err != nil {
			return err
		}
	}
	return nil
}

// sourceRecord is a record of a user's topic.
type sourceRecord struct {
	topic     string
	partition int32
	offset    int64
}

// compareWaiting wraps errApart unless the same records wait to be sorted in both versions. With
// another function for TimedBy, a record can be before the place of the cut in only one of them.
// Its results would be lost or repeated. A record that only one version filters out looks the same.
func (c *cut) compareWaiting(ctx context.Context) error {
	if c.at.Until == nil {
		return nil
	}
	var waiting [2]map[sourceRecord]bool
	err := c.each(func(i int, _ *Version) (err error) {
		waiting[i], err = c.findWaiting(ctx, i)
		return err
	})
	if err != nil {
		return fmt.Errorf("read the records that wait to be sorted: %w", err)
	}
	return c.each(func(i int, v *Version) error {
		for r := range waiting[i] {
			if !waiting[1-i][r] {
				return fmt.Errorf("%w: only %s has yet to sort %s, so the versions time or filter it differently; "+
					"stop its producers for this command", errApart, v.Application,
					current.RecordName(r.topic, r.partition, r.offset))
			}
		}
		return nil
	})
}

// findWaiting returns the records that the cut keeps waiting in version i, of the sources that both
// versions sort.
func (c *cut) findWaiting(ctx context.Context, i int) (map[sourceRecord]bool, error) {
	v, own, other := c.pair[i], sortingOf(c.leases[i].Acks), sortingOf(c.leases[1-i].Acks)
	byRank := make(map[uint64]string)
	for topic, rank := range own.Sources {
		if _, isInBoth := other.Sources[topic]; isInBoth {
			byRank[rank] = topic
		}
	}
	internal := slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(own.inputs))), func(topic string) bool {
		return !graph.IsInternalName(v.Application, topic)
	})
	ranges, err := v.Ranges(ctx, cluster.Stable, internal...)
	if err != nil {
		return nil, err
	}
	waiting := make(map[sourceRecord]bool)
	for _, r := range ranges {
		r.From = max(r.From, c.leases[i].Offsets.At(r.Topic, r.Partition).Next)
		err := places.VisitUnsorted(ctx, v.Cluster, r, func(p order.Place) {
			if topic, ok := byRank[p.Source]; ok && p.Time > *c.at.Until {
				waiting[sourceRecord{topic, p.Partition, p.Offset}] = true
			}
		})
		if err != nil {
			return nil, err
		}
	}
	return waiting, nil
}
