package rebalance

import "slices"

// Placing tasks is a minimum-cost flow problem. Each item (a task) goes to one slot (a member, or a
// worker). A slot costs more with every further item, and each item has costs of its own at each
// slot. The best plan is the cheapest one.
//
// Costs are compared one after the other, in this order. So no amount of moves outweighs balance,
// and no amount of state outweighs a move.
const (
	byBalance = iota // sum of tasks² / workers over the slots
	byMoves          // tasks that leave their owner
	byRestore        // state to restore, in sixteenths of each task's state
	bySpread         // like byBalance, within one sub-topology
	byLag            // state to restore, in records
	costs
)

type cost [costs]int64

func (c cost) plus(d cost) cost {
	for i := range c {
		c[i] += d[i]
	}
	return c
}

func (c cost) minus(d cost) cost {
	for i := range c {
		c[i] -= d[i]
	}
	return c
}

func (c cost) less(d cost) bool {
	for i := range c {
		if c[i] != d[i] {
			return c[i] < d[i]
		}
	}
	return false
}

// workerScale can be divided by every number of workers up to 16, so that the balance between usual
// members is exact in integers.
const workerScale = 720720

// item is a task to place. Its group is the sub-topology.
type item struct {
	group   int
	cost    []cost // by slot
	allowed []bool // by slot: whether the slot can take the item
}

// transfer is the cheapest item of one group that can go from one slot to another.
type transfer struct {
	cost cost
	item int // -1 if no item can
}

// placer finds the cheapest placement. It inserts one item after the other, and after each insert
// the placement is the cheapest one for the items so far.
//
// An insert may have to move other items. For example, slot 0 has the items x and y, slot 1 has
// none, and the new item z can only go to slot 0. Then x moves to slot 1, and z takes its place:
//
//	before   slot 0: x y    slot 1: -
//	after    slot 0: z y    slot 1: x
//
// Such a chain of moves is a path in a graph, and search finds the cheapest one. The graph has a
// node for each slot, and one for each pair of a group and a slot. An item enters a slot through
// the pair of its group. From there, the path continues in one of these ways:
//
//   - The path ends at the slot, which then has one more item.
//   - Another item of the same group moves to another slot. This is an edge between two pairs.
//   - An item of another group moves. The path goes from the slot to the pair of that group first.
//
// Groups have nodes of their own because the cost bySpread depends on the number of items of one
// group in a slot.
type placer struct {
	slots     int
	perWorker []int64 // by slot: cost byBalance of the first item
	load      []int64 // by slot: number of items
	floor     int64   // no item costs less byBalance; see expect
	items     []item
	slotOf    []int        // by item; -1 before the item is placed
	held      [][][]int    // by group and slot: the items there
	transfers [][]transfer // by group: slots x slots

	// Nodes of the graph: node i < slots is slot i, and node slots*(g+1)+i is the pair of group g
	// and slot i.
	nodes []pathNode
	queue []int
	// rest is, by node, a lower bound for the cost from there to the end of a path. It is what earlier
	// searches have found out, and lets the next one skip most nodes.
	rest []cost
	end  int  // slot at which the cheapest path so far ends; -1 if there is none
	best cost // of this path
}

// pathNode is the cheapest path to a node, as far as search has found it.
type pathNode struct {
	isReached bool
	isQueued  bool
	cost      cost
	prev      int // the node before; -1 at the start of the path
	item      int // the item that moves on the edge from prev; -1 if none
}

func newPlacer(workers []int, groups int) *placer {
	n := len(workers)
	p := &placer{slots: n, perWorker: make([]int64, n), load: make([]int64, n)}
	for i, w := range workers {
		p.perWorker[i] = workerScale / int64(min(max(w, 1), maxWorkers))
	}
	p.held = make([][][]int, groups)
	p.transfers = make([][]transfer, groups)
	for g := range groups {
		p.held[g] = make([][]int, n)
		p.transfers[g] = make([]transfer, n*n)
	}
	p.fix()
	p.nodes = make([]pathNode, n*(groups+1))
	p.rest = make([]cost, len(p.nodes))
	return p
}

// fix makes the placement so far final: later inserts cannot move these items. Their load still
// counts.
func (p *placer) fix() {
	clear(p.rest)
	p.floor = 0
	for g := range p.held {
		clear(p.held[g])
		for i := range p.transfers[g] {
			p.transfers[g][i].item = -1
		}
	}
}

// expect announces that n items will be inserted before the next fix, and that every slot can take
// each. So it is known which places will be filled, and these can all cost the same. The final
// placement is as cheap, but items are no longer moved to and fro to balance each one on the way.
func (p *placer) expect(n int) {
	next := make([]int64, p.slots) // by slot: cost of one more item
	for i := range next {
		next[i] = (2*p.load[i] + 1) * p.perWorker[i]
	}
	for range n {
		i := slices.Index(next, slices.Min(next))
		p.floor = next[i] - 1
		next[i] += 2 * p.perWorker[i]
	}
}

// insert places one more item and returns its index. If no slot can take the item, insert changes
// nothing and returns false.
func (p *placer) insert(it item) (index int, ok bool) {
	end, ok := p.search(it)
	if !ok {
		return 0, false
	}
	index = len(p.items)
	p.items = append(p.items, it)
	p.slotOf = append(p.slotOf, -1)
	p.load[end]++

	// Follow the path back to its start. Collect the moves first, because put changes transfers.
	type move struct{ item, to int }
	var moves []move
	for i := end; i >= 0; i = p.nodes[i].prev {
		n := &p.nodes[i]
		if n.item >= 0 {
			moves = append(moves, move{n.item, i % p.slots})
		}
		if n.prev < 0 {
			moves = append(moves, move{index, i % p.slots})
		}
	}
	for _, m := range moves {
		p.put(m.item, m.to)
	}
	return index, true
}

// put moves an item to a slot.
func (p *placer) put(x, to int) {
	g, from := p.items[x].group, p.slotOf[x]
	if from >= 0 {
		list := p.held[g][from]
		list[slices.Index(list, x)] = list[len(list)-1]
		p.held[g][from] = list[:len(list)-1]
		p.findTransfers(g, from)
	}
	p.slotOf[x] = to
	p.held[g][to] = append(p.held[g][to], x)
	p.findTransfers(g, to)
}

// findTransfers updates which items of a group can go from a slot to every other slot.
func (p *placer) findTransfers(g, from int) {
	row := p.transfers[g][from*p.slots : (from+1)*p.slots]
	for to := range row {
		best := transfer{item: -1}
		if to != from {
			for _, x := range p.held[g][from] {
				it := &p.items[x]
				if !it.allowed[to] {
					continue
				}
				c := it.cost[to].minus(it.cost[from])
				// Of equal costs take the lower index, because the order of held depends on the
				// past.
				if best.item < 0 || c.less(best.cost) || c == best.cost && x < best.item {
					best = transfer{c, x}
				}
			}
		}
		row[to] = best
	}
}

// search finds the cheapest path for an item, with the algorithm of Bellman and Ford. It returns
// the slot that gets one more item.
func (p *placer) search(it item) (end int, ok bool) {
	clear(p.nodes)
	p.queue, p.end = p.queue[:0], -1
	for i := range p.slots {
		if it.allowed[i] {
			p.relax(p.slots*(it.group+1)+i, -1, -1, it.cost[i])
		}
	}
	for head := 0; head < len(p.queue); head++ {
		node := p.queue[head]
		p.nodes[node].isQueued = false
		if !p.isPromising(node, p.nodes[node].cost) {
			continue
		}
		if node < p.slots {
			p.leaveSlot(node)
		} else {
			p.leavePair(node)
		}
	}
	for _, node := range p.queue {
		if c := p.nodes[node].cost; p.isPromising(node, c) {
			p.rest[node] = p.best.minus(c)
		}
	}
	return p.end, p.end >= 0
}

// isPromising reports whether a path that reaches a node at cost c may end cheaper than the best
// one.
func (p *placer) isPromising(node int, c cost) bool { return c.plus(p.rest[node]).less(p.best) }

// leavePair follows the edges of a pair: to the same group in other slots.
func (p *placer) leavePair(node int) {
	g, i := node/p.slots-1, node%p.slots
	c := p.nodes[node].cost
	for to, t := range p.transfers[g][i*p.slots : (i+1)*p.slots] {
		if t.item >= 0 {
			p.relax(p.slots*(g+1)+to, node, t.item, c.plus(t.cost))
		}
	}
}

// leaveSlot follows the edges of a slot: to each group that has an item there.
func (p *placer) leaveSlot(i int) {
	for g := range p.held {
		n := int64(len(p.held[g][i]))
		if n == 0 {
			continue
		}
		c := p.nodes[i].cost
		c[bySpread] -= (2*n - 1) * p.perWorker[i]
		p.relax(p.slots*(g+1)+i, i, -1, c)
	}
}

// relax stores a path to a node if it is cheaper than the best one so far. It follows the
// path to its nearest end at once, so that search soon knows which nodes to skip.
func (p *placer) relax(node, prev, item int, c cost) {
	n := &p.nodes[node]
	if n.isReached && !c.less(n.cost) {
		return
	}
	n.isReached, n.cost, n.prev, n.item = true, c, prev, item
	if !n.isQueued {
		n.isQueued = true
		p.queue = append(p.queue, node)
	}
	i := node % p.slots
	if node != i {
		c[bySpread] += (2*int64(len(p.held[node/p.slots-1][i])) + 1) * p.perWorker[i]
		p.relax(i, node, -1, c)
		return
	}
	c[byBalance] += max((2*p.load[i]+1)*p.perWorker[i], p.floor)
	if p.end < 0 || c.less(p.best) || c == p.best && i < p.end {
		p.end, p.best = i, c
	}
}
