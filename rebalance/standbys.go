package rebalance

import (
	"cmp"
	"slices"
)

// standbyPlacer places the standbys of a layout. It begins with the replicas that exist, and moves
// one only for a strictly lower price. The cheapest placement from scratch would depend on the
// grades that it causes, and could swap replicas for ever.
type standbyPlacer struct {
	*layout
	able  []int   // candidates that keep replicas
	load  []int   // standbys by member
	backs [][]int // standbys by target and member
}

// price is what a standby costs on a member.
type price struct {
	inRack int // how many others in the member's rack have the task
	load   int64
}

func (p price) compare(o price) int {
	if p.inRack != o.inRack {
		return p.inRack - o.inRack
	}
	return cmp.Compare(p.load, o.load)
}

// placeStandbys gives each stateful task its standbys, or as many as there are other members.
func (l *layout) placeStandbys() {
	n := 0
	for _, i := range l.candidates {
		n = max(n, l.members[i].data.standbys)
	}
	if n == 0 {
		return
	}
	s := standbyPlacer{layout: l, load: make([]int, len(l.members)), backs: make([][]int, len(l.members))}
	for _, i := range l.candidates {
		s.backs[i] = make([]int, len(l.members))
		if l.members[i].data.keepsReplicas {
			s.able = append(s.able, i)
		}
	}
	tasks := slices.DeleteFunc(slices.Clone(l.tasks), func(t *placement) bool { return !t.Stateful })
	for _, t := range tasks {
		for _, i := range s.able {
			if _, isOpen := t.grades[i]; isOpen && i != t.target {
				s.add(t, i)
			}
		}
	}
	for _, t := range tasks {
		for len(t.standbys) > n {
			s.remove(t, slices.MaxFunc(t.standbys, func(i, j int) int {
				return cmp.Or(s.price(t, i).compare(s.price(t, j)), s.breakTie(t, i, j))
			}))
		}
	}
	for _, t := range tasks {
		for len(t.standbys) < n {
			i := s.cheapest(t, price{inRack: len(l.members)})
			if i == nobody {
				break
			}
			s.add(t, i)
		}
	}
	for s.improve(tasks, false) || s.improve(tasks, true) {
	}
}

// improve moves standbys to cheaper members, and reports whether it found any. It looks either at
// those that are open, or at those that have nothing to lose yet.
func (s *standbyPlacer) improve(tasks []*placement, open bool) (hasMoved bool) {
	for _, t := range tasks {
		for _, at := range slices.Clone(t.standbys) {
			if _, isOpen := t.grades[at]; isOpen != open {
				continue
			}
			s.remove(t, at)
			if to := s.cheapest(t, s.price(t, at)); to != nobody {
				at, hasMoved = to, true
			}
			s.add(t, at)
		}
	}
	return hasMoved
}

// cheapest returns the best member for one more standby, or nobody if none costs less than limit.
func (s *standbyPlacer) cheapest(t *placement, limit price) int {
	best := nobody
	for _, i := range s.able {
		if i == t.target || slices.Contains(t.standbys, i) {
			continue
		}
		p := s.price(t, i)
		if c := p.compare(limit); c < 0 || c == 0 && best != nobody && s.breakTie(t, i, best) < 0 {
			best, limit = i, p
		}
	}
	return best
}

// breakTie prefers the member with more of the state. Then it spreads the standbys of one member's
// tasks, so that many share its load when it dies.
func (s *standbyPlacer) breakTie(t *placement, i, j int) int {
	return cmp.Or(cmp.Compare(t.local[j], t.local[i]), s.backs[t.target][i]-s.backs[t.target][j])
}

func (s *standbyPlacer) price(t *placement, member int) (p price) {
	rack, others := s.members[member].data.rack, s.load[member]
	if rack != "" && rack == s.members[t.target].data.rack {
		p.inRack++
	}
	for _, i := range t.standbys {
		if i == member {
			others--
		} else if rack != "" && rack == s.members[i].data.rack {
			p.inRack++
		}
	}
	p.load = s.members[member].costOfNext(others)
	return p
}

func (s *standbyPlacer) add(t *placement, member int) {
	t.standbys = append(t.standbys, member)
	s.load[member]++
	s.backs[t.target][member]++
}

func (s *standbyPlacer) remove(t *placement, member int) {
	t.standbys = slices.DeleteFunc(t.standbys, func(i int) bool { return i == member })
	s.load[member]--
	s.backs[t.target][member]--
}
