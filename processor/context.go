package processor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/store"
)

// Context connects a processor with its task. K2 and V2 are the types that the processor forwards.
// A Context may be used only in Init, Process and timers, in the goroutine that calls them.
type Context[K2 comparable, V2 any] struct {
	base
	contextOutput[K2, V2]
}

type contextOutput[K comparable, V any] = engine.ContextOutput[K, V]

// Forward sends a record to all operators that follow. It returns when they have processed the
// record.
func (c *Context[K2, V2]) Forward(r Record[K2, V2]) {
	forward(&c.contextNode, engine.Next(&c.contextOutput), r)
}

// FixedKeyContext is the Context of a FixedKeyProcessor.
type FixedKeyContext[K comparable, V2 any] struct {
	base
	contextOutput[K, V2]
	check[K]
}

type check[K comparable] = engine.Check[K]

// Forward sends a record to all operators that follow. It returns when they have processed the
// record.
func (c *FixedKeyContext[K, V2]) Forward(r FixedKeyRecord[K, V2]) {
	key, null, set := engine.KeyOf(&r.fixed)
	if !set {
		current.Throw(errors.New("a FixedKeyRecord without a key was forwarded: make it from the " +
			"record that came in, or with the context's Record"))
	}
	forward(&c.contextNode, engine.Next(&c.contextOutput), Record[K, V2]{key, r.Value, r.Time, null, r.Headers})
}

// Record returns a new record, for timers, which have no record to start from. Use only keys that
// this task has received, for example keys from its store. A key of another partition is an error
// in topologytest, and behind a repartition topic. The producers of your own topics may have any
// partitioner, so there an application only gets a notice. So it does downstream of a repartition
// topic that keeps a producer's bytes. To send other keys, use a Processor.
//
// Nothing is checked where kolk cannot compute the partition: with Repartitioned, a declared
// partitioner, or registry keys that come from an input or are joined with one; after a change of
// the key without a repartition; and if WithKey changes the serde of keys that are neither strings
// nor integers.
func (c *FixedKeyContext[K, V2]) Record(key K, value V2, at time.Time) FixedKeyRecord[K, V2] {
	if err := engine.CheckOf(&c.check, key); err != nil {
		current.Throw(err)
	}
	return FixedKeyRecord[K, V2]{Value: value, Time: at, fixed: engine.NewFixedKey(key, false)}
}

type contextNode = engine.ContextNode

// base has the methods that all contexts share.
type base struct{ contextNode }

// forward sends r to next. While next runs, r replaces the current record of the task.
func forward[K comparable, V any](p *engine.ContextNode, next engine.Receive[K, V], r Record[K, V]) {
	t := engine.TaskOf(p)
	if t.Current().IsInitializing() {
		current.Throw(errors.New("a record was forwarded in Init or Close, which belong to no transaction: forward it in " +
			"Process or in a timer"))
	}
	at := r.Time.UnixMilli()
	if at < 0 {
		current.Throw(fmt.Errorf("a record with the time %v was forwarded: times before 1970 cannot be written; give it the "+
			"time of the record that came in", r.Time.UTC()))
	}
	t.Clocks().NoteForward(engine.NodeOf(p), at)
	rec := t.Current().Rec()
	was := *rec
	rec.Time, rec.NullKey, rec.Headers = at, r.NullKey, engine.ListOf(&r.Headers.headers)
	next(rec, r.Key, r.Value)
	*rec = was
	t.Current().SetNode(engine.NodeOf(p))
}

// ForwardTo sends a record to a named output. If the topology does not use the output, the record
// is ignored.
func (c *base) ForwardTo[K3 comparable, V3 any](out Output[K3, V3], r Record[K3, V3]) {
	switch next := engine.OutputOf(&c.contextNode, out.name).(type) {
	case engine.Receive[K3, V3]:
		forward(&c.contextNode, next, r)
	case nil:
	default:
		current.Throw(fmt.Errorf("output %q was taken with other types than it is forwarded to with: "+
			"declare it once, in a variable", out.name))
	}
}

// Store opens a store whose handle was passed to Stream.Process. Call it in Init and keep the
// result, or call it wherever you need the store. If the handle was not passed, the task ends with
// an error.
//
// To read a table or a global table, pass the handle from its method Store. The store of a global
// table is read-only, and does not change while a record is processed. Do not write to the store of
// a table, which would not send the change downstream.
//
// Never read a store through kolk.App.Store in a processor: that read would wait for the processor
// itself.
func (c *base) Store[W any](h store.Handle[W]) W {
	s, ok := c.connected(h.Name()).Opened(h).(W)
	if !ok {
		c.failTypes(h.Name())
	}
	return s
}

// connected returns the task if the processor may open a store, and else ends it.
func (c *base) connected(name string) *engine.Context {
	t, n := engine.TaskOf(&c.contextNode), engine.NodeOf(&c.contextNode)
	if name == "" {
		current.Fatal(fmt.Errorf("processor %q opens a store that was never declared: use a handle made by package store",
			n.Label()))
	}
	if !slices.Contains(n.Stores, name) && !slices.Contains(n.Globals, name) {
		has := "none"
		if all := slices.Concat(n.Stores, n.Globals); len(all) > 0 {
			has = strings.Join(all, ", ")
		}
		current.Fatal(fmt.Errorf("processor %q (%s) opens store %q, which is not connected to it (it has %s): "+
			"hand the store to Process", n.Label(), n.Place, name, has))
	}
	return t
}

func (c *base) failTypes(name string) {
	current.Fatal(fmt.Errorf("processor %q opens store %q with other types than it was declared "+
		"with: use the same handle in both places", engine.NodeOf(&c.contextNode).Label(), name))
}

// Every starts a punctuator: it calls f at intervals of d until the timer is stopped or the
// processor is closed. d is in whole milliseconds, and at least one. A punctuator is not stored, so
// start it in Init.
//
// With WallTime, f is called for the first time after d, and also while no records arrive. With
// StreamTime, f is called as soon as an event time is known, and then at multiples of d since 1970.
// While no records arrive, it waits until kolk advances the stream time of the idle task, as it
// does with kolk.Config.CloseIdle.
//
// f is called at each multiple, before the record that passes it. Multiples may be skipped only
// after 32 calls without a record of the task. With topology.NewUnordered, f is called only once if
// stream time jumps over several multiples.
func (c *base) Every(d time.Duration, kind Clock, f func(now time.Time) error) *Timer {
	t := engine.TaskOf(&c.contextNode)
	clock := clocks.PeriodicTimers
	if kind == WallTime {
		clock = clocks.PeriodicWallTimers
	}
	timer, err := t.Clocks().Every(d.Milliseconds(), clock, engine.NodeOf(&c.contextNode), func(now int64) error {
		return f(instant(now))
	})
	if err != nil {
		current.Throw(err)
	}
	return &Timer{timer}
}

// Metadata says where the current record was read. It returns false in a timer, and for updates
// that a table sends at a commit.
func (c *base) Metadata() (Metadata, bool) {
	t := engine.TaskOf(&c.contextNode)
	r := t.Current().Rec()
	if r.Input < 0 {
		return Metadata{}, false
	}
	topic, offset := t.Current().Source(r)
	return Metadata{Topic: topic, Partition: t.Partition, Offset: offset}, true
}

// StreamTime returns the largest event time that the task has received, or the zero time before the
// first record. Downstream of a repartition topic, or of an operator that holds records back, it
// stays at an earlier time for as long as older records may still be on their way. So it does for
// the Kafka timestamp of a tombstone under topology.Topic.TimedBy, except with NewUnordered.
func (c *base) StreamTime() time.Time {
	if at := engine.TaskOf(&c.contextNode).Clocks().StreamTime(engine.NodeOf(&c.contextNode)); at >= 0 {
		return instant(at)
	}
	return time.Time{}
}

// WallTime returns the time of the clock, which is read once for several records. Results that
// depend on it change when records are processed again.
func (c *base) WallTime() time.Time { return instant(engine.TaskOf(&c.contextNode).Env().Wall()) }

// RequestCommit asks for a commit soon after the current record. It does not wait for the commit.
func (c *base) RequestCommit() { engine.TaskOf(&c.contextNode).RequestCommit() }

// TaskID returns the name of the task: `<sub-topology>_<partition>`.
func (c *base) TaskID() string { return engine.TaskOf(&c.contextNode).ID }

// Context returns a context that is canceled when the task is closed, or when the instance has
// given the task up because a function hangs. Pass it to calls of other services, with a timeout
// below kolk.Config.TransactionTimeout. No other task of the worker runs until your function
// returns, so call a slow service with topology.Stream.LookUpAsync.
func (c *base) Context() context.Context { return engine.TaskOf(&c.contextNode).Env().Context }

// instant returns a time in UTC, so that printing and rounding do not depend on the machine.
func instant(ms int64) time.Time { return time.UnixMilli(ms).UTC() }

// Clock says which time a timer follows.
type Clock int

// The two clocks: event time and the clock of the machine.
const (
	StreamTime Clock = iota
	WallTime
)

// Timer is a running timer. Use it only in the goroutine of its processor.
type Timer struct{ timer *clocks.Timer }

// Stop stops the timer. The function of the timer may call it too.
func (t *Timer) Stop() { t.timer.Stop() }
