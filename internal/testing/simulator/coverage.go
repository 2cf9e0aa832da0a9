package simulator

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/testing/catalog"
)

// Coverage counts in how many histories each operator, pair of neighbours and move has occurred.
type Coverage struct {
	Histories               int
	operators, pairs, moves counts
}

type counts map[string]int

// add counts each name once.
func (c *counts) add(names []string) {
	if *c == nil {
		*c = make(counts)
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		(*c)[name]++
	}
}

func pairNames(pairs [][2]string) (names []string) {
	for _, p := range pairs {
		names = append(names, p[0]+" > "+p[1])
	}
	return names
}

// Add counts a history.
func (c *Coverage) Add(h *History, r Result) {
	moves := slices.Clone(r.Commands)
	for _, m := range h.Moves {
		moves = append(moves, m.Kind)
	}
	c.Histories++
	c.operators.add(h.Case.Operators())
	c.pairs.add(pairNames(h.Case.Pairs()))
	c.moves.add(moves)
}

// Missing returns the pairs that Build accepts, and that have not occurred.
func (c *Coverage) Missing() []string {
	return slices.DeleteFunc(pairNames(catalog.PossiblePairs()), func(name string) bool { return c.pairs[name] > 0 })
}

// String has a line for each operator, with the operators that have followed it.
func (c *Coverage) String() string {
	var b strings.Builder
	followers := make(map[string][]string)
	for _, pair := range slices.Sorted(maps.Keys(c.pairs)) {
		first, second, _ := strings.Cut(pair, " > ")
		followers[first] = append(followers[first], fmt.Sprint(second, " ", c.pairs[pair]))
	}
	b.WriteString("histories with each operator, and with each operator right behind it:\n")
	for _, name := range slices.Sorted(maps.Keys(c.operators)) {
		fmt.Fprintf(&b, "%6d %s\n", c.operators[name], name)
		for line := range slices.Chunk(followers[name], 4) {
			fmt.Fprintf(&b, "           %s\n", strings.Join(line, ", "))
		}
	}
	b.WriteString("histories with each move:\n")
	for _, name := range slices.Sorted(maps.Keys(c.moves)) {
		fmt.Fprintf(&b, "%6d %s\n", c.moves[name], name)
	}
	possible := len(catalog.PossiblePairs())
	fmt.Fprintf(&b, "%d of %d possible pairs of neighbours have occurred\n", possible-len(c.Missing()), possible)
	return b.String()
}
