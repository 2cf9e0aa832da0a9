package plan

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// This file has what plan says of topology.NewStrict: its values, what a program of
// NewUnordered risks, and what a switch changes.

const useStrict = "build the topology with topology.New"

// times are MaxIdle and MaxAhead of the application, with their defaults.
type times struct{ maxIdle, maxAhead time.Duration }

// checkStrictness sets Plan.Settings and Plan.Warnings.
func (p *planner) checkStrictness(ctx context.Context, g *graph.Graph, t times) error {
	p.Warnings = slices.Concat(mistakes(g), unawaited(g), otherMaxIdle(g, t), unprotected(g, t), p.describeSwitch(g, t))
	if g.Strict != nil {
		p.Settings = describeSettings(g.Strict, t)
	}
	return p.checkReplicas(ctx)
}

func describeSettings(s *graph.Strict, t times) string {
	return fmt.Sprintf("The delay is %v, MaxIdle is %v, and MaxAhead is %v. "+
		"Windows and joins of streams without a Grace have a grace period of %v.",
		s.MaxDelay, max(t.maxIdle, 0), t.maxAhead, s.Grace())
}

func operators(g *graph.Graph, nodes ...*graph.Node) string {
	return "operator " + namesAndPlacesOf(g, nodes)
}

func mistakes(g *graph.Graph) (all []Notice) {
	for _, m := range g.Mistakes() {
		all = append(all, Notice{operators(g, m.Node), m.Problem + "; topology.New refuses this", m.Remedy})
	}
	return all
}

// unawaited warns of joins and timers that do not wait for a slow producer. With NewStrict(0), no
// wait is the user's choice.
func unawaited(g *graph.Graph) []Notice {
	nodes := g.NeedsWaits()
	if len(nodes) == 0 || g.Strict != nil {
		return nil
	}
	return []Notice{{operators(g, nodes...),
		"with NewUnordered, a record that is slow to reach Kafka is processed after later ones, " +
			"so a join can find the wrong row, and a timer can fire too early", useStrict}}
}

// otherMaxIdle warns of a MaxIdle that is not the delay. It changes the waits, and not what Build
// has derived from the delay.
func otherMaxIdle(g *graph.Graph, t times) []Notice {
	if g.Strict == nil {
		return nil
	}
	idle, delay := max(t.maxIdle, 0), g.Strict.MaxDelay
	switch subject := fmt.Sprintf("MaxIdle (%v)", idle); {
	case idle < delay:
		return []Notice{{subject, fmt.Sprintf("it is shorter than the delay (%v), so a record that keeps to the delay "+
			"can be processed after later ones", delay), "leave MaxIdle unset"}}
	case idle > delay:
		return []Notice{{subject, fmt.Sprintf("it is longer than the delay (%v), so tasks wait longer for a quiet "+
			"partition, but the sorting within a partition and the grace period still cover only the delay", delay),
			fmt.Sprintf("build the topology with topology.NewStrict(%v), and leave MaxIdle unset", idle)}}
	}
	return nil
}

// unprotected warns of windows that one clock can close too early.
func unprotected(g *graph.Graph, t times) []Notice {
	if t.maxAhead == 0 {
		nodes := g.WindowsWithLessGrace(anyGrace)
		if len(nodes) == 0 {
			return nil
		}
		return []Notice{{operators(g, nodes...),
			"without MaxAhead, one record with a date in the future closes its windows, and later records are dropped",
			useStrict + ", which sets MaxAhead and a grace period that covers it"}}
	}
	nodes := g.WindowsWithLessGrace(t.maxAhead.Milliseconds())
	if len(nodes) == 0 {
		return nil
	}
	remedy := fmt.Sprintf("give it a Grace of at least %v, or lower MaxAhead", t.maxAhead)
	if g.Strict == nil {
		remedy += "; or leave both out, and " + useStrict
	}
	return []Notice{{operators(g, nodes...),
		fmt.Sprintf("its grace period is shorter than MaxAhead (%v), so one producer whose clock is a little fast "+
			"makes the records of the others late", t.maxAhead), remedy}}
}

// anyGrace is longer than all grace periods, in ms.
const anyGrace = 1 << 62

// checkReplicas warns of internal topics that have, or would get, fewer replicas than an input.
func (p *planner) checkReplicas(ctx context.Context) error {
	input, factor, err := p.c.MostReplicatedInput(ctx)
	if err != nil || factor <= 1 {
		return err
	}
	var names []string
	for _, s := range cluster.Specs(p.c.Config, nil) {
		names = append(names, s.Name)
	}
	replicas, err := p.c.Replicas(ctx, names...)
	if err != nil {
		return err
	}
	isMissingOrSafe := func(topic string) bool { return replicas[topic] == 0 || replicas[topic] >= factor }
	fewer := slices.DeleteFunc(slices.Clone(names), isMissingOrSafe)
	problem := fmt.Sprintf("than the input %s, which has %d, so a lost disk can lose state", input, factor)
	declared, isAnyMissing := p.c.Internal.Replicas, len(replicas) < len(names)
	switch {
	case len(fewer) > 0:
		p.Warnings = append(p.Warnings, Notice{fmt.Sprintf("%d of %d internal topics, such as %s", len(fewer),
			len(names), fewer[0]), "they have fewer replicas " + problem,
			"add replicas with kafka-reassign-partitions.sh, since kolk changes no existing topic"})
	case isAnyMissing && declared > 0 && declared < factor:
		p.Warnings = append(p.Warnings, Notice{"new internal topics", "they would get fewer replicas " + problem,
			"leave InternalTopics.Replicas out"})
	}
	return nil
}

// describeSwitch says what changes if the tasks have last run with the other constructor.
func (p *planner) describeSwitch(g *graph.Graph, t times) []Notice {
	wasStrict, hasRun := p.lastRun()
	const state = "the state is kept, and a rolling deploy works; "
	switch {
	case !hasRun || wasStrict == (g.Strict != nil):
		return nil
	case g.Strict == nil:
		return []Notice{{"switch to NewUnordered", fmt.Sprintf(state+"records are no longer processed in event-time "+
			"order, MaxIdle is %v, and MaxAhead is %v; windows without a Grace lose their grace period, so open ones "+
			"close at once; wrong dates in a backlog are accepted, and single late records no longer fire the alert",
			max(t.maxIdle, 0), t.maxAhead),
			"set what you still need yourself: MaxIdle, MaxAhead and Grace"}}
	}
	return []Notice{{"switch to event-time order from NewUnordered, or from New of 0.7.0", fmt.Sprintf(state+
		"a record that is older than its row finds none; results and reads with a token can wait "+
		"for %v; final results and unmatched records wait for a grace period of %v, unless they have their own; "+
		"records and rows that are dated more than %v ahead are dropped, such as tomorrow's price; "+
		"the first late record fires the alert",
		max(t.maxIdle, 0), g.Strict.Grace(), t.maxAhead),
		"check the timeouts of callers, and that no producer dates its records ahead on purpose; " +
			"to keep the former behaviour, build the topology with topology.NewUnordered"}}
}

// lastRun reports whether tasks have last committed with NewStrict, and whether they have at all.
func (p *planner) lastRun() (wasStrict, hasRun bool) {
	if p.offsets == nil {
		return false, false
	}
	for _, topic := range p.c.Resolved().InputTopics(p.c.Application) {
		for n := range p.c.Topics.Count(topic) {
			m := p.offsets.At(topic, n).Meta
			wasStrict, hasRun = wasStrict || m.IsStrict, hasRun || isOfTask(m)
		}
	}
	return wasStrict, hasRun
}

func isOfTask(m meta.Meta) bool { return len(m.Inputs) > 0 && !m.IsSetByRestore() }
