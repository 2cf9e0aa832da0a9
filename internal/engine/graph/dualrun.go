package graph

import (
	"slices"
	"strings"
)

// The name alone says that an application is a dual run. So it writes no real output by mistake,
// whatever has become of its control topic.
const (
	dualInfix   = "-dualrun-"
	trialSuffix = "-trial-topic"
)

// DualName returns the name of a second version of an application, which may be one itself.
func DualName(app, label string) string { return firstName(app) + dualInfix + label }

// IsDual reports whether a name is a result of DualName.
func IsDual(app string) bool { return firstName(app) != app }

func firstName(app string) string {
	first, _, _ := strings.Cut(app, dualInfix)
	return first
}

// TrialTopic returns an application's own copy of a user's topic.
func TrialTopic(app, topic string) string { return app + "-" + topic + trialSuffix }

// RealTopic undoes TrialTopic. It returns other names as they are.
func RealTopic(app, topic string) string {
	rest, hasPrefix := strings.CutPrefix(topic, app+"-")
	if rest, hasSuffix := strings.CutSuffix(rest, trialSuffix); hasPrefix && hasSuffix {
		return rest
	}
	return topic
}

// Between returns the users' topics that tasks write and read again.
func (g *Graph) Between() (topics []string) {
	for _, in := range g.Inputs() {
		if !in.IsInternal() && !g.IsSource(in) {
			topics = append(topics, in.Name)
		}
	}
	return topics
}

// AnyTopic stands for the topics of a sink whose records name them.
const AnyTopic = "*"

// OutputsBehind returns the users' topics that some nodes lead to. It is nil only if g is.
func (g *Graph) OutputsBehind(nodes ...*Node) []string {
	if g == nil {
		return nil
	}
	topics, behind := []string{}, NewFlow(Parents|Repartitions|Rereads|SharedStores, g.Subs...).Downstream(nil, nodes...)
	for _, s := range g.Subs {
		for _, o := range s.Outputs {
			switch {
			case o.Repartition || !slices.Contains(behind, o.Node):
			case o.Dynamic:
				topics = append(topics, AnyTopic)
			default:
				topics = append(topics, o.Name)
			}
		}
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

// For returns the graph as an application runs it. A dual run reads its own copies of the topics
// between sub-topologies, also after a cut-over. Operators keep the real names.
func (g *Graph) For(app string) *Graph {
	if !IsDual(app) {
		return g
	}
	out, between, copies := *g, g.Between(), make(map[*Input]*Input)
	isBetween := func(t Topic) bool { return !t.IsInternal() && slices.Contains(between, t.Name) }
	copied := func(inputs ...*Input) (all []*Input) {
		for _, in := range inputs {
			if in != nil && copies[in] == nil {
				copies[in] = new(*in)
			}
			all = append(all, copies[in])
		}
		return all
	}
	out.Subs = nil
	for _, s := range g.Subs {
		sub := *s
		sub.Inputs, sub.Outputs = copied(s.Inputs...), slices.Clone(s.Outputs)
		for _, in := range sub.Inputs {
			if in.Follows, in.AwaitedOrigins = copied(in.Follows)[0], copied(in.AwaitedOrigins...); isBetween(in.Topic) {
				in.Name, in.Start = TrialTopic(app, in.Name), Start{}
			}
		}
		for i, o := range s.Outputs {
			if !o.Dynamic && isBetween(o.Topic) {
				sub.Outputs[i] = &Output{Topic: Topic{Name: TrialTopic(app, o.Name)}, Node: o.Node, Linked: o.Linked}
				sub.Outputs = append(sub.Outputs, o)
			}
		}
		out.Subs = append(out.Subs, &sub)
	}
	return &out
}
