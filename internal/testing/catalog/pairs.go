//go:build scenarios

package catalog

import (
	"math/rand/v2"
	"slices"
	"sync"
)

// candidates are the pairs of firstEntries whose types fit.
var candidates = sync.OnceValue(func() (pairs [][2]*entry) {
	for i := range firstEntries {
		for j := range firstEntries {
			if slices.ContainsFunc(entries[j].in, entries[i].out.fits) {
				pairs = append(pairs, [2]*entry{&entries[i], &entries[j]})
			}
		}
	}
	return pairs
})

// distances has the least number of operators from a source to each kind.
var distances = sync.OnceValue(func() map[kind]int {
	distance := map[kind]int{}
	for round := 1; round < 8; round++ {
		for _, e := range entries {
			isFar := func(k kind) bool { return distance[k] == 0 || distance[k] == round }
			if distance[e.out] == 0 && !slices.ContainsFunc(e.in, isFar) {
				distance[e.out] = round
			}
		}
	}
	return distance
})

// witness returns a topology with a pair, always the same. It is nil if Build refuses all tries.
func witness(p [2]*entry) []choice {
	d := &drawing{Rand: rand.New(rand.NewPCG(hash(p[0].name), hash(p[1].name))), partitions: 1}
	if !d.begin(p, 100) {
		return nil
	}
	return d.choices
}

// PossiblePairs returns all pairs of neighbours that Build accepts.
func PossiblePairs() [][2]string { return slices.Clone(possiblePairs()) }

var possiblePairs = sync.OnceValue(func() (pairs [][2]string) {
	for _, p := range candidates() {
		if witness(p) != nil {
			pairs = append(pairs, [2]string{p[0].name, p[1].name})
		}
	}
	return pairs
})

// Pairs returns the operators that follow each other in the topology.
func (c *Case) Pairs() (pairs [][2]string) {
	for _, n := range c.nodes {
		for _, p := range n.parents {
			if pair := [2]string{p.name, n.name}; !slices.Contains(pairs, pair) {
				pairs = append(pairs, pair)
			}
		}
	}
	return pairs
}

// Operators returns the operators of the topology, and their options, each once.
func (c *Case) Operators() []string { return operatorsOf(c.nodes) }

// OperatorsBefore returns the operators and options whose results reach an output topic. Each has
// the operators that are between it and the topic.
func (c *Case) OperatorsBefore(topic string) map[string][]string {
	i := slices.IndexFunc(c.nodes, func(n *node) bool { return n.output() == topic || n.via() == topic })
	between := map[string][]string{}
	var visit func(n *node, later []string)
	visit = func(n *node, later []string) {
		for _, name := range operatorsOf([]*node{n}) {
			all := slices.Concat(between[name], later)
			slices.Sort(all)
			between[name] = slices.Compact(all)
		}
		for _, p := range n.parents {
			visit(p, append(slices.Clip(later), n.name))
		}
	}
	visit(c.nodes[i], nil)
	return between
}

// ReleasedOperators returns the names of the entries that the latest release has.
func ReleasedOperators() (names []string) {
	for _, e := range slices.Concat(firstEntries, laterEntries) {
		names = append(names, e.name)
	}
	return names
}

func operatorsOf(nodes []*node) (names []string) {
	for _, n := range nodes {
		names = append(names, n.name)
		for _, option := range n.options {
			names = append(names, n.name+"/"+option)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
