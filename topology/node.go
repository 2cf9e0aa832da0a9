package topology

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/readers"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/state"
)

type kind uint8

const (
	inner kind = iota
	source
	sinkNode
)

// node is a node of the graph, without its types. An outlet adds its children.
type node struct {
	b       *Builder
	id      int // index in Builder.nodes, in the order of declaration
	kind    kind
	run     *graph.Node
	parents []*node
	stores  []*state.Decl
	awaits  *tableInfo    // of a join whose records wait; it is its last parent
	lookups []*state.Decl // the stores that the node only reads
	topicNode
	sourceKeys
	ordering
	tombstoneWays
	valueType     reflect.Type      // of the values that it sends
	joinedTable   *node             // the table of a join with a stream, or nil
	lookupTables  []*tableInfo      // tables whose rows the node reads
	copartitioned [][]*node         // groups whose topics must be co-partitioned
	nullKeys      bool              // records with a null key must reach the node
	passNulls     bool              // this filter must not drop null keys; set by Build
	onlyReads     bool              // see valueReaders
	hasKeyedState bool              // it is a processor with stores, and without PerTask
	mergesUpdates bool              // which updates of a row it skips depends on timing
	compared      *tableInfo        // the stored table that it sends, if a SkipUnchanged compares its rows
	outputs       map[string]output // of a processor, by name
	formats       formats           // see sendsOwn; nil for most nodes
	partOf        *node             // the operator whose results the node sends, or nil
	main          *node             // stands for all nodes of an operator with several stores or one clock; else nil
	updatesOf     *tableInfo        // the table, if the node is its Stream
	forRows       string            // the call that does the node's job for the rows of a table, or ""
}

// topicNode has what is set only for sources and sinks.
type topicNode struct {
	topic          *graph.Topic
	dynamic        bool // the records of this sink name their topics
	isPlain        bool // it is the source of a Stream.Repartition, which names no partitioner
	start          graph.Start
	load           graph.Load
	partitions     int                                           // requested for a repartition topic, or 0
	reader         func(*wiring)                                 // adds the operator of a source
	binds          func(ctx context.Context, topic string) error // binds the serdes
	hasPartitioner bool                                          // partitioned by a function of the user
	hasOwnTime     bool                                          // see graph.Input
	fillsTime      bool                                          // see FillTime
	isCaptured     bool                                          // see captured
	placeKey       func(k any, n int) int                        // byKey for a pointer to the key
	byKey          any                                           // the function of PartitionedByKey, or nil
	format         *serdes                                       // of a source; nil for a layout of kolk's own
	from           *node                                         // the sink that writes this repartition topic
	// partitionsLike is set for the internal topics of a foreign-key join: they have as many
	// partitions as the topic of this source.
	partitionsLike *node
	// owner is the store to which a repartition topic belongs. The topic has the version of the
	// store, and keeps its old name when the store is renamed. declared is the new name.
	owner    *state.Decl
	declared string
	tables   []*state.Decl // stores that are restored from the topic
	counted  bool          // only a Count reads the topic, which may have combined records
}

// fields is a node without its methods. Generic types embed it: Go would compile a wrapper of each
// promoted method for each of their instances.
type fields node

// outlet is a node with the operators that get its records.
type outlet struct {
	*fields
	node     *node
	types    types
	children []child
	around   func(w *wiring, receive any) any // wraps the call of the children; may be nil
}

// typedNode is an outlet with the types of the keys and values that it sends.
type typedNode[K comparable, V any] outlet

// types stands for the types of keys and values.
type types struct {
	key, value reflect.Type // *K and *V
	newPort    func() *operator.Port
}

//go:noinline
func typesOf[K comparable, V any]() types {
	return types{reflect.TypeOf((*K)(nil)), reflect.TypeOf((*V)(nil)), operator.NewPort[K, V]}
}

// child is a node that gets the records of an outlet. build returns its engine.Receive for a task.
type child struct {
	node  *node
	build func(*wiring) any
}

// wiring holds what is needed while the operators of one task are built.
type wiring struct {
	task *engine.Context
	// built is what is already built: Receives by outlet, table.take by tableInfo; and by node,
	// the CommitBuffer of an OnCommit, and the serde of a GroupedTable's keys.
	built         map[any]any
	input         int // the input whose reader is being built
	commitFlushes []commitFlush
	asSent        bool // new lookups still find an expired row until its delete has been sent
	isShared      bool // a later branch gets the same decoded values: see buildChild
	err           error
}

// read sets the reader of the present input.
func (w *wiring) read(r readers.Reader) { w.task.Readers().Register(w.input, r) }

// records returns the variable that says how many records the present one from a source stands for.
func (w *wiring) records(n *node) *int64 {
	type of struct{ source *node }
	if w.built[of{n}] == nil {
		one := int64(1)
		w.built[of{n}] = &one
	}
	return w.built[of{n}].(*int64)
}

// commitFlush is called before each commit, to send what an operator holds back until then.
type commitFlush struct {
	id    int
	flush func()
}

func (w *wiring) fail(err error) {
	if w.err == nil {
		w.err = err
	}
}

// number returns the label of a node. A node without a given name gets the next number. A node with
// a name uses up a number too, so that naming one node does not rename the others.
func (b *Builder) number(x *op, o settings) label {
	n := b.count
	b.count++
	if o.named {
		return x.named(o.name)
	}
	name := fmt.Sprintf("%s%010d", x.prefix, n)
	b.numbered[name] = true
	return x.named(name)
}

// nameByContent renames the nodes that only have a number, if they own a store or use a topic. The
// number changes when something is declared before the node. The name of the store or topic does
// not, so metrics and alerts go on.
func (b *Builder) nameByContent() {
	rename := func(n *node, name string) {
		if n == nil || !b.numbered[n.run.Name] {
			return
		}
		free := name
		for i := 2; b.names[free] != nil; i++ {
			free = fmt.Sprintf("%s-%d", name, i)
		}
		delete(b.names, n.run.Name)
		b.names[free], n.run.Name = n, free
	}
	for _, s := range b.stores {
		if s.node != nil && s.node.kind != sinkNode { // a sink with contributions is named after its topic
			rename(s.node, s.decl.Name)
		}
	}
	for _, n := range b.nodes {
		topic := ""
		if n.topic != nil {
			if topic = n.topic.Name; n.topic.Repartition {
				topic += "-repartition"
			}
		}
		switch n.kind {
		case source:
			rename(n, topic+"-source")
		case sinkNode:
			rename(n, topic+"-sink")
		case inner:
			for _, d := range n.stores {
				if !slices.Contains(n.lookups, d) {
					rename(n, d.Name)
				}
			}
			// The user has not declared a node that turns a table into a stream, so it has no name.
			if strings.HasPrefix(n.run.Name, opToStream.prefix) && !b.numbered[n.parents[0].run.Name] {
				rename(n, n.parents[0].run.Name+"-stream")
			}
		}
	}
	b.setAliases()
}

// numberPart is number for one of several nodes of an operator: a given name gets an ending.
func (b *Builder) numberPart(x *op, ending string, o settings) label {
	o.name += ending
	return b.number(x, o)
}

// add adds a node to the graph.
//
//go:noinline
func add[K comparable, V any](b *Builder, l label, o settings, parents ...*node) *typedNode[K, V] {
	return (*typedNode[K, V])(b.addOutlet(typesOf[K, V](), l, o, parents...))
}

func (b *Builder) addOutlet(t types, l label, o settings, parents ...*node) *outlet {
	name := l.name
	n := &node{b: b, id: len(b.nodes), parents: parents,
		run: &graph.Node{Name: name, Traits: l.op.traits, Place: o.place, OnError: o.onError, OnDrop: o.onDrop}}
	n.op, n.run.Operator, n.valueType = l.op, l.op.kind(), t.value.Elem()
	n.run.OnlyMaps = n.run.OnlyMaps && t.value.Elem().Kind() != reflect.Pointer // nil is null
	n.onlyReads = slices.Contains(valueReaders, l.op)
	if b.built != nil {
		b.faults.add(n.id, name, "it was declared after Build", "declare everything first, then call Build", o.place)
	}
	if problem := badName(name); problem != "" {
		n.fault(problem, nameRemedy)
	} else if first := b.names[name]; first != nil && !o.derived {
		n.fault("the name is taken by the node at "+first.run.Place, "give one of them another name")
	} else {
		b.names[name] = n
	}
	if problem, remedy := state.BadKeyType(t.key.Elem()); problem != "" {
		n.fault(problem, remedy)
	}
	b.nodes = append(b.nodes, n)
	return &outlet{fields: (*fields)(n), node: n, types: t}
}

//go:noinline
func (n *node) fault(problem, remedy string) {
	n.b.faults.add(n.id, n.run.Name, problem, remedy, n.run.Place)
}

// needs reports a fault if the user passed no function.
//
//go:noinline
func (n *node) needs(given bool) {
	if !given {
		n.fault("the function is nil", "give a function")
	}
}

// attach adds a child to p. build builds the child's operator, once per task.
//
//go:noinline
func (p *outlet) attach(n *node, build func(*wiring) any) {
	if p.b.built == nil {
		p.children = append(p.children, child{n, build})
	}
}

//go:noinline
func (p *typedNode[K, V]) attach(n *node, build func(*wiring) engine.Receive[K, V]) {
	(*outlet)(p).attach(n, func(w *wiring) any { return build(w) })
}

// receive returns the function to which the operator of p passes its results. The function calls
// the children of p. It is built once per task, because merged streams share it.
func (p *outlet) receive(w *wiring) any {
	if r, ok := w.built[p]; ok {
		return r
	}
	children := make([]operator.Child, len(p.children))
	for i, child := range p.children {
		children[i].Receive = p.buildChild(w, i)
		children[i].RecordsIn = w.task.Drops().Node(child.node.run).RecordsIn()
		if (len(children) > 1 || p.kind == source) && w.task.MayReenter() {
			children[i].Parent, children[i].Node = p.node.run, child.node.run
		}
	}
	port := p.types.newPort()
	r := p.fanOut(w, port, children)
	if p.around != nil {
		r = p.around(w, r)
	}
	if p.formats != nil {
		key, value := p.formats()
		r = port.Sending(w.task, cmp.Or(p.partOf, p.node).run, key, value, r)
	}
	w.built[p] = r
	return r
}

//go:noinline
func (p *typedNode[K, V]) receive(w *wiring) engine.Receive[K, V] {
	return (*outlet)(p).receive(w).(engine.Receive[K, V])
}

// addOperator adds an operator without state. build makes the operator from f, the user's function.
func addOperator[K comparable, V any, K2 comparable, V2, F any](
	from *typedNode[K, V], what *op, o settings, given bool, f F,
	build func(*engine.Context, *graph.Node, F, engine.Receive[K2, V2]) engine.Receive[K, V],
) *typedNode[K2, V2] {
	out := add[K2, V2](from.b, from.b.number(what, o), o, from.node)
	out.node.needs(given)
	from.attach(out.node, func(w *wiring) engine.Receive[K, V] { return build(w.task, out.run, f, out.receive(w)) })
	return out
}

// isAfter reports whether n is o or comes after o, without a topic in between.
func (n *node) isAfter(o *node) bool {
	return n == o || slices.ContainsFunc(n.releasedParents(), func(p *node) bool { return p.isAfter(o) })
}

// reads connects a store that n only reads.
//
//go:noinline
func (n *node) reads(d *state.Decl) {
	if !slices.Contains(n.stores, d) {
		n.stores, n.lookups = append(n.stores, d), append(n.lookups, d)
	}
}

// uses connects a store that n writes.
//
//go:noinline
func (n *node) uses(d *state.Decl) {
	if !slices.Contains(n.stores, d) {
		n.stores = append(n.stores, d)
	}
}

// releasedParents returns the parents by which stored formats and the faults of Build go. For a
// join that waits for a cogroup, the releases have counted only its first input.
func (n *node) releasedParents() []*node {
	if n.awaits == nil {
		return n.parents
	}
	return append(slices.Clone(n.parents[:len(n.parents)-1]), n.awaits.node)
}

// sources returns the source nodes from which n gets its records, without a topic in between.
func (n *node) sources() []*node {
	out := graph.Walk((*node).releasedParents, n)
	out = slices.DeleteFunc(out, func(n *node) bool { return n.kind != source })
	slices.SortFunc(out, func(a, b *node) int { return a.id - b.id })
	return out
}

// sourcesOf returns the sources of each node of a group, in order. A source may be there twice.
func sourcesOf(group []*node) (all []*node) {
	for _, n := range group {
		all = append(all, n.sources()...)
	}
	return all
}
