package topology

import (
	"fmt"
	"reflect"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
)

// Builder collects the declarations of a topology. Make one with New, NewStrict or NewUnordered.
// Its methods do not panic or return errors: Build reports all mistakes. A Builder is not safe for
// concurrent use.
type Builder struct {
	nodes    []*node
	names    map[string]*node
	numbered map[string]bool // the names that number has made
	count    int             // next number for the name of a node
	version  int
	defaults map[reflect.Type]registered
	topics   map[string]*topicUse
	sources  map[string]*topicSource
	tables   []*tableInfo
	stores   []*storeRef
	globals  []*global
	checked  map[*state.Decl]bool // stores declared by the user that Build will check
	later    []func()             // checks that need the whole graph
	notices  []notice.Notice      // for graph.Graph.Notices
	faults   faults
	built    *Topology // set by the first Build without faults

	groupings      []*groupedRows
	defaultsToJSON bool
	strict         *graph.Strict // nil with NewUnordered
}

type registered struct {
	serde any
	place string
}

// New returns an empty Builder for events that reach Kafka within two seconds. It is
// NewStrict(2 * time.Second), whose comment says what that promises and costs.
func New() *Builder { return NewStrict(defaultDelay) }

const defaultDelay = 2 * time.Second

// NewUnordered returns an empty Builder with the behaviour of Kafka Streams: records are processed
// as they arrive, and windows have no grace period. Nothing waits for order, so results can differ
// between live traffic and a replay, and no alert tells of it.
func NewUnordered() *Builder {
	return &Builder{
		names: make(map[string]*node), numbered: make(map[string]bool), defaults: make(map[reflect.Type]registered),
		topics: make(map[string]*topicUse), sources: make(map[string]*topicSource), checked: make(map[*state.Decl]bool),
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
// before or after the streams are declared. Build reports an error if there are two different
// serdes for one type.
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
type topicSource struct {
	*node
	topic     *topicSpec
	opts      settings
	receivers []func(w *wiring, p *operator.Port, value operator.Codec) operator.Receiver
	events    bool // a stream already reads the topic
	takesNull bool // addReceiver was called
}

// needsTombstones reports whether a table or a stream of s has a use for records with a null value.
func (s *topicSource) needsTombstones(w *wiring) bool {
	return s.takesNull || s.passesTombstones(w.task.Env().IsCompacted)
}

// addReceiver adds an operator that gets all records of s, also those with a null value.
func (s *topicSource) addReceiver[K comparable, V any](build func(*wiring) operator.SourceReceive[K, V]) {
	s.takesNull = true
	s.receivers = append(s.receivers, func(w *wiring, p *operator.Port, _ operator.Codec) operator.Receiver {
		return operator.Taking(p, build(w))
	})
}

// sourceOf returns the source of a topic. The first call for a topic creates it. The result is nil,
// and Build reports a fault, if the topic is already read with other types.
func (b *Builder) sourceOf(t *topicSpec, o settings) *topicSource {
	at := len(b.nodes)
	b.useTopic(t, o.place)
	if src := b.sources[t.name]; src != nil {
		b.count++
		if src.topic.key.typ.Of != t.key.typ.Of || src.topic.value.typ.Of != t.value.typ.Of {
			return nil
		}
		if !src.opts.same(o) {
			b.faults.add(at, t.name, "the topic is read with other options than at "+src.run.Place,
				"it is read once for all its readers: give all of them the same From, FillTime, OnError, OnDrop and Named", o.place)
		}
		if !reflect.DeepEqual(src.topic.repartitioned, t.repartitioned) {
			b.faults.add(at, t.name, "the topic is read with another Repartitioned than at "+src.run.Place,
				"declare the Topic once, in a variable, and use it in both places", o.place)
		}
		if src.topic.load != t.load {
			b.faults.add(at, t.name, "the topic is read with and without LoadFirst, here and at "+src.run.Place,
				"declare the Topic once, in a variable, and use it in both places", o.place)
		}
		if src.topic.isInLogOrder != t.isInLogOrder {
			b.faults.add(at, t.name, "the topic is read with and without InLogOrder, here and at "+src.run.Place,
				"declare the Topic once, in a variable, and use it in both places", o.place)
		}
		return src
	}
	src := b.newSource(t, o).repartition()
	b.sources[t.name] = src
	return src
}

func (b *Builder) newSource(t *topicSpec, o settings) *topicSource {
	n := b.addOutlet(t.types, b.number(opSource, o), o).node
	n.kind, n.start, n.topic, n.hasPartitioner = source, o.start, &graph.Topic{Name: t.name}, t.partition != nil
	n.hasOwnTime, n.fillsTime, n.format, n.load = t.timed != nil || t.isTimedByTimestamp, o.fillTime, &t.serdes, t.load
	_, n.isCaptured = t.value.s.(captured)
	n.byKey, n.placeKey, n.hash, n.run.Serdes = t.byKey, t.placeKey, t.hash, t.forTools()
	n.setKeys(t.key)
	src := &topicSource{node: n, topic: t, opts: o}
	n.source, n.reader, n.binds = src, src.wire, t.binds(serde.Reads)
	return src
}

func (s *topicSource) wire(w *wiring) {
	in, port := w.task.Sub.Inputs[w.input], s.topic.types.newPort()
	if in.Pattern != nil { // an anchor has no records, but the operators are needed without any match too
		s.buildReceivers(w, port, s.topic.value.typ.Codec(s.topic.value.s))
		return
	}
	full := in.Name
	switch {
	case s.origin != nil:
		full = s.origin.topic.Name
	case s.copier != nil:
		full = s.topic.name
	}
	key, value := s.topic.bind(w, full, serde.Reads)
	if value.Serde == nil {
		return
	}
	receivers := s.buildReceivers(w, port, value)
	if s.copier != nil { // that has checked each record, and made its event time the timestamp
		w.read(operator.NewSource(w.task, s.run, port, key, value, nil, receivers...))
		return
	}
	w.read(s.newReader(w, port, key, value, receivers))
}

// newReader returns the reader of the present input, with all that is declared for the topic.
func (s *topicSource) newReader(
	w *wiring, port *operator.Port, key, value operator.Codec, receivers []operator.Receiver,
) *operator.Source {
	in := w.task.Sub.Inputs[w.input]
	if s.opts.check != nil {
		operator.Checked(w.task, in.Node, port, s.opts.check.CheckValue, receivers)
	}
	reader := operator.NewSource(w.task, in.Node, port, key, value, s.topic.timeOf(), receivers...)
	if len(s.tables) > 0 {
		reader.WriteRows(s.topic.bind(w, graph.Changelog(w.task.Env().App, s.tables[0]), serde.Owns))
	}
	if s.opts.fillTime {
		reader.FillTime()
	}
	if in.Load == graph.LoadsSnapshot {
		reader.LoadWhile(s.topic.value.s.(captured).IsSnapshot)
	}
	return checkKeys(w, s.node, reader, s.topic.partitionOf())
}

// Stream reads a topic as a stream of records. No function sees a record with a null value, unless
// the serde is serde.Optional. Such a tombstone deletes its key in a table or a compacted topic
// downstream: see ToTable and To. Otherwise it is dropped and counted as "null_value". See the
// package comment for the types that a key may have.
//
// If several streams and tables use the same topic, it is still read only once. Each record goes to
// them in the order in which they were declared. So if a stream is joined with a table of the same
// topic, declare the table first: then each record finds its own row. A null value deletes the row
// of the table and does not reach the stream. Build reports an error if the options differ.
func (b *Builder) Stream[K comparable, V any](t Topic[K, V], opts ...SourceOption) Stream[K, V] {
	return streamOf[K, V](b.stream(specOf[K, V](t.spec), opts))
}

//go:noinline
func (b *Builder) stream(t *topicSpec, opts []SourceOption) *flow {
	o := b.gather(opts)
	return b.sourceOf(t, o).stream(o.check)
}

// stream returns a new stream of s, or nil if s is nil. check may be nil.
func (s *topicSource) stream(check valueCheck) *flow {
	if s == nil {
		return nil
	}
	out := &outlet{fields: (*fields)(s.node), node: s.node, types: s.topic.types}
	counts := !s.events
	s.events, s.hasTombstones = true, s.topic.value.typ.Codec(s.topic.value.s).SetNull == nil
	s.receivers = append(s.receivers, func(w *wiring, p *operator.Port, value operator.Codec) operator.Receiver {
		to := operator.ToStream(w.task, s.run, value, counts, p.To(out.receive(w)))
		if counts { // once for all streams
			to.Delete = s.wireTombstones(w, p.Key)
		}
		return to
	})
	if check != nil {
		s.opts.check = check
	}
	key, value := s.topic.key, s.topic.value
	key.from, value.from = s.node, s.node
	return &flow{at: out, key: key, value: value, fromKey: &key, fromValue: &value}
}

// Table reads a topic as a table with the latest value of each key. A null value deletes the row.
// Records with a null key are dropped and counted. The same topic can also be read as a stream; see
// Stream.
//
// The latest value is the last one in the topic, as after compaction. If Build sorts the topic, the
// table skips a row when it has already taken one that stands behind it in the partition.
//
// The rows are stored, under name, only if something needs them: a join, a grouping, Changes,
// Store, or a TTL.
func (b *Builder) Table[K comparable, V any](
	name string, t Topic[K, V], bound store.Bound, opts ...TableOption,
) Table[K, V] {
	o := gather(b, opts)
	forSource := o
	forSource.name, forSource.named = "", false // the name is for the table's node
	src := b.sourceOf(specOf[K, V](t.spec), forSource)
	if src == nil {
		return Table[K, V]{}
	}
	out := add[K, operator.Change[V]](b, b.number(opTableSource, o), o, src.node)
	key, value := codec[K]{s: src.topic.key.s, from: src.node}, codec[V]{s: src.topic.value.s, from: src.node}
	rows := declare[K, V](b, name, bound, o)
	rows.setOwner(out.node, key, value)
	if o.sourceChangelog {
		rows.source = src.node
		if src.origin != nil {
			out.node.fault("the rows of a Repartitioned table are in other partitions than in its topic",
				"leave SourceIsChangelog out")
		}
	}
	tab := sourceTable(out, key, value, rows)
	src.addReceiver(func(w *wiring) operator.SourceReceive[K, V] {
		return operator.SkipOldRows(w.task.Sub.Inputs[w.input], tab.take(w))
	})
	tab.fromKey, tab.fromValue = &key, &value
	return Table[K, V]{tab}
}
