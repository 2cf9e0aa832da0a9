package topology

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
)

// Build checks the topology. If there are mistakes, the error is of type Faults and has all of
// them. After a Build without faults nothing more can be declared, and Build returns the same
// Topology again.
func (b *Builder) Build() (*Topology, error) {
	switch {
	case b.built == nil:
	case len(b.faults) > 0: // declared after Build
		return nil, b.faults.sorted()
	default:
		return b.built, nil
	}
	declared, noticed := slices.Clone(b.faults), slices.Clone(b.notices)
	defer func() { b.faults, b.notices = declared, noticed }()
	if len(b.nodes) == 0 && len(b.faults) == 0 {
		b.faults.add(0, "topology", "nothing was declared", "begin with Builder.Stream or Builder.Table", caller())
	}
	b.routeTombstones()
	b.decideTables()
	b.connectContributions()
	b.placeKeys()
	b.nameByContent()
	for _, check := range b.later {
		check()
	}
	b.checkJSONWindows()
	b.checkStores()
	b.checkInternalTopics()
	if len(b.faults) > 0 {
		return nil, b.faults.sorted()
	}
	defer func(declared int) {
		if b.built == nil {
			b.removeSortingTopics(declared)
		}
	}(len(b.nodes))
	b.planSorting()
	t := &Topology{subTopologies: b.subTopologies(), version: b.version}
	g := &graph.Graph{IsOrdered: b.strict != nil}
	for i, p := range t.subTopologies {
		if x := b.globalOf(p); x != nil {
			t.subTopologies[i].global = true
			g.Globals = append(g.Globals, x.run(p))
			continue
		}
		g.Subs = append(g.Subs, b.sub(i, p))
	}
	for _, n := range b.nodes {
		g.DeadLetters = deadLetters(g.DeadLetters, n.run)
	}
	b.groupStores()
	b.markRowKeys()
	b.markSorting(g)
	g.LinkTopics()
	g.ListDownstream()
	b.awaitRows(g)
	g.PlanOrder()
	if b.strict != nil {
		g.MakeStrict(b.strict)
		b.refuseMistakes(g)
	}
	b.checkUpdatesAsEvents()
	if len(b.faults) > 0 {
		return nil, b.faults.sorted()
	}
	g.Bind, g.Notices = b.binds(), slices.Concat(b.notices, b.keptDeletedRows())
	graph.SetGraph(&t.built, g)
	b.built = t
	return t, nil
}

// binds returns the functions that bind the serdes of all topics and stores.
func (b *Builder) binds() (all []func(context.Context, string) error) {
	seen := make(map[*state.Decl]bool)
	for _, n := range b.nodes {
		if n.binds != nil {
			all = append(all, func(ctx context.Context, app string) error { return n.binds(ctx, n.topic.Full(app)) })
		}
		for _, d := range n.stores {
			if d.Bind == nil || seen[d] || b.globalStore(d) {
				continue
			}
			seen[d] = true
			all = append(all, func(ctx context.Context, app string) error {
				_, err := d.Bind(ctx, graph.Changelog(app, d))
				return err
			})
		}
	}
	return all
}

// globalStore reports whether the store belongs to a global table. Such a store binds its serdes
// when it is opened.
func (b *Builder) globalStore(d *state.Decl) bool {
	return slices.ContainsFunc(b.globals, func(g *global) bool { return g.decl == d })
}

// checkInternalTopics sets the names and versions of repartition topics, and reports names that are
// used twice.
func (b *Builder) checkInternalTopics() {
	first := make(map[string]*node)
	for _, n := range b.nodes {
		if n.kind != source || !n.topic.Repartition {
			continue
		}
		n.topic.Version = b.version
		if n.owner != nil {
			n.topic.Version, n.topic.Name = n.owner.Version, n.owner.Before(n.declared)
		}
		if problem := badName(n.topic.Name); problem != "" {
			b.faults.add(n.id, n.topic.Name, problem, nameRemedy, n.run.Place)
			continue
		}
		full := n.topic.Full("")
		if previous := first[full]; previous != nil {
			b.faults.add(n.id, n.topic.Name,
				"two repartition topics have this name; the other is declared at "+previous.run.Place,
				"give one of them another name", n.run.Place)
			continue
		}
		first[full] = n
	}
	for _, n := range b.nodes {
		for _, group := range n.copartitioned {
			b.checkPartitions(n, group)
			b.checkPartitioners(n, group)
		}
	}
}

// checkPartitions reports repartition topics that must have the same number of partitions, but were
// declared with different numbers.
func (b *Builder) checkPartitions(n *node, group []*node) {
	var wants *node
	for _, s := range sourcesOf(group) {
		switch {
		case s.partitions == 0:
		case wants == nil:
			wants = s
		case wants.partitions != s.partitions:
			n.fault(fmt.Sprintf("its inputs must have equal numbers of partitions, but %s is to have %d and %s is to have %d",
				wants.topic.Name, wants.partitions, s.topic.Name, s.partitions),
				"give both the same Partitions")
		}
	}
}

// checkPartitioners reports a join where some topics are PartitionedBy a function and others are
// not.
func (b *Builder) checkPartitioners(n *node, group []*node) {
	var own, usual *node
	for _, s := range sourcesOf(group) {
		switch by := s.placedBy(); {
		case by.hasPartitioner:
			own = s
		case usual != nil && usual.placedBy().hash != by.hash:
			odd := by
			if by.hash == graph.Java {
				odd = usual.placedBy()
			}
			remedy := "add .Repartitioned() to the Topic of " + odd.topic.Name
			if stream, change := n.streamRemedy(); stream != nil {
				remedy = change
			} else if odd.topic.Repartition {
				remedy = "give both the same partitioner, with RepartitionAs or PartitionedAs"
			}
			n.fault(fmt.Sprintf("its inputs must be co-partitioned, but %s and %s have different partitioners",
				usual.topic.Name, s.topic.Name), remedy)
		default:
			usual = s
		}
	}
	if own != nil && usual != nil {
		remedy := "give both topics PartitionedBy, or put Repartition or RepartitionBy before it on one side, or add " +
			".Repartitioned() to the Topic with the partitioner"
		if stream, change := n.streamRemedy(); stream == usual {
			if remedy = change; !stream.isPlain {
				remedy += ", or declare its partitioner too if both topics have the same one"
			}
		}
		n.fault(fmt.Sprintf("its inputs must be partitioned alike, but %s has a partitioner of its own and %s is "+
			"partitioned by hash of the key", own.topic.Name, usual.topic.Name), remedy)
	}
}

// subTopology is a sub-topology: nodes that are connected without a topic in between.
type subTopology struct {
	nodes  []*node
	stores []*state.Decl
	global bool // it is a global table
}

// subTopologies divides the graph into sub-topologies. They are numbered in the order of
// declaration, as in Kafka Streams. Nodes that use the same store are in the same sub-topology.
func (b *Builder) subTopologies() []subTopology {
	root := make([]int, len(b.nodes))
	for i := range root {
		root[i] = i
	}
	find := func(i int) int {
		for root[i] != i {
			root[i] = root[root[i]]
			i = root[i]
		}
		return i
	}
	user := make(map[*state.Decl]int)
	for _, n := range b.nodes {
		for _, p := range n.parents {
			root[find(n.id)] = find(p.id)
		}
		for _, d := range n.stores {
			if first, ok := user[d]; ok {
				root[find(n.id)] = find(first)
			} else {
				user[d] = n.id
			}
		}
	}
	versioned := make(map[*state.Decl]*state.Decl)
	var parts []subTopology
	index := make(map[int]int)
	for _, n := range b.nodes {
		i, ok := index[find(n.id)]
		if !ok {
			i = len(parts)
			index[find(n.id)] = i
			parts = append(parts, subTopology{})
		}
		p := &parts[i]
		p.nodes = append(p.nodes, n)
		for _, d := range n.stores {
			// The user may use the same store in another topology, so its declaration must not
			// change.
			if placement := b.placement(d); d.Version == 0 && b.version > 0 || placement != "" {
				if versioned[d] == nil {
					next := *d
					next.Version, next.Placement = cmp.Or(d.Version, b.version), placement
					versioned[d] = &next
				}
				d = versioned[d]
			}
			if !slices.Contains(p.stores, d) {
				p.stores = append(p.stores, d)
			}
		}
	}
	return parts
}

// sub returns a sub-topology for the engine.
func (b *Builder) sub(id int, p subTopology) *graph.Sub {
	s := &graph.Sub{ID: id, Stores: p.stores, Rounds: p.rounds()}
	input := make(map[*node]int)
	for _, n := range p.nodes {
		if !slices.Contains(s.Nodes, n.run) {
			s.Nodes = append(s.Nodes, n.run)
			n.run.Lookups = nil // a Build that was refused may have set them
		}
		n.run.Parents = runs(n)
		for _, d := range n.lookups {
			n.run.Lookups = append(n.run.Lookups, d.Name)
		}
		for _, d := range n.stores {
			if n.run.WrittenStore == "" && !slices.Contains(n.lookups, d) && !d.Layout.HasContributions {
				n.run.WrittenStore = d.Name
			}
		}
		switch n.kind {
		case source:
			input[n] = len(s.Inputs)
			s.Inputs = append(s.Inputs,
				&graph.Input{Topic: *n.readTopic(), Node: n.run, Partitions: int32(n.partitions), Start: n.start})
		case sinkNode:
			s.Outputs = append(s.Outputs, &graph.Output{Topic: *n.topic, Node: n.run, Dynamic: n.dynamic,
				IfCompacted: n.lostDeletesIfCompacted()})
		}
	}
	for _, n := range p.nodes {
		for _, group := range n.copartitioned {
			var inputs []int
			for _, src := range sourcesOf(group) {
				if !slices.Contains(inputs, input[src]) {
					inputs = append(inputs, input[src])
				}
			}
			if len(inputs) > 1 {
				s.Copartitioned = append(s.Copartitioned, graph.Copartition{Node: n.run, Inputs: inputs})
			}
		}
	}
	for n, i := range input {
		if n.partitionsLike != nil {
			s.Inputs[i].Follows = s.Inputs[input[n.partitionsLike]]
		}
		s.Inputs[i].HasPartitioner, s.Inputs[i].HasOwnTime = n.hasPartitioner, n.hasOwnTime
		s.Inputs[i].IsCaptured, s.Inputs[i].Load, s.Inputs[i].FillsTime = n.isCaptured, n.load, n.fillsTime
		// kolk itself writes repartition topics, so they can only differ from other topics.
		s.Inputs[i].ChecksPartitions = !n.topic.Repartition && (s.Stateful() || len(s.Copartitioned) > 0) ||
			(len(n.peers) > 1 || n.copiesKeys()) && n.spellingStore() != nil
	}
	b.feeds(s, p, input)
	s.Folder = folderName(p)
	sources := make([]*node, len(s.Inputs))
	for n, i := range input {
		sources[i] = n
	}
	tables := b.storedTables(s)
	s.Build = func(t *engine.Context) error { return wire(t, sources, tables) }
	return s
}

// feeds sets, for each input, the stores and outputs that its records can change.
func (b *Builder) feeds(s *graph.Sub, p subTopology, input map[*node]int) {
	for _, in := range s.Inputs {
		in.Stores, in.Outputs = []int{}, []int{}
	}
	for _, n := range p.nodes {
		for _, src := range n.sources() {
			in := s.Inputs[input[src]]
			for i, d := range s.Stores {
				if n.changes(d) && !slices.Contains(in.Stores, i) {
					in.Stores = append(in.Stores, i)
				}
			}
			for i, o := range s.Outputs {
				if o.Node == n.run && !slices.Contains(in.Outputs, i) {
					in.Outputs = append(in.Outputs, i)
				}
			}
		}
	}
}

// changes reports whether a node writes a store, and does not only read it.
func (n *node) changes(d *state.Decl) bool {
	return slices.ContainsFunc(n.stores, func(x *state.Decl) bool {
		return x.Name == d.Name && !slices.Contains(n.lookups, x)
	})
}

// rounds returns graph.Sub.Rounds.
func (p *subTopology) rounds() []int {
	out := make([]int, len(p.stores))
	first := make(map[*node]int)                 // the first round after those of all stores downstream
	for _, n := range slices.Backward(p.nodes) { // a node is declared after its parents
		after := first[n]
		for i, d := range p.stores {
			if !n.changes(d) {
				continue
			}
			round := first[n]
			if d.Kind == "timers" { // a timer may be gone only when what it has written is there
				round++
			}
			out[i], after = max(out[i], round), max(after, round+1)
		}
		for _, parent := range n.parents {
			first[parent] = max(first[parent], after)
		}
	}
	return out
}

// runs returns the parents of a node for the engine.
func runs(n *node) (out []*graph.Node) {
	for _, p := range n.parents {
		if p.run != n.run {
			out = append(out, p.run)
		}
	}
	return out
}

// folderName returns a name that identifies a sub-topology, even if other sub-topologies change. It
// is the first, in alphabetical order, of the names of its stores. Without stores, it is the first
// of its source topics.
func folderName(p subTopology) string {
	var names []string
	for _, d := range p.stores {
		if !d.Layout.HasContributions { // an upgrade adds it
			names = append(names, d.Full())
		}
	}
	if len(names) == 0 {
		for _, n := range p.nodes {
			if n.kind == source {
				names = append(names, n.readTopic().Full(""))
			}
		}
	}
	return slices.Min(names)
}

// wire builds the operators of a task, starting from its sources.
func wire(t *engine.Context, sources []*node, tables map[string]*tableInfo) error {
	w := &wiring{task: t, built: make(map[any]any)}
	for i, in := range t.Sub.Inputs {
		w.input = i
		sources[slices.Index(t.Sub.Inputs, cmp.Or(in.Match.Anchor, in))].reader(w)
	}
	// An OnCommit may send its rows to another one, or to HotKeys. So all are flushed in the order of
	// declaration.
	slices.SortFunc(w.commitFlushes, func(a, b commitFlush) int { return a.id - b.id })
	for _, h := range w.commitFlushes {
		t.BeforeCommit(h.flush)
	}
	t.Stores().Edits().OnEdited(func(store string, e state.Edit) { tables[store].sendEdit(w, e) })
	return w.err
}

func deadLetters(all []string, n *graph.Node) []string {
	policies := []graph.Policy{n.OnError}
	for _, rule := range n.OnDrop {
		policies = append(policies, rule.Policy)
	}
	for _, p := range policies {
		if p.Kind == graph.DeadLetter && !slices.Contains(all, p.Topic) {
			all = append(all, p.Topic)
		}
	}
	return all
}
