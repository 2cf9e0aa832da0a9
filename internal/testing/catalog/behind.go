package catalog

import "slices"

// IsBehind reports whether the results in an output topic follow from those in another one.
func (c *Case) IsBehind(topic, other string) bool {
	i := slices.IndexFunc(c.nodes, func(n *node) bool { return n.output() == topic })
	return i >= 0 && slices.ContainsFunc(c.nodes[i].upstream()[1:], func(n *node) bool { return n.output() == other })
}

// upstream returns the node, and then all nodes before it.
func (n *node) upstream() []*node {
	all := []*node{n}
	for _, p := range n.parents {
		all = append(all, p.upstream()...)
	}
	return all
}
