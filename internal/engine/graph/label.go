package graph

import "cmp"

// Label returns the name for people: in the web page, in notices and in logs.
func (n *Node) Label() string { return cmp.Or(n.Alias, n.Name) }

// Aliases returns the aliases of the nodes by their names.
func (g *Graph) Aliases() map[string]string {
	all := make(map[string]string)
	for _, s := range g.Subs {
		for _, n := range s.Nodes {
			all[n.Name] = n.Alias
		}
	}
	return all
}
