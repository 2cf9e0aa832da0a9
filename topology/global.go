package topology

import (
	"context"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
)

// GlobalTable is a table that every instance has completely; see Builder.GlobalTable. The zero
// GlobalTable is not part of any topology.
type GlobalTable[K comparable, V any] struct{ g *globalTable[K, V] }

type globalTable[K comparable, V any] struct {
	b      *Builder
	handle store.KeyValueHandle[K, V]
	global *global
	topic  *topicSpec
	hooks  []func(K, *V)
}

// global is a GlobalTable in the graph.
type global struct {
	source   *node
	decl     *state.Decl
	check    func(context.Context) (graph.RowCheck, error)
	onChange func(context.Context) (graph.RowHook, error)
}

// GlobalTable copies a whole topic to every instance. Before the first record is processed, the
// table has everything that was in the topic at the start. Then it follows the topic. While one
// record is processed, the table does not change for it. Updates of the table send nothing. A
// record finds the current row, even in a backlog. Each instance follows the topic at its own pace,
// so two instances can briefly have different rows.
//
// An instance loads the table before it joins the group. Meanwhile the log has no line for it,
// status does not list the instance, and /startupz fails. The progress is in /readyz, in the metric
// kolk_restore_remaining_records, in Health.Globals, and in Hooks.OnRestore with the task "global".
// A table that later stops following its topic, for example because it has lost its READ ACL, keeps
// serving its old rows. That does not count as lag of the inputs: status, the web UI and the metric
// kolk_global_lag_records show it, if the brokers tell the end of the topic.
//
// The rows are kept under name in the instance's StateDir. If they are lost there, they are read
// again from the topic, so the topic should be compacted. There is no changelog. A row stays until
// a null value in the topic deletes it, so bound cannot be a TTL.
//
// The table reads all partitions, so it works with any partitioner and any serialized form of keys.
// But write each key to one partition only, and declare the topic's partitioner, so that App.Send
// uses it too. Otherwise an older row can win when the table is loaded, a deleted row can come back
// once compaction has removed its tombstone, and loading can take twice as long. If you add
// partitions to the topic, choose a multiple of the old count, or a new instance may load the older
// of a key's two rows.
//
// A row has the timestamp of its record, even if the topic is TimedBy a function. Records with a
// null key are dropped and counted. A record that cannot be decoded stops the application; with
// OnError(Skip), or if Config.SkipRecords names it, it is left out, logged and counted as
// "skipped", and its key keeps the previous row. Once compaction has removed that row, an instance
// that loads the table lacks the key. So write a correct record, and keep the entry of SkipRecords
// until compaction has removed the bad one. The error policies of Config do not apply. Build
// rejects DeadLetter, because the table belongs to no transaction, and also a failure budget.
//
// A topology may consist of global tables alone, like a view in goka. An instance is then ready
// when it has read the topics up to the ends that they had at its start. It joins no consumer
// group, opens no transaction and needs no URL, so Kafka cannot list the instances: status exits
// with 4, unless you give it --instance. Send, tokens, Watch, plan and dev work as usual, but run
// --until-end is refused.
func (b *Builder) GlobalTable[K comparable, V any](
	name string, t Topic[K, V], bound store.Bound, opts ...TableOption,
) GlobalTable[K, V] {
	o, spec := gather(b, opts), specOf[K, V](t.spec)
	b.useTopic(spec, o.place)
	forSource := settings{place: o.place, onError: o.onError}
	in := add[K, V](b, b.number(opSource, forSource), forSource)
	in.kind, in.topic = source, &graph.Topic{Name: spec.name}
	out := add[K, V](b, b.number(opTableSource, o), o, in.node)
	out.run.Serdes = spec.forTools()
	if o.onError.Kind == graph.DeadLetter {
		out.node.fault("a global table belongs to no transaction, so it can send nothing to a dead letter topic",
			"use OnError(Skip), or leave OnError out")
	}
	if o.onError.Budget.IsSet {
		out.node.fault("a global table has no failure budget: each new instance meets all bad records at once",
			"leave AtMost out")
	}
	if o.sourceChangelog {
		out.node.fault("a global table is restored from its topic in any case", "leave SourceIsChangelog out")
	}
	h := store.NewKeyValue(name, typed[K](spec.key.s), typed[V](spec.value.s), bound, o.store...)
	d := state.Of(h)
	if d.TTL > 0 {
		out.node.fault("a global table has no TTL: its rows are those of the topic", "use store.FiniteKeys")
	}
	d.Source = spec.name
	ref := addDeclaredStore(out.node, d, o)
	ref.isUsed = true
	out.stores = append(out.stores, d)
	check := func(ctx context.Context) (graph.RowCheck, error) {
		return checkRows[K, V](ctx, spec)
	}
	g := &global{source: in.node, decl: d, check: check}
	b.globals = append(b.globals, g)
	return GlobalTable[K, V]{&globalTable[K, V]{b: b, handle: h, global: g, topic: spec}}
}

// checkRows implements graph.GlobalTable.Check.
func checkRows[K comparable, V any](
	ctx context.Context, t *topicSpec,
) (graph.RowCheck, error) {
	keys, err := serde.Bind(ctx, typed[K](t.key.s), serde.Target{Topic: t.name, Key: true, Use: serde.Copies})
	if err != nil {
		return nil, &state.Unbound{Topic: t.name, Key: true, Err: err}
	}
	// Other serdes may need what a repair removes, such as the schema in Connect's wrapper.
	repairs, name := new(usertopic.Repairs), serde.Name(t.value.s)
	repairs.Wanted.Store(name == "json" || name == "optional(json)")
	values, err := serde.Bind(usertopic.WithRepairs(ctx, repairs), typed[V](t.value.s),
		serde.Target{Topic: t.name, Use: serde.Copies})
	if err != nil {
		return nil, &state.Unbound{Topic: t.name, Err: err}
	}
	respells := !hasOneSpelling(serde.Name(t.key.s))
	respelled := t.key.typ.Codec(keys)
	return func(key, value []byte) ([]byte, []byte, error) {
		k, err := keys.Decode(key)
		if err != nil {
			return nil, nil, fmt.Errorf("decode key: %w", err)
		}
		if value != nil {
			if _, err := values.Decode(value); err != nil {
				return nil, nil, fmt.Errorf("decode value: %w", err)
			}
			if strict, isRepaired := repairs.Take(value); isRepaired && strict != nil {
				value = strict
			}
		}
		if respells {
			if own := operator.TryEncode(respelled, nil, new(k)); own != nil {
				key = own
			}
		}
		return key, value, nil
	}, nil
}

// Store returns the handle to query the rows, or to pass to Stream.Process. A processor can only
// read them: a write fails its record.
func (t GlobalTable[K, V]) Store() store.KeyValueHandle[K, V] {
	if t.g == nil {
		return store.KeyValueHandle[K, V]{}
	}
	return t.g.handle
}

// JoinGlobal joins each record with a row of a global table. key returns the key to look up, or
// false if there is none. A record for which key returns false is dropped and counted as
// "null_key". A record that finds no row is counted as "no_row", and one with a null value as
// "null_value".
//
// The record keeps its own key, which may be null. The stream and the table need not be
// co-partitioned.
func (s Stream[K, V]) JoinGlobal[K2 comparable, V2, R any](
	t GlobalTable[K2, V2], key func(K, V) (k2 K2, ok bool), f func(V, V2) R, opts ...LookupOption,
) Stream[K, R] {
	return joinGlobal(s.s, t, opJoin, key, operator.Inner(f), f != nil, opts)
}

// LeftJoinGlobal is JoinGlobal, but records without a key to look up, or without a row, are kept: f
// gets nil. f may keep the pointer: it points to a copy.
func (s Stream[K, V]) LeftJoinGlobal[K2 comparable, V2, R any](
	t GlobalTable[K2, V2], key func(K, V) (k2 K2, ok bool), f func(V, *V2) R, opts ...LookupOption,
) Stream[K, R] {
	return joinGlobal(s.s, t, opLeftJoin, key, operator.Left(f), f != nil, opts)
}

// joinGlobal adds a join with a global table. The join accepts records with a null key.
func joinGlobal[K comparable, V any, K2 comparable, V2, R any](
	s *stream[K, V], t GlobalTable[K2, V2], what *op, key func(K, V) (K2, bool), joiner operator.Joiner[V, V2, R],
	given bool, opts []LookupOption,
) Stream[K, R] {
	if s == nil {
		return Stream[K, R]{}
	}
	o := gather(s.at.b, opts)
	b := s.at.b
	out := add[K, R](b, b.number(what, o), o, s.at.node)
	out.node.needs(key != nil && given)
	out.nullKeys = true
	if !sameBuilder(out.node, t.g != nil, func() *Builder { return t.g.b }, "global table") {
		return Stream[K, R]{}
	}
	name := t.g.handle.Name()
	out.run.Globals = []string{name}
	s.at.attach(out.node, func(w *wiring) engine.Receive[K, V] {
		return operator.JoinGlobal(w.task, out.run, operator.Global[K2, V2](w.task, name), key, joiner, out.receive(w))
	})
	return Stream[K, R]{withNewValues(s, out)}
}

// globalOf returns the global table that makes up a part of the graph, or nil.
func (b *Builder) globalOf(p subTopology) *global {
	for _, g := range b.globals {
		if slices.Contains(p.nodes, g.source) {
			return g
		}
	}
	return nil
}

// run returns the global table for the engine.
func (g *global) run(p subTopology) *graph.GlobalTable {
	return &graph.GlobalTable{
		Topic: g.source.topic.Name, Node: p.nodes[len(p.nodes)-1].run, Store: p.stores[0], Check: g.check,
		Respells: !hasOneSpelling(g.decl.Key), OnChange: g.onChange,
	}
}
