//go:build scenarios

package catalog

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"github.com/kolkstreams/kolk/topology"
)

// Growth says which inputs get more partitions between two bursts.
type Growth struct {
	Topics   []string // several if they are co-partitioned with a table
	From, To int
	Burst    int // the first whose keys are placed by the new count
	// AwaitsCommit says that all earlier records of the topics must be committed first. Otherwise the
	// records of a key may change their order, and a table would keep the older row.
	AwaitsCommit bool
	// IsStream says that Hooks.Repartitions applies. HasState says that state or a join sits directly
	// on the topics, so that the unchanged build cannot resume.
	IsStream, HasState bool
	IsGlobal           bool
	HasChangelog       bool // some of that state has a changelog topic of its own
}

// Grows reports whether an input of the case gets more partitions.
func (c *Case) Grows() bool {
	return c.growthBurst() > 0 && slices.ContainsFunc(c.nodes, (*node).grows)
}

func (c *Case) growthBurst() int {
	return slices.IndexFunc(c.Bursts, func(b Burst) bool { return b.followsGrowth })
}

func (n *node) grows() bool { return n.growsTo > 0 }

// mayBeReordered reports whether a key's records from before and after a growth can overtake each
// other on their way to the node.
func (n *node) mayBeReordered() bool {
	return n.follows(func(m *node) bool { return m.grows() && m.out == aStream && m.chance("unread records", 2) })
}

// Growth returns the zero value unless the case grows.
func (c *Case) Growth() (g Growth) {
	for _, n := range c.nodes {
		if !n.grows() {
			continue
		}
		g.Topics = append(g.Topics, n.input())
		g.From, g.To, g.Burst = n.width, n.growsTo, c.growthBurst()
		g.IsGlobal = n.out == aGlobal
		g.IsStream = n.out == aStream && !n.has(viaTopic) && len(g.Topics) == 1
		if sub := c.subOf(n); sub != nil {
			g.HasState, g.HasChangelog = sub.needsCounts, sub.hasChangelog
		}
		g.AwaitsCommit = !n.mayBeReordered()
	}
	if g.HasState && !g.IsStream { // for a multiple, savepoint catch-up keeps the order
		g.AwaitsCommit = g.To%g.From != 0
	}
	return g
}

// subTopology is what a growth must know of one.
type subTopology struct {
	needsCounts  bool     // it has state, or co-partitioned inputs
	hasChangelog bool     // other than an input topic
	fixedInputs  []string // all but the repartition topics whose counts follow from others
}

// Growing returns a case with the operators of c and new input, during which a topic grows. It has
// no MaxIdle or CloseIdle, because the growth may delay a burst.
func (c *Case) Growing(r *rand.Rand) *Case {
	d := &drawing{Rand: r, partitions: oneOf(r, 2, 2, 2, 3, 4), choices: c.draft().choices}
	d.isStrict, d.maxDelay = c.IsStrict, c.MaxDelay
	g := &Case{IsStrict: c.IsStrict, MaxDelay: c.MaxDelay, partitions: d.partitions, isLive: c.isLive}
	for i := range d.choices {
		d.choices[i].isWide = true // so that each partition has keys, whatever the count
	}
	for !g.chooseGrowth(d) {
		first := len(d.choices)
		if !d.try(func() { d.addWindow(d.chain(-1, "Builder.Stream")) }) {
			d.choices, first = nil, 0
		}
		for i := first; i < len(d.choices); i++ {
			d.choices[i].isWide = true
		}
	}
	g.link(d.choices)
	(&writer{Case: g, Rand: r}).writeGrowing()
	g.link(d.choices) // the writer has changed the widths
	g.derive()
	return g
}

// chooseGrowth marks the choices whose topics grow, and reports whether there are any.
func (c *Case) chooseGrowth(d *drawing) bool {
	c.link(d.choices)
	for _, i := range d.Perm(len(c.nodes)) {
		n := c.nodes[i]
		if !n.canGrow() {
			continue
		}
		together, to := []*node{n}, n.width+1+d.IntN(mostPartitions-n.width)
		if n.out != aStream && !n.has(viaTopic) {
			together, to = c.growWith(n), 2*n.width
		}
		if together == nil || to > mostPartitions {
			continue
		}
		if n.out.isTable() && !n.has(viaTopic) && !n.isForeign {
			to -= d.IntN(2) // then its state goes to the next multiple
		}
		for _, m := range together {
			d.choices[m.index].growsTo = to
		}
		return true
	}
	return false
}

// canGrow leaves out unknown partitioners, which are a stated limit. A pattern, and a topic that is
// a changelog, would need changes of the program that Hooks does not offer.
func (n *node) canGrow() bool {
	isUnknown := n.isForeign && !n.uses("PartitionedAs")
	return n.isSource() && n.name != "Builder.StreamMatching" && !n.uses("SourceIsChangelog") && !isUnknown
}

// growWith returns the sources that must grow together with a table. It returns nil if a savepoint
// cannot move the state without a change of the program.
func (c *Case) growWith(table *node) (all []*node) {
	if table.out == aGlobal {
		return []*node{table}
	}
	hasPartitioner := func(n *node) bool { return n.name == "Stream.RepartitionBy" || n.uses("PartitionedBy") }
	if slices.ContainsFunc(c.nodes, hasPartitioner) {
		return nil
	}
	for _, name := range c.subOf(table).fixedInputs {
		i := slices.IndexFunc(c.nodes, func(n *node) bool { return n.input() == name && n.canGrow() })
		if i < 0 {
			return nil
		}
		all = append(all, c.nodes[i])
	}
	return all
}

// writeGrowing draws bursts that each begin after the newest time of all partitions. So no record
// is late, wherever the partitions meet after the growth.
func (w *writer) writeGrowing() {
	bursts, most := 4+w.IntN(7), mostRecords
	if w.isLive {
		bursts = 16
	}
	if w.JoinsPairs() {
		bursts, most = 4, mostPaired
	}
	growth, now := bursts/2+w.IntN(2)-1, int64(liveEpoch)
	for i := range bursts {
		b := Burst{Pause: ms(oneOf[int64](w.Rand, 100, 500, 1000, 3000, 12_000)), followsGrowth: i == growth}
		partitions := 0
		for _, n := range w.nodes {
			if n.grows() && i == growth {
				n.width = n.growsTo
			}
		}
		w.eachPartition(func(*node, int) { partitions++ })
		w.floor = max(epoch, newestOf(^sources(0), &w.newest))
		w.eachPartition(func(n *node, p int) {
			if w.isLive {
				b.Pause = ms(3 * grid)
				w.put(&b, n, p, w.keyIn(n, p), now)
				return
			}
			count := w.IntN(2 + min(10, 2*most/bursts/partitions))
			if i == 0 { // so each task has an offset before the growth
				count = max(1, count)
			}
			w.append(&b, n, p, w.floor, count)
		})
		w.Bursts = append(w.Bursts, b)
		now += 3 * grid
	}
	w.Bursts[0].Pause = 0
	w.end = newestOf(^sources(0), &w.newest)/grid*grid + 2*w.slack + 120*grid
	if !w.isLive && w.IntN(6) > 0 {
		w.goOn(allGoOn)
	}
}

// finestCount returns the most partitions that state can have. A restore spreads it over a multiple
// of its count, and a task's clock then sees fewer records.
func (c *Case) finestCount() int {
	for _, n := range c.nodes {
		isTable := n.out.isTable() && !n.has(viaTopic)
		if n.growsTo == 2*c.partitions || n.grows() && isTable {
			return 2 * c.partitions
		}
	}
	return c.partitions
}

// toOldPartitions sends the records of a grown stream to the partitions that have their state.
func (s site) toOldPartitions(all stream, name string) stream {
	name, count := cmp.Or(name, "grown-"+s.id), topology.Partitions(s.width)
	if s.isForeign {
		return all.RepartitionAs(name, topology.Librdkafka, count)
	}
	return all.Repartition(name, count)
}
