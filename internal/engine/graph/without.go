package graph

import (
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/state"
)

// Without returns a copy of an unresolved graph that lacks a store with state.Decl.MayLag. The
// later stores of its sub-topology get other slots. The nodes are shared, and still name the store.
func (g *Graph) Without(store *state.Decl) *Graph {
	out := *g
	out.Subs = nil
	copies := make(map[*Input]*Input)
	for _, in := range g.Inputs() {
		copies[in] = new(*in)
	}
	copied := func(inputs []*Input) (all []*Input) {
		for _, in := range inputs {
			all = append(all, copies[in])
		}
		return all
	}
	for _, s := range g.Subs {
		sub := *s
		sub.Inputs = copied(s.Inputs)
		for _, in := range sub.Inputs {
			in.Follows, in.AwaitedOrigins = copies[in.Follows], copied(in.AwaitedOrigins)
		}
		if slot := slices.Index(sub.Stores, store); slot >= 0 {
			sub.removeStore(slot)
		}
		out.Subs = append(out.Subs, &sub)
	}
	return &out
}

// removeStore changes s and its inputs, but none of the slices and maps that they refer to.
func (s *Sub) removeStore(slot int) {
	s.Tables = maps.Clone(s.Tables)
	for name, table := range s.Tables {
		if slices.Contains(table.Node.Together, s.Stores[slot].Name) {
			table.Subtracts = true
			s.Tables[name] = table
		}
	}
	s.Stores = slices.Concat(s.Stores[:slot], s.Stores[slot+1:])
	if s.Rounds != nil {
		s.Rounds = slices.Concat(s.Rounds[:slot], s.Rounds[slot+1:])
	}
	for _, in := range s.Inputs {
		in.Stores = slices.DeleteFunc(slices.Clone(in.Stores), func(fed int) bool { return fed == slot })
		for i, fed := range in.Stores {
			if fed > slot {
				in.Stores[i]--
			}
		}
	}
}
