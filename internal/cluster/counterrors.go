package cluster

import (
	"errors"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
)

// grownInput is a topic of the user that has more partitions than the state of its sub-topology.
type grownInput struct {
	sub      *graph.Sub
	in       *graph.Input
	was, now int32 // now is 0 if it is not known
	isNew    bool  // the cause is a deploy, which has connected it to the state
}

// GrowthError returns the error that ends an instance whose input has grown. now is the new
// partition count, or 0 if it is not known.
func (c *Cluster) GrowthError(topic string, now int32) *changelog.TopicError {
	g := grownInput{was: c.Topics.Count(topic), now: now}
	for _, s := range c.Graph.Subs {
		for _, in := range s.Inputs {
			needsMoreTasks := max(now, g.was+1) > c.Topics.Tasks(s)
			if !in.IsInternal() && in.Name == topic && s.Stateful() && needsMoreTasks {
				g.sub, g.in = s, in
				return &changelog.TopicError{Topic: topic, Problem: g.problem(), Remedy: g.remedy(c.Application)}
			}
		}
	}
	return &changelog.TopicError{Topic: topic, Problem: g.change(), Remedy: "restart the application (docs/rescaling.md)"}
}

// growthErrors has one error for all inputs with the same problem and remedy.
func (c *Cluster) growthErrors(grown []grownInput) error {
	var all []error
	first := make(map[string]*changelog.TopicError)
	for _, g := range grown {
		e := &changelog.TopicError{Topic: g.in.Name, Problem: g.problem(), Remedy: g.remedy(c.Application)}
		if same := first[e.Problem+e.Remedy]; same != nil {
			same.Problem += "; likewise " + e.Topic
			continue
		}
		first[e.Problem+e.Remedy] = e
		all = append(all, e)
	}
	return errors.Join(all...)
}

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
	return fmt.Sprintf("%s, but the state that its keys need has %d", g.change(), g.was)
}

// remedy returns the cheapest way to resume that loses nothing.
func (g grownInput) remedy(app string) string {
	var placing graph.Placing
	if g.in.Node.Placing != nil {
		placing = g.in.Node.Placing(app)
	}
	isTable := slices.ContainsFunc(g.sub.Nodes, func(n *graph.Node) bool {
		return n.NeedsWholeTopic && slices.Contains(n.Parents, g.in.Node)
	})
	// In a repartition topic such keys get another schema id, and so another partition.
	hasSchema := slices.Contains([]string{"avro", "protobuf", "json schema"}, serde.Name(placing.Key))
	switch {
	case g.isNew && (isTable || hasSchema):
		return fmt.Sprintf("add .Repartitioned(topology.Partitions(%d)) to its Topic (docs/keys.md)", g.was)
	case isTable || hasSchema:
		return g.savepointRemedy()
	case g.in.HasPartitioner || placing.Hash != graph.Java:
		return fmt.Sprintf("add RepartitionBy with the producers' partitioner and topology.Partitions(%d) after its "+
			"source, and deploy (docs/rescaling.md#a-stream)", g.was)
	}
	return fmt.Sprintf("add Repartition with topology.Partitions(%d) after its source, and deploy "+
		"(docs/rescaling.md#a-stream)", g.was)
}

func (g grownInput) savepointRemedy() string {
	multiple := (max(g.now-1, g.was)/g.was + 1) * g.was
	return fmt.Sprintf("move the state to %d partitions with a savepoint (docs/rescaling.md#a-table)", multiple)
}

// repartitionError refuses a deploy that gives a repartition topic another count than its state.
func repartitionError(topic string, was, now int32) error {
	return &changelog.TopicError{Topic: topic,
		Problem: fmt.Sprintf("this topology gives it %d partitions, but the state downstream has %d", now, was),
		Remedy:  fmt.Sprintf("declare it with topology.Partitions(%d); docs/rescaling.md shows how to widen state", was)}
}

// isChangelog reports whether an input is read with topology.SourceIsChangelog.
func isChangelog(s *graph.Sub, in *graph.Input) bool {
	return !in.IsInternal() && slices.ContainsFunc(s.Stores, func(d *state.Decl) bool { return d.Source == in.Name })
}
