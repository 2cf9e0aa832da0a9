package verbs

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
)

// startFrom applies the values of run's flag --from to the graph, and logs what each input does.
func (e *Env) startFrom(ctx context.Context, t *Target, values []string) error {
	if len(values) == 0 {
		return nil
	}
	starts := make(map[string]graph.Start) // by topic; the empty name is for all streams
	for _, v := range values {
		topic, position, isNamed := strings.Cut(v, "=")
		if !isNamed {
			topic, position = "", v
		}
		start, err := parseStart(strings.TrimSpace(position))
		if err != nil {
			return err
		}
		starts[strings.TrimSpace(topic)] = start
	}
	changed, err := e.setStarts(t.Graph, starts)
	if err != nil {
		return err
	}
	c, err := admin.Open(ctx, t.Admin())
	if err != nil {
		return err
	}
	defer c.Close()
	offsets, err := c.Committed(ctx, false)
	for _, in := range changed {
		if slices.ContainsFunc(offsets, func(o cluster.Offset) bool { return o.Topic == in.Full(t.Application) }) {
			e.Log.Warn("--from has no effect where offsets are committed", "topic", in.Name,
				"to start again with empty state", e.Command("reset"))
		}
	}
	return err
}

func (e *Env) setStarts(g *graph.Graph, starts map[string]graph.Start) (changed []*graph.Input, _ error) {
	forAll, hasAll := starts[""]
	delete(starts, "")
	_, outputs := g.UserTopics()
	flow := graph.NewFlow(graph.Parents|graph.Repartitions, g.Subs...)
	for _, in := range g.Inputs() {
		start, isNamed := starts[in.Name]
		switch fills, isWhole := fillsTable(flow, in); {
		case in.Repartition || isWhole:
		case isNamed:
			delete(starts, in.Name)
			in.Start, changed = start, append(changed, in)
		case !hasAll:
		case fills || slices.Contains(outputs, in.Name):
			e.Log.Info("--from leaves out a topic that fills a table, or that the application writes", "topic", in.Name)
		default:
			in.Start, changed = forAll, append(changed, in)
		}
	}
	for topic := range starts {
		return nil, exit(Usage, "--from names %q, which is no topic of a stream; tables are always read whole: see %s",
			topic, e.Command("topics"))
	}
	return changed, nil
}

// fillsTable reports whether the records of an input become the rows of a table before they reach
// any other store. isWhole is set if that table needs the whole topic.
func fillsTable(flow *graph.Flow, in *graph.Input) (fills, isWhole bool) {
	for _, n := range flow.Downstream(func(n *graph.Node) bool { return n.WrittenStore != "" }, in.Node) {
		fills, isWhole = fills || n.ReplacesRows, isWhole || n.NeedsWholeTopic
	}
	return fills, isWhole
}

func parseStart(position string) (graph.Start, error) {
	word := strings.ToLower(position)
	if word == "earliest" || word == "latest" {
		return graph.Start{Latest: word == "latest"}, nil
	}
	if d, err := time.ParseDuration(word); err == nil && d.Abs() >= time.Millisecond {
		return graph.Start{Back: d.Abs().Milliseconds()}, nil
	}
	// A number may be meant as an offset.
	if at, err := text.ParseTime(position); err == nil && strings.Contains(position, ":") {
		return graph.Start{At: max(0, at.UnixMilli())}, nil
	}
	return graph.Start{}, exit(Usage, "--from is %q; give earliest, latest, an age such as 48h, "+
		"or a time with its zone such as 2026-01-31T12:00:00Z", position)
}
