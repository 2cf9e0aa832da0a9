package graph

import "slices"

// Ranks is a range of InputOrder.Rank, with both its ends.
type Ranks struct{ First, Last uint32 }

// Clamp returns an order.Place.Source with its rank moved into the range.
func (r Ranks) Clamp(source uint64) uint64 {
	rank, match := uint32(source>>32), uint32(source)
	return uint64(min(max(rank, r.First), r.Last))<<32 | uint64(match)
}

// findUpstreamRanks sets UpstreamRanks for the sorted inputs.
func (f *Flow) findUpstreamRanks() {
	for _, in := range f.inputsAmong(f.Nodes) {
		if !in.IsSorted {
			continue
		}
		var ranks []uint32
		for _, origin := range f.inputsAmong(f.Upstream(nil, in.Node)) {
			if !origin.Repartition {
				ranks = append(ranks, origin.Rank)
			}
		}
		if len(ranks) > 0 {
			in.UpstreamRanks = Ranks{slices.Min(ranks), slices.Max(ranks)}
		}
	}
}
