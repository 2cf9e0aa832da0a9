package rebalance

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// unit is a sub-topology of the chosen build. Its members may number it differently.
type unit struct {
	topics      []string // sorted
	fingerprint uint64
	stateful    bool
	number      map[int]int // SubTopology.ID, by member index
}

// keyOf returns what identifies a sub-topology in the group: its topics and its fingerprint.
func keyOf(s *SubTopology) string {
	topics := slices.Sorted(slices.Values(s.Topics))
	return fmt.Sprintf("%s|%016x", strings.Join(topics, ","), s.Fingerprint)
}

// build is a set of sub-topologies, with the members that have it.
type build struct {
	key     string
	members []int
	workers int  // of the members that are not leaving
	owned   int  // number of partitions
	isNew   bool // a member that keeps replicas has never seen the build run
}

// chooseBuild returns the layout of the build that runs, and those of the builds that warm up. The
// first build in rank takes over once its targets are warm, or no other build has tasks. A build
// that was replaced gets no replicas, because its members are about to stop.
//
// All sub-topologies that run are of the same build. A new build may have a store in another
// sub-topology, with other topics. If both ran, the store would have two writers.
func (p *planner) chooseBuild() (chosen *layout, waiting []*layout) {
	builds := rankBuilds(p.members)
	if len(builds) == 0 {
		return &layout{}, nil
	}
	chosen = p.newLayout(builds[0])
	running := slices.MaxFunc(builds, func(a, b *build) int { return cmp.Compare(a.owned, b.owned) })
	for _, b := range builds[1:] {
		switch {
		case b == running && !chosen.isWarm():
			chosen, waiting = p.newLayout(b), append(waiting, chosen)
		case b.isNew && b.workers > 0:
			waiting = append(waiting, p.newLayout(b))
		}
	}
	return chosen, waiting
}

// rankBuilds returns the builds of the members. The first has the most workers, and if two have
// equally many, it owns more partitions. So a rolling deploy switches once, half-way.
func rankBuilds(members []groupMember) []*build {
	builds := make(map[string]*build)
	for i := range members {
		m := &members[i]
		if len(m.data.subs) == 0 {
			continue
		}
		var keys []string
		for j := range m.data.subs {
			keys = append(keys, keyOf(&m.data.subs[j]))
		}
		slices.Sort(keys)
		key := strings.Join(keys, ";")
		b := builds[key]
		if b == nil {
			b = &build{key: key}
			builds[key] = b
		}
		b.members = append(b.members, i)
		if !m.data.isLeaving {
			b.workers += max(m.data.workers, 1)
		}
		b.isNew = b.isNew || m.data.keepsReplicas && !m.data.hasRun
		b.owned += len(m.owned)
	}
	return slices.SortedFunc(maps.Values(builds), func(a, b *build) int {
		return cmp.Or(cmp.Compare(b.workers, a.workers), cmp.Compare(b.owned, a.owned), cmp.Compare(a.key, b.key))
	})
}

func unitsOf(members []groupMember, b *build) []unit {
	byKey := make(map[string]*unit)
	for _, i := range b.members {
		for j := range members[i].data.subs {
			s := &members[i].data.subs[j]
			key := keyOf(s)
			u := byKey[key]
			if u == nil {
				u = &unit{
					topics:      slices.Sorted(slices.Values(s.Topics)),
					fingerprint: s.Fingerprint,
					number:      make(map[int]int),
				}
				byKey[key] = u
			}
			u.stateful = u.stateful || s.Stateful
			u.number[i] = s.ID
		}
	}
	units := make([]unit, 0, len(byKey))
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		units = append(units, *byKey[key])
	}
	return units
}
