package graph

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/state"
)

// internalName matches what follows the name of an application in its internal topics, also in
// those of other versions.
var internalName = regexp.MustCompile(
	`(-changelog|-repartition|-subscription-(registration|response)-topic|-[0-9]+-anchor|` +
		trialSuffix + `|^(dualrun-.+-)?(json-shapes|control|replayed|failures|dropped)-topic)$`)

// IsInternalName reports whether a topic is named like an internal topic of an application, or of
// another version in a dual run.
func IsInternalName(app, topic string) bool {
	rest, hasPrefix := strings.CutPrefix(topic, firstName(app)+"-")
	return hasPrefix && internalName.MatchString(rest)
}

// ShapesTopic returns the name of the topic that has the JSON types of an application's stores.
func ShapesTopic(app string) string { return app + "-json-shapes-topic" }

// DroppedTopic returns the name of the topic that keeps the records which operators drop: see Kept.
// Every application with tasks has it.
func DroppedTopic(app string) string { return app + "-dropped-topic" }

// LogTopic returns the topic from which a store is restored: its changelog, or the user's topic
// that serves as one.
func LogTopic(app string, d *state.Decl) string {
	if d.Source != "" {
		return d.Source
	}
	return Changelog(app, d)
}

// Changelog returns the name of a store's changelog. A store with a source topic does not have one.
func Changelog(app string, d *state.Decl) string {
	return fmt.Sprintf("%s-%s-changelog", app, d.Full())
}

// SoleOutputs returns the users' topics that some sub-topologies write, sorted, except for those
// that are shared, those that records name, and dead letter topics.
func SoleOutputs(shared []string, subs ...*Sub) (topics []string) {
	for _, s := range subs {
		for _, o := range s.Outputs {
			if !o.Repartition && !o.Dynamic && !slices.Contains(shared, o.Name) {
				topics = append(topics, o.Name)
			}
		}
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

// The name of an aggregation's repartition topic has one of these endings if the topic does not
// have the values of the records.
const (
	PartialsEnding = "-partials"
	NoValuesEnding = "-no-values"
)

// Variants returns the other repartition topics that may bring the same records to an aggregation,
// each in another form.
func (t Topic) Variants() (others []Topic) {
	base := strings.TrimSuffix(strings.TrimSuffix(t.Name, PartialsEnding), NoValuesEnding)
	for _, ending := range []string{"", PartialsEnding, NoValuesEnding} {
		other := t
		if other.Name = base + ending; other != t {
			others = append(others, other)
		}
	}
	return others
}

// IsChangelog reports whether an input is read with topology.SourceIsChangelog.
func (s *Sub) IsChangelog(in *Input) bool {
	return !in.IsInternal() && slices.ContainsFunc(s.Stores, func(d *state.Decl) bool { return d.Source == in.Name })
}

// IsTable reports whether a declared input is read as a table, which needs all its records.
func (g *Graph) IsTable(topic string) bool {
	flow := NewFlow(Parents|Repartitions, g.Subs...)
	return slices.ContainsFunc(g.Inputs(), func(in *Input) bool {
		return !in.IsInternal() && !in.IsMatch() && in.Name == topic && slices.ContainsFunc(
			flow.Downstream(func(n *Node) bool { return n.WrittenStore != "" }, in.Node),
			func(n *Node) bool { return n.NeedsWholeTopic })
	})
}
