package plan

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/tools/places"
)

// loads says what a table loads first, and why.
var loads = [...]string{
	graph.LoadsSnapshot: "The snapshot at the beginning of %s is loaded first, because its times are those of the copy.",
	graph.LoadsAll:      "What %s has at the first start is loaded first, because of LoadFirst.",
}

// DescribeOrder returns Plan.Order.
func DescribeOrder(g *graph.Graph) (lines []string) {
	if g.Strict != nil {
		for _, limit := range OrderLimits(g) {
			lines = append(lines, limit.Text)
		}
	} else if nodes := g.OrderDependent(); len(nodes) > 0 {
		lines = append(lines, fmt.Sprintf("Records can reach %s out of order, through a repartition topic. "+
			"If that matters, as for joins, TTLs and timers, %s.", namesOf(g, nodes), useStrict))
	}
	for _, in := range g.Inputs() {
		// With NewStrict, each line is to be a reason to act, and a snapshot leaves no choice.
		isInevitable := in.Load == graph.LoadsSnapshot && g.Strict != nil
		if in.Load != graph.LoadsNothing && !isInevitable {
			lines = append(lines, fmt.Sprintf(loads[in.Load], in.Name))
		}
	}
	return lines
}

// namesAndPlacesOf is namesOf with the places in the source, since kolk makes up some of the names.
func namesAndPlacesOf(g *graph.Graph, nodes []*graph.Node) string {
	var names []string
	for _, n := range nodes {
		name := namesOf(g, []*graph.Node{n})
		if n.Place != "" {
			name += " (" + path.Base(n.Place) + ")"
		}
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}

// namesOf lists nodes as users know them: by their topics or stores, if they have any.
func namesOf(g *graph.Graph, nodes []*graph.Node) string {
	var names []string
	for _, n := range nodes {
		name := cmp.Or(n.WrittenStore, n.Label())
		if n.IsProcessor {
			name = n.Label()
		}
		for _, in := range g.Inputs() {
			if in.Node == n {
				name = "topic " + in.Name
			}
		}
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}

// checkTableTimes finds the unread tables whose first rows would come after records that need them.
func (p *planner) checkTableTimes(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	for _, x := range p.c.Graph.TimedLookUps() {
		if p.offsets == nil || p.hasRead(x.Table.Name) {
			continue
		}
		row, err := p.firstUnread(ctx, x.Table)
		if err != nil {
			return err
		}
		for _, stream := range x.Streams {
			record, err := p.firstUnread(ctx, stream)
			if err != nil {
				return err
			}
			if row == engine.Never || record >= row-max(x.Node.Waits, 0) {
				continue
			}
			p.Notices = append(p.Notices, Notice{"topic " + x.Table.Name,
				fmt.Sprintf("its oldest row is of %s, and the first unread record of %s is of %s, so records can miss "+
					"their rows at %s", timeText(row), stream.Name, timeText(record), x.Node.Label()),
				"before the first start, read the topic with LoadFirst, or with TimedBy if its rows say since when they hold"})
		}
	}
	return nil
}

func timeText(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339Nano) }

// hasRead reports whether the application has taken a record of a topic.
func (p *planner) hasRead(topic string) bool {
	for n := range p.c.Topics.Count(topic) {
		if p.offsets.At(topic, n).Meta.PartitionTime >= 0 {
			return true
		}
	}
	return false
}

// firstUnread returns the earliest time at which a partition of an input goes on, or engine.Never.
func (p *planner) firstUnread(ctx context.Context, in *graph.Input) (int64, error) {
	if p.c.Topics.IsMissing(in.Name) {
		return engine.Never, nil
	}
	ranges, err := p.c.Ranges(ctx, cluster.Stable, in.Name)
	if err != nil {
		return 0, err
	}
	starts, sub := p.offsets.Starts(), graph.NewFlow(0, p.c.Graph.Subs...).Sub[in.Node]
	var unread []places.Unread
	for _, r := range ranges {
		at, err := starts.Input(ctx, sub, in, r.Partition)
		if err != nil {
			return 0, err
		}
		r.From = max(r.From, at.Next)
		r.End = min(r.End, r.From+sampleSize) // none may have a time
		unread = append(unread, places.Unread{Range: r, Input: in})
	}
	return places.Reader{Cluster: p.c.Cluster, Catalog: p.catalog}.First(ctx, unread)
}
