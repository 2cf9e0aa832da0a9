package topology

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// StreamMatching reads all topics whose whole name matches a regular expression, as one stream. The
// running application reads a new or recreated topic from its beginning, so its records may be
// late. If a topic is deleted, its unread records are lost and its results stay. The application is
// ready even if no topic matches.
//
// Topics that the application names or owns never match, nor do names that begin with "__". The
// internal topics of other applications do. A record fails if ToEach sends it to a matching topic.
// You can replace a named topic with a pattern that matches it, and keep offsets and state.
//
// t gives the serdes, TimedBy, the partitioner and Repartitioned for all these topics. Its name
// names the source, and need not be that of a topic. Dead letters, metrics, Metadata, registry
// subjects and kolk.Config.SkipRecords use the name of the real topic. But if keys with a schema
// are repartitioned for a join with this stream, they take it from the subject of t, so name t
// after one of the matches.
//
// partitions is the number of tasks, and no topic may have more partitions. If the stream feeds a
// store without a repartition topic in between, each topic must have exactly that many. A topic
// that does not fit is not read, and Health has a notice with the remedy. kolk.Config.MaxIdle
// applies to each matching topic.
//
// The source keeps its stream time with the offsets of an empty internal topic,
// `<application>-<name>-<partitions>-anchor`. If you change the name of t or partitions, delete the
// old one once the new version runs.
func (b *Builder) StreamMatching[K comparable, V any](
	t Topic[K, V], expr string, partitions int, opts ...SourceOption,
) Stream[K, V] {
	o, spec := gather(b, opts), specOf[K, V](t.spec)
	b.useTopic(spec, o.place)
	src := b.newSource(spec, o)
	src.match(expr, partitions)
	return streamOf[K, V](src.repartition().stream(o.check))
}

// maxPatternTasks is the most partitions that StreamMatching accepts.
const maxPatternTasks = 1000

// match makes a source read by pattern.
func (n *node) match(expr string, partitions int) {
	p := &graph.Pattern{Expr: expr, Partitions: int32(partitions), Bind: n.binds}
	_, err := regexp.Compile(expr)
	if err == nil {
		p.Regexp, err = regexp.Compile(`^(?:` + expr + `)$`)
	}
	const remedy = "give a regular expression of package regexp, such as `orders-.*`"
	switch {
	case err != nil:
		n.fault(err.Error(), remedy)
	case expr == "":
		n.fault("the pattern is empty", remedy)
	case partitions < 1 || partitions > maxPatternTasks:
		n.fault(fmt.Sprintf("it was given %d partitions", partitions),
			fmt.Sprintf("give the number of partitions of the matching topics, from 1 to %d", maxPatternTasks))
	case slices.ContainsFunc(n.b.nodes, func(x *node) bool {
		return x.kind == source && x.topic.Pattern != nil && (x.topic.Name == n.topic.Name || x.topic.Pattern.Expr == expr)
	}):
		n.fault("another StreamMatching has the same pattern, or a Topic of the same name",
			"call it once and use its Stream twice; give other patterns a Topic of another name")
	}
	n.topic.Pattern, n.partitions, n.binds = p, partitions, nil
}

// unmatched returns a function that refuses topics which a pattern would read again; nil if the
// topology has no pattern.
func (b *Builder) unmatched(app string) func(topic string) error {
	g := graph.GraphOf(b.built)
	if len(g.Anchors()) == 0 {
		return nil
	}
	checked := make(map[string]bool)
	return func(topic string) error {
		if checked[topic] {
			return nil
		}
		if found := g.Matching(app, topic); len(found) > 0 {
			return fmt.Errorf("the function chose topic %q, which matches %#q, so the application would read its own "+
				"output; choose another name, or change the pattern", topic, found[0].Pattern.Expr)
		}
		checked[topic] = true
		return nil
	}
}
