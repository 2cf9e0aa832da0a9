package topology

import (
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/span"
	"github.com/kolkstreams/kolk/serde"
)

// Topic describes one of your topics, with the types of its records. Declare it once, as a package
// variable, and use this value to read, write and test. A Topic is safe for concurrent use.
type Topic[K comparable, V any] struct {
	topicCodecs[K, V]
	name  string
	key   serde.Serde[K]
	value serde.Serde[V]
	// timed and partition are pointers, so that two Topics can be compared.
	timed     *func(K, V) time.Time
	partition *func(k K, v V, n int) int
	byKey     func(k K, n int) int // the function of PartitionedByKey, or nil
	outside   *outside[K, V]
	// repartitioned has the options of Repartitioned; nil without it.
	repartitioned []GroupOption
}

type topicCodecs[K comparable, V any] = engine.TopicCodecs[K, V]

// NewTopic describes a topic. The topic must exist before the application starts. See the package
// comment for the types that a key may have.
//
// If two Topics have the same name, their serdes and their TimedBy and PartitionedBy functions must
// be equal. Otherwise Build reports a fault. Two serdes are equal if the same constructor of
// package serde made them with equal arguments. Functions, and serdes made with serde.Func, are
// equal only if they are the same value. So keep a Topic in a variable.
func NewTopic[K comparable, V any](name string, key serde.Serde[K], value serde.Serde[V]) Topic[K, V] {
	t := Topic[K, V]{name: name, key: key, value: value}
	if key != nil && value != nil { // otherwise Build reports a fault
		t.outside = &outside[K, V]{
			key:   newOnDemand(key, serde.Target{Topic: name, Key: true}),
			value: newOnDemand(value, serde.Target{Topic: name}),
		}
		t.topicCodecs = engine.TopicCodecs[K, V]{Key: &t.outside.key, Value: &t.outside.value, Tail: span.TailOf(key)}
	}
	return t
}

// TimedBy takes the event time from f instead of the record's timestamp. If f returns a time before
// 1970, the record is dropped and counted as "no_time", unless FillTime is set. If the value is
// null and the serde is not serde.Optional, f is not called and the record keeps its timestamp.
func (t Topic[K, V]) TimedBy(f func(K, V) time.Time) Topic[K, V] {
	t.timed = &f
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
func (t Topic[K, V]) PartitionedBy(f func(k K, v V, n int) int) Topic[K, V] {
	t.partition, t.byKey, t.topicCodecs.Partition = nil, nil, f
	engine.SetKeyHash(&t.topicCodecs, engine.Java)
	if f != nil {
		t.partition = &f
	}
	return t
}

// PartitionedByKey is PartitionedBy with a function of the key only. JoinForeign needs it to find
// the rows of a table that is read from the topic, because it knows only their keys.
func (t Topic[K, V]) PartitionedByKey(f func(k K, n int) int) Topic[K, V] {
	if f == nil {
		return t.PartitionedBy(nil)
	}
	t = t.PartitionedBy(func(k K, _ V, n int) int { return f(k, n) })
	t.byKey = f
	return t
}

// Name returns the name of the topic.
func (t Topic[K, V]) Name() string { return t.name }

func (t Topic[K, V]) timeOf() func(K, V) time.Time {
	if t.timed == nil {
		return nil
	}
	return *t.timed
}

func (t Topic[K, V]) partitionOf() func(K, V, int) int {
	if t.partition == nil {
		return nil
	}
	return *t.partition
}

// topicUse is the description of a topic at its first use.
type topicUse struct {
	place            string
	key, value       any
	timed, partition any
}

// useTopic reports a fault if a topic is described differently than at its first use.
func (b *Builder) useTopic(at int, name string, key, value, timed, partition any, place string) {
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

func use[K comparable, V any](b *Builder, at int, t Topic[K, V], place string) {
	var key, value any
	if t.key != nil {
		key = t.key
	}
	if t.value != nil {
		value = t.value
	}
	b.useTopic(at, t.name, key, value, t.timed, [2]any{t.partition, engine.KeyHashOf(t.topicCodecs)}, place)
}
