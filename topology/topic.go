package topology

import (
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/serde"
)

// Topic describes one of your topics, with the types of its records. Declare it once, as a package
// variable, and use this value to read, write and test. A Topic is safe for concurrent use.
type Topic[K comparable, V any] struct {
	topicCodecs[K, V]
	spec *topicSpec // nil for the zero Topic
}

// topicSpec is a Topic without its types. It does not change once a Topic has it.
type topicSpec struct {
	name  string
	types types
	serdes
	// timed and partition are pointers, so that two Topics can be compared.
	timed     *func(k, v any) time.Time
	partition *func(k, v any, n int) int
	hash      graph.KeyHash
	placeKey  func(k any, n int) int
	// partitionFunc and byKey are partition and placeKey as the user gave them.
	partitionFunc, byKey     any
	outsideKey, outsideValue *onDemand // nil if a serde is missing
	// repartitioned has the options of Repartitioned; nil without it.
	repartitioned []GroupOption
	load          graph.Load
	// isTimedByTimestamp is set only while timed is nil.
	isTimedByTimestamp, isInLogOrder bool
}

// specOf returns a copy of a Topic's spec.
//
//go:noinline
func specOf[K comparable, V any](of *topicSpec) *topicSpec {
	return newSpec(of, typesOf[K, V](), eraseKey(codec[K]{}), erase(codec[V]{}))
}

//go:noinline
func newSpec(of *topicSpec, t types, key, value anyCodec) *topicSpec {
	if of != nil {
		return new(*of)
	}
	return &topicSpec{types: t, serdes: serdes{key, value}}
}

type topicCodecs[K comparable, V any] = engine.TopicCodecs[K, V]

// NewTopic describes a topic. The topic must exist before the application starts. See the package
// comment for the types that a key may have.
//
// If two Topics have the same name, their serdes and their TimedBy and PartitionedBy functions must
// be equal. Otherwise Build reports a fault. Two serdes are equal if the same constructor of
// package serde made them with equal arguments. Functions, and serdes made with serde.Func, are
// equal only if they are the same value. So keep a Topic in a variable.
//
//go:noinline
func NewTopic[K comparable, V any](name string, key serde.Serde[K], value serde.Serde[V]) (t Topic[K, V]) {
	t.spec = specOf[K, V](nil)
	if t.spec.describe(name, key, value) {
		t.Key, t.Value = (*outside[K])(t.spec.outsideKey), (*outside[V])(t.spec.outsideValue)
		t.Tail = span.TailOf(key)
	}
	return t
}

// describe returns false if a serde is missing. Then Build reports a fault.
func (t *topicSpec) describe(name string, key, value any) bool {
	if t.name, t.key.s, t.value.s = name, key, value; key == nil || value == nil {
		return false
	}
	t.outsideKey = newOnDemand(t.key, serde.Target{Topic: name, Key: true})
	t.outsideValue = newOnDemand(t.value, serde.Target{Topic: name})
	return true
}

// TimedBy takes the event time from f instead of the record's Kafka timestamp. If f returns a time
// before 1970, such as the zero time of a missing field, kolk estimates one from the Kafka
// timestamp and the delay of the record before. If an operator uses the time, that fires the alert
// for wrong results, unless FillTime is set. With NewUnordered, or with an OnDrop for "no_time",
// the record is dropped instead. For a table, return the time at which the row changed, and never a
// date in the future.
//
// After a pause of the partition, the estimate is the time of the next record if that is earlier,
// as in the backlog of a producer that was down. If that record has not reached kolk yet, the
// estimate can make the backlog late, and reprocessing gives another time.
//
// If an operator depends on the order of the topic, Build sorts its records by this time: see
// NewStrict and InLogOrder.
//
// If the value is null and the serde is not serde.Optional, f is not called and the record keeps
// its timestamp. Among the records of a stream, such a tombstone goes earlier by as long as the row
// before it took to reach Kafka, if that was within the delay. Between two older rows, as in an
// import, it goes just before the second. Timers, TTLs and windows go by that estimate, except with
// NewUnordered. If the exact moment matters, write a row that has its own time and says "deleted".
//
//go:noinline
func (t Topic[K, V]) TimedBy(f func(K, V) time.Time) Topic[K, V] {
	t.spec = specOf[K, V](t.spec)
	t.spec.timed, t.spec.isTimedByTimestamp = new(func(k, v any) time.Time), false
	if f != nil {
		*t.spec.timed = func(k, v any) time.Time { return f(*k.(*K), *v.(*V)) }
	}
	return t
}

// TimedByTimestamp declares that producers put the event time into the Kafka timestamp. kolk then
// sorts the topic as it does with TimedBy, which this replaces. Without either, the timestamp is
// still a record's time, but each partition is taken in Kafka's order.
//
// A topic with LogAppendTime replaces the timestamps of its records. If the topology writes such a
// topic and reads it again, kolk carries the event time in the header kolk.event-time. Other
// producers, kolk.App.Send included, must put it into the value.
//
//go:noinline
func (t Topic[K, V]) TimedByTimestamp() Topic[K, V] {
	t.spec = specOf[K, V](t.spec)
	t.spec.timed, t.spec.isTimedByTimestamp = nil, true
	return t
}

// InLogOrder declares that each partition of the topic is written in the order of event time, as by
// a single producer. Build then does not sort it, which saves a topic and the wait for the delay.
// Disorder that changes a result fires the alert for wrong results. Debezium topics, and tables
// with SourceIsChangelog, are always taken in log order.
//
// Before a deploy adds InLogOrder, stop the producers and let the application process all its
// input.
//
//go:noinline
func (t Topic[K, V]) InLogOrder() Topic[K, V] {
	t.spec = specOf[K, V](t.spec)
	t.spec.isInLogOrder = true
	return t
}

// PartitionedBy sets how the topic is partitioned, if not by the hash of the key as Java's
// producers do. f returns a partition from 0 to n-1. For a null key f gets the zero key.
//
// f is used to write the topic. When the topic is read, f is compared with the partitions of a
// sample of its keys; see kolk.Misplaced.
//
// A join needs topics that are partitioned in the same way. Build checks that either all or none of
// them are PartitionedBy a function. It cannot check that the functions agree.
//
//go:noinline
func (t Topic[K, V]) PartitionedBy(f func(k K, v V, n int) int) Topic[K, V] {
	setPartitioner(&t, f, graph.Java)
	return t
}

//go:noinline
func setPartitioner[K comparable, V any](t *Topic[K, V], f func(k K, v V, n int) int, hash graph.KeyHash) {
	t.spec, t.Partition = specOf[K, V](t.spec), f
	t.spec.setPartitioner(partitioning(f), f, hash)
	engine.SetKeyHash(&t.topicCodecs, hash)
}

//go:noinline
func (t *topicSpec) setPartitioner(f func(k, v any, n int) int, given any, hash graph.KeyHash) {
	t.partition, t.partitionFunc, t.placeKey, t.byKey, t.hash = nil, nil, nil, nil, hash
	if f != nil {
		t.partition, t.partitionFunc = &f, given
	}
}

// partitioning returns f for pointers to key and value, or nil if f is nil.
//
//go:noinline
func partitioning[K comparable, V any](f func(k K, v V, n int) int) func(k, v any, n int) int {
	if f == nil {
		return nil
	}
	return func(k, v any, n int) int { return f(*k.(*K), *v.(*V), n) }
}

// PartitionedByKey is PartitionedBy with a function of the key only. JoinForeign needs it to find
// the rows of a table that is read from the topic, because it knows only their keys.
//
//go:noinline
func (t Topic[K, V]) PartitionedByKey(f func(k K, n int) int) Topic[K, V] {
	if setPartitioner(&t, nil, graph.Java); f != nil {
		setPartitioner(&t, func(k K, _ V, n int) int { return f(k, n) }, graph.Java)
		t.spec.byKey, t.spec.placeKey = f, func(k any, n int) int { return f(*k.(*K), n) }
	}
	return t
}

// Name returns the name of the topic.
func (t Topic[K, V]) Name() string {
	if t.spec == nil {
		return ""
	}
	return t.spec.name
}

func (t *topicSpec) timeOf() func(k, v any) time.Time {
	if t.timed == nil {
		return nil
	}
	return *t.timed
}

func (t *topicSpec) partitionOf() func(k, v any, n int) int {
	if t.partition == nil {
		return nil
	}
	return *t.partition
}

// forTools describes the records of the topic.
func (t *topicSpec) forTools() *graph.Serdes {
	return &graph.Serdes{Key: t.key.typ.PointerTo(t.key.s), Value: t.value.typ.PointerTo(t.value.s),
		Partition: t.partitionFunc, Hash: t.hash, TimeOf: t.timeOf(), Reading: t.reading()}
}

// topicUse is the description of a topic at its first use.
type topicUse struct {
	place            string
	key, value       any
	timed, partition any
}

// useTopic reports a fault if a topic is described differently than at its first use.
func (b *Builder) useTopic(t *topicSpec, place string) {
	at, name, key, value := len(b.nodes), t.name, t.key.s, t.value.s
	timed, partition := [2]any{t.timed, t.isTimedByTimestamp}, [2]any{t.partition, t.hash}
	if problem := badTopic(name); problem != "" {
		b.faults.add(at, name, problem, "name the topic as it is named on the broker", place)
		return
	}
	if key == nil || value == nil {
		b.faults.add(at, name, "the topic has no serde for its key or value",
			"give both to NewTopic; serde.None() is for what nobody uses", place)
		return
	}
	for _, f := range span.KeyFaults(key) {
		b.faults.add(at, name, f.Problem, f.Remedy, place)
	}
	k, ok := b.topics[name]
	if !ok {
		b.topics[name] = &topicUse{place: place, key: key, value: value, timed: timed, partition: partition}
		return
	}
	if what := k.differs(key, value, timed, partition); what != "" {
		b.faults.add(at, name, "the topic is used with another "+what+" than at "+k.place,
			"declare the Topic once, in a variable, and use it in both places", place)
	}
}

func (k *topicUse) differs(key, value, timed, partition any) string {
	switch {
	case !serde.Same(k.key, key):
		return "serde of the key (" + serde.Name(key) + ", not " + serde.Name(k.key) + ")"
	case !serde.Same(k.value, value):
		return "serde of the value (" + serde.Name(value) + ", not " + serde.Name(k.value) + ")"
	case k.timed != timed:
		return "TimedBy"
	case k.partition != partition:
		return "PartitionedBy or PartitionedAs"
	}
	return ""
}
