package dualrun

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine/graph"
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
	for _, ack := range acks {
		s.inputs, s.outputs = slices.AppendSeq(s.inputs, maps.Keys(ack.Next)), append(s.outputs, ack.Outputs...)
		if x := ack.Sorting; x != nil {
			s.Place, s.Delay = max(s.Place, x.Place), max(s.Delay, x.Delay)
			s.Sources, s.Outputs = append(s.Sources, x.Sources...), append(s.Outputs, x.Outputs...)
		}
	}
	return s
}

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
	return agree(s.inputs, other.inputs, s.Sources, other.Sources) &&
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
		if err := c.checkQuiet(ctx, live.Sources, delay); err != nil {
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
	sources = slices.Compact(slices.Sorted(slices.Values(sources)))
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
