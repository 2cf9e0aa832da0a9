package topologytest

import (
	"context"
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// resolve gives the patterns of the graph those topics of the test that match. It fails the test if
// one does not fit.
func (d *Driver) resolve() {
	d.t.Helper()
	var matches []graph.Match
	for _, topic := range slices.Sorted(maps.Keys(d.logs)) {
		anchors, n := d.graph.Matching(Application, topic), int32(len(d.logs[topic].parts))
		if len(anchors) == 0 {
			continue
		}
		const text = "topologytest: topic %s matches %#q, but an application would not read it: %v"
		p := anchors[0].Pattern
		if problem, remedy := graph.Misfit(anchors, n); problem != "" {
			d.fail(text, topic, p.Expr, problem+"; "+remedy)
		} else if err := p.Bind(context.Background(), topic); err != nil {
			d.fail(text, topic, p.Expr, err)
		}
		matches = append(matches, graph.Match{Anchor: anchors[0], Topic: topic, Partitions: n})
	}
	d.graph = d.graph.Resolve(matches)
}

// takeUp creates a topic if a pattern matches it. As in an application, the tasks commit and are
// opened again.
func (d *Driver) takeUp(topic string) bool {
	d.t.Helper()
	defer d.change()()
	anchors := d.graph.Matching(Application, topic)
	if len(anchors) == 0 {
		return false
	}
	if _, isSet := d.opts.topics[topic]; !isSet {
		d.count[topic] = anchors[0].Pattern.Partitions
	}
	d.log(topic)
	d.commit(true)
	if d.resolve(); d.failed {
		return true
	}
	for _, t := range d.tasks {
		d.shut(t)
	}
	if d.speeds != nil {
		d.speeds = newSpeeds(d)
	}
	if d.openAll(false) {
		d.settle()
	}
	return true
}
