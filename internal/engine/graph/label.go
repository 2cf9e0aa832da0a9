package graph

import "cmp"

// Label returns the one name that people see for a node: in messages, logs, tables and the web UI.
// What programs read has Node.Name instead: JSON fields, CSV, metric labels and record headers.
func Label(name, alias string) string { return cmp.Or(alias, name) }

// Label returns the node's name for people.
func (n *Node) Label() string { return Label(n.Name, n.Alias) }

// Aliases has the aliases of nodes by their names.
type Aliases map[string]string

// Label returns the name for people of a node. An unknown node, as one of another build, keeps its
// name.
func (a Aliases) Label(name string) string { return Label(name, a[name]) }

// Aliases returns the aliases of the graph's nodes.
func (g *Graph) Aliases() Aliases {
	all := make(Aliases)
	for _, s := range g.Subs {
		for _, n := range s.Nodes {
			all[n.Name] = n.Alias
		}
	}
	return all
}
