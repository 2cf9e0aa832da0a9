//go:build scenarios

package programs

import (
	"fmt"
	"maps"
	"slices"
)

const (
	// leastOfAFamily seeds in a row have all combinations of Ordered and a downtime.
	leastOfAFamily = 4
	// mostSeeds are searched for a rare operator. So many have every pair of neighbours.
	mostSeeds = 10_000
)

// List describes about n programs from a seed on. It adds later ones until each operator has run
// with and without Ordered, live and after a downtime, with ties, with deletes, and with each
// failure.
func List(n int, firstSeed uint64) (all []Description, err error) {
	shares := 0
	for _, f := range families {
		shares += f.share
	}
	for _, f := range families {
		missing, count := f.wanted(), max(leastOfAFamily, f.least, n*f.share/shares)
		for i := 0; i < count || len(missing) > 0; i++ {
			if i == count+mostSeeds {
				return nil, fmt.Errorf("no program has %q", slices.Sorted(maps.Keys(missing)))
			}
			d, before := Describe(Name{f.name, firstSeed + uint64(i)}), len(missing)
			for operator := range d.Operators() {
				for _, variant := range d.Variants() {
					delete(missing, operator+variant)
				}
			}
			isWanted := i < count || len(missing) < before
			canBeBuilt := !d.IsOrdered || order != nil
			if isWanted && canBeBuilt {
				all = append(all, d)
			}
		}
	}
	return all, nil
}

// wanted returns each of the family's operators with each variant.
func (f family) wanted() map[string]bool {
	with := Description{IsOrdered: true, HasDowntime: true, HasTies: true, HasDeletes: true,
		HasAborts: true, LosesDisk: true}
	all := make(map[string]bool)
	for _, operator := range f.operators {
		for _, variant := range slices.Concat(with.Variants(), Description{}.Variants()) {
			all[operator+variant] = true
		}
	}
	return all
}

// Operators returns the operators and options of all outputs.
func (d Description) Operators() map[string]bool {
	all := make(map[string]bool)
	for _, operators := range d.Outputs {
		for name := range operators {
			all[name] = true
		}
	}
	return all
}

// Variants names the circumstances in which the program runs its operators.
func (d Description) Variants() []string {
	all := []string{fmt.Sprint(", Ordered: ", d.IsOrdered), fmt.Sprint(", a downtime: ", d.HasDowntime)}
	if d.HasTies {
		all = append(all, ", ties")
	}
	if d.HasDeletes {
		all = append(all, ", deletes")
	}
	if d.HasAborts {
		all = append(all, ", aborts")
	}
	if d.LosesDisk {
		all = append(all, ", an empty disk")
	}
	return all
}
