package topology

import (
	"fmt"
	"reflect"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
)

// Builder collects the declarations of a topology. Make one with New. Its methods do not panic or
// return errors: Build reports all mistakes. A Builder is not safe for concurrent use.
type Builder struct {
	nodes    []*node
	names    map[string]*node
	numbered map[string]bool   // the names that number has made
	prefixes map[string]string // what number was given, by name
	count    int               // next number for the name of a node
	version  int
	defaults map[reflect.Type]registered
	topics   map[string]*topicUse
	sources  map[string]any // *origin by topic
	tables   []*tableInfo
	stores   []*storeRef
	globals  []*global
	checked  map[*state.Decl]bool // stores declared by the user that Build will check
	later    []func()             // checks that need the whole graph
	faults   faults
	built    *Topology // set by the first Build without faults
}

type registered struct {
	serde any
	place string
}

// New returns an empty Builder.
func New() *Builder {
	return &Builder{
		names: make(map[string]*node), numbered: make(map[string]bool), defaults: make(map[reflect.Type]registered),
		topics: make(map[string]*topicUse), sources: make(map[string]any), checked: make(map[*state.Decl]bool),
		prefixes: make(map[string]string),
	}
}

// Version sets a version for the state of the whole topology. Increase it when the meaning of the
// state has changed. It applies to all stores without a store.Version of their own, and to
// repartition topics that belong to no store. It is part of the fingerprint. n is at least 1.
func (b *Builder) Version(n int) {
	b.open("Version")
	if n < 1 {
		b.faults.add(len(b.nodes), "Version", fmt.Sprintf("version %d", n),
			"count versions from 1; leave Version out for names without a suffix", caller())
		return
	}
	b.version = n
}

// Default registers the serde for all streams whose type T comes from a function. It may be called
// before or after the streams are declared. Build reports a fault if there are two different serdes
// for one type.
func (b *Builder) Default[T any](s serde.Serde[T]) {
	b.open("Default")
	t, place := reflect.TypeFor[T](), caller()
	if s == nil {
		b.faults.add(len(b.nodes), "Default", fmt.Sprintf("the serde for %v is nil", t), "give a serde", place)
		return
	}
	if first, ok := b.defaults[t]; ok && !serde.Same(first.serde, s) {
		b.faults.add(len(b.nodes), "Default",
			fmt.Sprintf("a second serde for %v; the first is registered at %s", t, first.place),
			"register one, and set the other with WithKey or WithValue where it is wanted", place)
		return
	}
	b.defaults[t] = registered{s, place}
}

// open reports a fault if Build has already returned a Topology.
func (b *Builder) open(method string) {
	if b.built != nil {
		b.faults.add(len(b.nodes), method, "it was called after Build", "declare everything first, then call Build", caller())
	}
}

// topicSource is the source of a topic. All streams and tables of the topic share it.
type topicSource[K comparable, V any] struct {
	*fields
	node      *node
	topic     Topic[K, V]
	opts      settings
	receivers []func(*wiring, serde.Serde[V]) operator.SourceReceive[K, V]
	events    bool // a stream already reads the topic
}

// sourceOf returns the source of a topic. The first call for a topic creates it. The result is nil,
// and Build reports a fault, if the topic is already read with other types.
func sourceOf[K comparable, V any](b *Builder, t Topic[K, V], o settings) *topicSource[K, V] {
	at := len(b.nodes)
	use(b, at, t, o.place)
	if previous, ok := b.sources[t.name]; ok {
		b.count++
		src, ok := previous.(*topicSource[K, V])
		if ok && !src.opts.same(o) {
			b.faults.add(at, t.name, "the topic is read with other options than at "+src.run.Place,
				"it is read once for all its readers: give all of them the same From, FillTime, OnError, OnDrop and Named", o.place)
		}
		if ok && !reflect.DeepEqual(src.topic.repartitioned, t.repartitioned) {
			b.faults.add(at, t.name, "the topic is read with another Repartitioned than at "+src.run.Place,
				"declare the Topic once, in a variable, and use it in both places", o.place)
		}
		return src
	}
	src := newSource(b, t, o).repartition()
	b.sources[t.name] = src
	return src
}

func newSource[K comparable, V any](b *Builder, t Topic[K, V], o settings) *topicSource[K, V] {
	p := add[K, V](b, b.number("KSTREAM-SOURCE-", o), o)
	p.kind, p.start, p.topic, p.hasPartitioner = source, o.start, &engine.Topic{Name: t.name}, t.partition != nil
	p.hasOwnTime = t.timed != nil
	_, p.isCaptured = t.value.(captured)
	if t.byKey != nil {
		p.byKey = t.byKey
	}
	p.hash = engine.KeyHashOf(t.topicCodecs)
	p.run.Serdes = serdesOf(t)
	p.node.setKeys(codec[K]{s: t.key})
	src := &topicSource[K, V]{fields: p.fields, node: p.node, topic: t, opts: o}
	p.reader, p.binds = src.wire, tryBind(&t.key, &t.value, serde.Reads)
	return src
}

func serdesOf[K comparable, V any](t Topic[K, V]) *engine.Serdes {
	return &engine.Serdes{Key: &t.key, Value: &t.value, Partition: t.topicCodecs.Partition,
		Hash: engine.KeyHashOf(t.topicCodecs)}
}

func (s *topicSource[K, V]) wire(w *wiring) {
	in := w.task.Sub.Inputs[w.input]
	if in.Pattern != nil { // an anchor has no records, but the operators are needed without any match too
		for _, take := range s.receivers {
			take(w, s.topic.value)
		}
		return
	}
	full := in.Name
	if s.origin != nil {
		full = s.origin.topic.Name
	}
	key, err := operator.BindSerde(w.task, s.topic.key, full, true, serde.Reads)
	if err != nil {
		w.fail(err)
		return
	}
	value, err := operator.BindSerde(w.task, s.topic.value, full, false, serde.Reads)
	if err != nil {
		w.fail(err)
		return
	}
	receivers := make([]operator.SourceReceive[K, V], len(s.receivers))
	for i, take := range s.receivers {
		receivers[i] = take(w, value)
	}
	reader := operator.NewSource(w.task, s.run, key, value, s.topic.timeOf(), receivers)
	if len(s.tables) > 0 {
		log := engine.Changelog(w.task.Env().App, s.tables[0])
		key, err := operator.BindSerde(w.task, s.topic.key, log, true, serde.Owns)
		w.fail(err)
		value, err := operator.BindSerde(w.task, s.topic.value, log, false, serde.Owns)
		w.fail(err)
		reader.WriteRows(key, value)
	}
	if s.opts.fillTime {
		reader.FillTime()
	}
	w.read(checkKeys(w, s.node, reader, s.topic.partitionOf()))
}

// Stream reads a topic as a stream of records. Records with a null value are dropped and counted as
// "null_value", unless the serde is serde.Optional. See the package comment for the types that a
// key may have.
//
// If several streams and tables use the same topic, it is still read only once. Each record goes to
// them in the order in which they were declared. So if a stream is joined with a table of the same
// topic, declare the table first: then each record finds its own row. A null value deletes the row
// of the table and does not reach the stream. Build reports a fault if the options differ.
func (b *Builder) Stream[K comparable, V any](t Topic[K, V], opts ...SourceOption) Stream[K, V] {
	src := sourceOf(b, t, gather(b, opts))
	if src == nil {
		return Stream[K, V]{}
	}
	return src.stream()
}

func (s *topicSource[K, V]) stream() Stream[K, V] {
	out := &typedNode[K, V]{fields: s.fields, node: s.node}
	counts := !s.events
	s.events = true
	s.receivers = append(s.receivers, func(w *wiring, value serde.Serde[V]) operator.SourceReceive[K, V] {
		return operator.ToStream(w.task, s.run, value, counts, out.receive(w))
	})
	c, v := codec[K]{s: s.topic.key, from: s.node}, codec[V]{s: s.topic.value, from: s.node}
	return Stream[K, V]{&stream[K, V]{at: out, key: c, value: v, fromKey: &c, fromValue: &v}}
}

// Table reads a topic as a table with the latest value of each key. A null value deletes the row.
// Records with a null key are dropped and counted. The same topic can also be read as a stream; see
// Stream.
//
// The rows are stored, under name, only if something needs them: a join, a grouping, Changes,
// Store, or a TTL.
func (b *Builder) Table[K comparable, V any](
	name string, t Topic[K, V], bound store.Bound, opts ...TableOption,
) Table[K, V] {
	o := gather(b, opts)
	forSource := o
	forSource.name, forSource.named = "", false // the name is for the table's node
	src := sourceOf(b, t, forSource)
	if src == nil {
		return Table[K, V]{}
	}
	out := add[K, operator.Change[V]](b, b.number("KTABLE-SOURCE-", o), o, src.node)
	key, value := codec[K]{s: t.key, from: src.node}, codec[V]{s: t.value, from: src.node}
	rows := declare[K, V](b, name, bound, o)
	rows.setOwner(out.node, key, value)
	if o.sourceChangelog {
		rows.source = src.node
		if src.origin != nil {
			out.fault("the rows of a Repartitioned table are in other partitions than in its topic",
				"leave SourceIsChangelog out")
		}
	}
	tab := sourceTable(out, key, value, rows)
	src.receivers = append(src.receivers, func(w *wiring, _ serde.Serde[V]) operator.SourceReceive[K, V] {
		return tab.take(w)
	})
	tab.fromKey, tab.fromValue = &key, &value
	return Table[K, V]{tab}
}
