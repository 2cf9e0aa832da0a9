package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/serde"
)

// grownInput is a topic of the user that has more partitions than the state of its sub-topology.
type grownInput struct {
	sub      *graph.Sub
	in       *graph.Input // of sub: the topic, or its sorting topic
	was, now int32        // now is 0 if it is not known
	isNew    bool         // the cause is a deploy, which has connected it to the state

	isUndeclared bool          // a sample shows another partitioner than Java's
	sampledHash  graph.KeyHash // that partitioner, if it is the default of a client; else Java
}

// GrowthError returns the error that ends an instance whose input has grown. now is the new
// partition count, or 0 if it is not known.
//
// Instances see added partitions within about five seconds. They wait while no broker responds, but
// continue if those that they ask do not know yet. With a custom or undeclared partitioner, keys
// cannot be checked, so the count is checked before each commit. The state then stays correct, but
// functions may see misplaced records, and under at-least-once their results are visible. Under
// at-least-once, the stop also repeats the records since the last commit, and windows may close
// early just before it.
//
// Watermarks wait for the new partitions of a pattern's topic, unless it no longer fits. Without
// ordering or a catch-up, a key's new record can overtake an unread older one, and a table keeps
// the older row.
func (c *Cluster) GrowthError(ctx context.Context, topic string, now int32) *changelog.TopicError {
	g := grownInput{was: c.Topics.Count(topic), now: now}
	if anchors := c.Graph.Matching(c.Application, topic); len(anchors) > 0 && now > 0 {
		if _, remedy := graph.Misfit(anchors, now); remedy != "" { // a restart would leave it unread
			return &changelog.TopicError{Topic: topic, Problem: g.problem(), Remedy: remedy + " (docs/sources.md)"}
		}
	}
	for _, s := range c.Graph.Subs {
		for _, in := range s.Inputs {
			needsMoreTasks := max(now, g.was+1) > c.Topics.Tasks(s)
			if source := in.Source(); !source.IsInternal() && source.Name == topic && s.Stateful() && needsMoreTasks {
				g.sub, g.in = s, in
				remedy := "run `plan`, which checks all inputs and prints the next step (docs/rescaling.md)"
				if now > 0 && len(g.topics()) == 1 { // else the remedy depends on counts that are not known here
					remedy = c.remedyFor(ctx, g, g.isTable())
				}
				return &changelog.TopicError{Topic: topic, Problem: g.problem(), Remedy: remedy}
			}
		}
	}
	return &changelog.TopicError{Topic: topic, Problem: g.change(), Remedy: "restart the application (docs/rescaling.md)"}
}

// growthErrors has one error for all inputs with the same problem and remedy.
func (c *Cluster) growthErrors(ctx context.Context, grown []grownInput) error {
	var all []error
	first := make(map[string]*changelog.TopicError)
	for _, g := range grown {
		hasTable := slices.ContainsFunc(grown, func(x grownInput) bool { return x.sub == g.sub && x.isTable() })
		e := &changelog.TopicError{Topic: g.source().Name, Problem: g.problem(), Remedy: c.remedyFor(ctx, g, hasTable)}
		if same := first[e.Problem+e.Remedy]; same != nil {
			joint := ", and the same holds for "
			if strings.Contains(same.Problem, joint) {
				joint = " and "
			}
			same.Problem += joint + e.Topic
			continue
		}
		first[e.Problem+e.Remedy] = e
		all = append(all, e)
	}
	return errors.Join(all...)
}

// source returns the user's topic.
func (g grownInput) source() *graph.Input { return g.in.Source() }

func (g grownInput) change() string {
	switch {
	case g.isNew:
		return fmt.Sprintf("it has %d partitions", g.now)
	case g.now == 0:
		return fmt.Sprintf("it has grown beyond %d partitions", g.was)
	}
	return fmt.Sprintf("it has grown from %d to %d partitions", g.was, g.now)
}

func (g grownInput) problem() string {
	return fmt.Sprintf("%s, but the state downstream has %d", g.change(), g.was)
}

func (g grownInput) isTable() bool {
	return slices.ContainsFunc(g.sub.Nodes, func(n *graph.Node) bool {
		return n.NeedsWholeTopic && slices.Contains(n.Parents, g.in.Node)
	})
}

// isForeign reports whether the producers are known to use another partitioner than Java's.
func (g grownInput) isForeign(app string) bool {
	return g.isUndeclared || g.source().HasPartitioner || g.source().Node.Placing(app).Hash != graph.Java
}

// topics returns all topics of the user that the sub-topology reads.
func (g grownInput) topics() (names []string) {
	for _, in := range g.sub.Inputs {
		if source := in.Source(); !source.IsInternal() {
			names = append(names, source.Name)
		}
	}
	return names
}

// remedy returns the cheapest way to resume that loses nothing. hasTable is set if a table of the
// sub-topology is among the inputs that do not fit.
func (g grownInput) remedy(app string, hasTable bool) string {
	const forStream, forTable = " (docs/rescaling.md#a-stream)", " (docs/rescaling.md#a-table)"
	placing := g.source().Node.Placing(app)
	isForeign := g.isForeign(app)
	// In a repartition topic such keys get another schema id, and so another partition.
	hasSchema := slices.Contains([]string{"avro", "protobuf", "json schema"}, serde.Name(placing.Key))
	isPlainStream := !hasTable && !hasSchema
	// Repartitioned would leave the records unread that wait in a sorting topic.
	onlyLooksUp := !hasTable && len(g.in.Stores) == 0 && (g.in.Sorts == nil || g.isNew)
	multiple := (g.now + g.was - 1) / g.was * g.was
	hash := cmp.Or(placing.Hash, g.sampledHash)
	switch {
	case isPlainStream && g.in.Sorts != nil && !g.isNew:
		return g.takeOverSortingTopic(hash, isForeign) + forStream
	case isPlainStream && !isForeign:
		return fmt.Sprintf("add Repartition with topology.Partitions(%d) after the source, and deploy", g.was) + forStream
	case onlyLooksUp || g.isNew && !isPlainStream:
		return fmt.Sprintf("add .Repartitioned(topology.Partitions(%d)) to the Topic, and deploy", g.was) + forStream
	case isPlainStream && hash != graph.Java:
		return fmt.Sprintf("add RepartitionAs with %s and topology.Partitions(%d) after the source, and deploy",
			hash.Code(), g.was) + forStream
	case isPlainStream:
		return fmt.Sprintf("add RepartitionBy with the producers' partitioner and topology.Partitions(%d) after the "+
			"source, and deploy", g.was) + forStream
	case multiple == g.now && !g.sub.IsChangelog(g.in):
		return "run `savepoint catch-up`, and move the state with a savepoint" + forTable
	case isForeign || hasSchema:
		return fmt.Sprintf("move the state to %d partitions with a savepoint", multiple) + forTable
	}
	return fmt.Sprintf("create a savepoint, and restore it with .Repartitioned(topology.Partitions(%d)) on the Topic "+
		"of %s", multiple, strings.Join(g.topics(), " and ")) + forTable
}

// takeOverSortingTopic returns the remedy for a stream with a sorting topic. A repartition topic of
// another name would leave the records unread that wait there, and the former build cannot start.
func (g grownInput) takeOverSortingTopic(hash graph.KeyHash, isForeign bool) string {
	call := fmt.Sprintf("Repartition(%q", g.in.Name)
	switch {
	case hash != graph.Java:
		call = fmt.Sprintf("RepartitionAs(%q, %s", g.in.Name, hash.Code())
	case isForeign:
		call = fmt.Sprintf("RepartitionBy(%q, theProducersPartitioner", g.in.Name)
	}
	return fmt.Sprintf("add %s, topology.Partitions(%d)) with this name after the source, and deploy", call, g.was)
}

// repartitionError refuses a deploy that gives a repartition topic another count than its state.
func repartitionError(topic string, was, now int32) error {
	return &changelog.TopicError{Topic: topic,
		Problem: fmt.Sprintf("this topology gives it %d partitions, but the state downstream has %d", now, was),
		Remedy:  fmt.Sprintf("declare it with topology.Partitions(%d); docs/rescaling.md shows how to widen state", was)}
}
