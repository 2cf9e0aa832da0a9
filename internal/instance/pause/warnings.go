package pause

import (
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// Warnings says where the offsets that the user has chosen for a planned request may make records
// late. A task does not wait for an input that is at its offset, so its other inputs advance the
// clocks that no watermark limits. How far is not known, since the records need not exist yet.
func (r Request) Warnings(g *graph.Graph, app string) (warnings []string) {
	if len(r.At) == 0 {
		return nil
	}
	plan := progress.New(g, func(s *graph.Sub) int32 { return r.leastTasks(r.topicsOf(g, app, s)) })
	// Plan.Meets leaves out a task's own processors, since only the task knows if they have timers.
	mayFireEarly := func(n *graph.Node) bool {
		return n.IsProcessor && len(n.Stores) > 0 && !plan.OfOperator(n).HasLimit
	}
	for _, s := range g.Subs {
		// All inputs count, since timers and TTLs go by the stream time of the whole task.
		topics := r.topicsOf(g, app, s)
		hasClock := slices.ContainsFunc(s.Inputs, plan.Meets) || slices.ContainsFunc(s.Nodes, mayFireEarly)
		sharesClock := hasClock && len(topics) > 1
		chosen := slices.DeleteFunc(topics, func(topic string) bool { return len(r.At[topic]) == 0 })
		if sharesClock && len(chosen) > 0 {
			warnings = append(warnings, fmt.Sprintf("the tasks of topic %q have other inputs too, and if one runs "+
				"further in event time, the remaining records may be late or miss expired rows; the times were not "+
				"compared, so check that all input partitions pause within the grace or TTL of each other",
				slices.Min(chosen)))
		}
	}
	return warnings
}

// topicsOf returns the topics that a sub-topology reads, with the matches in place of a pattern.
func (r Request) topicsOf(g *graph.Graph, app string, s *graph.Sub) (topics []string) {
	for _, in := range s.Inputs {
		if in.Pattern == nil {
			topics = append(topics, in.Full(app))
			continue
		}
		for topic := range r.Others { // it has each topic, even if At names all of its partitions
			if slices.Contains(g.Matching(app, topic), in) {
				topics = append(topics, topic)
			}
		}
	}
	return topics
}

// leastTasks returns how many tasks read some topics at least. A request lacks the internal topics.
// Too low a number can only add a warning.
func (r Request) leastTasks(topics []string) int32 {
	n := 1
	for _, topic := range topics {
		n = max(n, len(r.At[topic])+len(r.Others[topic]))
	}
	return int32(n)
}
