package graph

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Pattern makes an input stand for all topics whose names match.
//
// The input's own topic is an anchor: an internal topic without records. The group assigns its
// partitions, so tasks do not depend on which topics exist. Its offsets have the metadata of the
// tasks, which would otherwise be deleted with a topic. Graph.Resolve adds an input for each match.
type Pattern struct {
	Expr       string         // as the user wrote it
	Regexp     *regexp.Regexp // matches whole names
	Partitions int32
	// Bind returns an error if the serdes cannot read a topic.
	Bind func(ctx context.Context, topic string) error
}

// Match is a topic that a pattern has matched.
type Match struct {
	Anchor     *Input
	Topic      string
	ID         [16]byte // zero if the brokers have no topic ids
	Partitions int32
}

// Anchors returns the inputs that have a pattern.
func (g *Graph) Anchors() (out []*Input) {
	for _, in := range g.Inputs() {
		if in.Pattern != nil {
			out = append(out, in)
		}
	}
	return out
}

// Matching returns the anchors whose patterns match a topic. Topics that the graph names, and
// internal topics of the application and of Kafka, match none.
func (g *Graph) Matching(app, topic string) []*Input {
	found := slices.DeleteFunc(g.Anchors(), func(in *Input) bool { return !in.Pattern.Regexp.MatchString(topic) })
	if len(found) == 0 || strings.HasPrefix(topic, "__") {
		return nil
	}
	inputs, outputs := g.UserTopics()
	if IsInternalName(app, topic) || slices.Contains(inputs, topic) || slices.Contains(outputs, topic) {
		return nil
	}
	return found
}

// Misfit says why a topic cannot be read for the anchors that Matching has returned. The problem is
// empty if it can.
func Misfit(anchors []*Input, partitions int32) (problem, remedy string) {
	in := anchors[0]
	switch want := in.Pattern.Partitions; {
	case len(anchors) > 1:
		return fmt.Sprintf("it also matches %#q, and a topic has one reader", anchors[1].Pattern.Expr),
			"change the patterns so that only one of them matches it"
	case in.ChecksPartitions && partitions != want:
		return fmt.Sprintf("it has %d partitions instead of %d, so its keys would not meet their state", partitions, want),
			fmt.Sprintf("give StreamMatching %d partitions, and follow it by Repartition with topology.Partitions(%d)",
				max(partitions, want), want)
	case partitions > want:
		return fmt.Sprintf("it has %d partitions, and the stream has tasks for %d", partitions, want),
			fmt.Sprintf("give StreamMatching %d partitions", partitions)
	}
	return "", ""
}

// Resolve returns the graph with an input for each match, in place of those of an earlier call.
// They follow the declared inputs, whose indexes stay. A sub-topology without a change is the same
// pointer as before.
func (g *Graph) Resolve(matches []Match) *Graph {
	out := *g
	out.Subs = slices.Clone(g.Subs)
	for i, s := range g.Subs {
		next := *s
		next.declared = s.Declared()
		next.Inputs = slices.DeleteFunc(slices.Clone(s.Inputs), (*Input).IsMatch)
		for _, m := range matches {
			if slices.Contains(s.Inputs, m.Anchor) {
				in := *m.Anchor
				in.Topic, in.Match = Topic{Name: m.Topic}, m
				next.Inputs = append(next.Inputs, &in)
			}
		}
		if !slices.EqualFunc(s.Inputs, next.Inputs, func(a, b *Input) bool { return a.Match == b.Match }) {
			out.Subs[i] = &next
		}
	}
	return &out
}

// Declared returns the sub-topology as it was before Resolve.
func (s *Sub) Declared() *Sub { return cmp.Or(s.declared, s) }

// StandsFor reports whether a declared input has the name of a user's topic, or a pattern for it.
func (in *Input) StandsFor(topic string) bool {
	if in.Pattern != nil {
		return in.Pattern.Regexp.MatchString(topic)
	}
	return in.Name == topic
}

// IsMatch reports whether Resolve has added the input.
func (in *Input) IsMatch() bool { return in.Match.Anchor != nil }
