//go:build scenarios

package catalog

import "slices"

// IsBehind reports whether the results in an output topic follow from those in another one.
func (c *Case) IsBehind(topic, other string) bool {
	i := slices.IndexFunc(c.nodes, func(n *node) bool { return n.output() == topic })
	return i >= 0 && slices.ContainsFunc(c.nodes[i].upstream()[1:], func(n *node) bool { return n.output() == other })
}

// ReadersOf returns the outputs of the nodes that get the results in an output through a topic of
// the user.
func (c *Case) ReadersOf(output string) (all []string) {
	for _, n := range c.nodes {
		if n.has(rereads) && n.parents[0].output() == output {
			all = append(all, n.output())
		}
	}
	return all
}

// upstream returns the node, and then all nodes before it.
func (n *node) upstream() []*node {
	all := []*node{n}
	for _, p := range n.parents {
		all = append(all, p.upstream()...)
	}
	return all
}
