package catalog

import "slices"

// IsBehind reports whether the results in an output topic follow from those in another one.
func (c *Case) IsBehind(topic, other string) bool {
	i := slices.IndexFunc(c.nodes, func(n *node) bool { return n.output() == topic })
	return i >= 0 && slices.ContainsFunc(c.nodes[i].parents, func(p *node) bool {
		return p.output() == other || c.IsBehind(p.output(), other)
	})
}
