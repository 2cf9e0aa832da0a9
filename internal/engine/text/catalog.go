// Package text turns the keys and values of an application's topics and stores into JSON, and back.
// It calls the application's serdes by reflection, so it adds nothing to the build of a topology.
// Everything in it is safe for concurrent use.
package text

import (
	"context"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"time"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/serde"
)

// ReadOnly returns a context with which serde.Bind registers no schema. A serde whose schema is
// missing can then only decode.
func ReadOnly(ctx context.Context) context.Context { return usertopic.ReadOnly(ctx) }

// Catalog has the topics and stores of an application.
type Catalog struct {
	ctx    context.Context
	graph  *graph.Graph
	app    string
	stores []*Store
	topics sync.Map // *Topic by name
}

// New returns a Catalog that registers no schema. Serdes are bound at their first use, with ctx.
// The graph may be nil.
func New(ctx context.Context, g *graph.Graph, app string) *Catalog {
	return NewRegistering(ReadOnly(ctx), g, app)
}

// NewRegistering is like New, but registers the schemas that the application would.
func NewRegistering(ctx context.Context, g *graph.Graph, app string) *Catalog {
	if g == nil {
		g = new(graph.Graph)
	}
	c := &Catalog{ctx: ctx, graph: g, app: app}
	for _, s := range g.Subs {
		for _, in := range s.Inputs {
			if !in.IsInternal() {
				c.add(in.Name, in.Node.Serdes, serde.Reads)
			}
		}
		for _, d := range s.Stores {
			c.stores = append(c.stores, newStore(ctx, d, serde.Target{Topic: graph.Changelog(app, d), Use: serde.Owns}))
		}
	}
	for _, t := range g.Globals {
		c.add(t.Topic, t.Node.Serdes, serde.Reads)
		c.stores = append(c.stores, newStore(ctx, t.Store, serde.Target{Topic: t.Topic, Use: serde.Copies}))
	}
	for _, out := range g.Outputs() {
		use := serde.Writes
		if out.Repartition {
			use = serde.Owns
		}
		c.add(out.Full(app), out.Node.Serdes, use)
	}
	return c
}

// add returns the topic of a name. Its first description counts.
func (c *Catalog) add(name string, s *graph.Serdes, use serde.Use) *Topic {
	t, _ := c.topics.LoadOrStore(name, newTopic(c.ctx, name, s, use))
	return t.(*Topic)
}

// Topic returns a topic by its name on the brokers. If the graph has no serdes for it, ok is false
// and the Topic has raw bytes. That is so for dead letters, and for topics that records choose.
func (c *Catalog) Topic(name string) (_ *Topic, ok bool) {
	if t, ok := c.topics.Load(name); ok {
		return t.(*Topic), true
	}
	if anchors := c.graph.Matching(c.app, name); len(anchors) > 0 {
		return c.add(name, anchors[0].Node.Serdes, serde.Reads), true
	}
	return newTopic(c.ctx, name, nil, serde.Unsaid), false
}

// Stores returns all stores, with those of global tables at the end.
func (c *Catalog) Stores() []*Store { return c.stores }

// Store returns a store by its declared name.
func (c *Catalog) Store(name string) (*Store, error) {
	var names []string
	for _, s := range c.stores {
		if s.Decl.Name == name {
			return s, nil
		}
		names = append(names, s.Decl.Name)
	}
	if len(names) == 0 {
		return nil, fmt.Errorf("the topology has no store %q, nor any other", name)
	}
	return nil, fmt.Errorf("the topology has no store %q: use one of %s", name, strings.Join(names, ", "))
}

// Topic has the codecs of a topic.
type Topic struct {
	Name       string
	Key, Value *Codec

	partition reflect.Value
	hash      graph.KeyHash
	timeOf    func(key, value any) time.Time
}

func newTopic(ctx context.Context, name string, s *graph.Serdes, use serde.Use) *Topic {
	if s == nil {
		s = new(graph.Serdes)
	}
	at := serde.Target{Topic: name, Use: use}
	if s.Origin != "" {
		at = serde.Target{Topic: s.Origin, Use: serde.Reads}
	}
	t := &Topic{Name: name, partition: reflect.ValueOf(s.Partition), hash: s.Hash, timeOf: s.TimeOf}
	t.Value = NewCodec(ctx, pointee(s.Value), at)
	t.Value.readLeniently() // a repartition topic may have the bytes of a producer too
	at.Key = true
	t.Key = NewCodec(ctx, pointee(s.Key), at)
	return t
}

func pointee(p any) any {
	if p == nil {
		return nil
	}
	return reflect.ValueOf(p).Elem().Interface()
}

// Partition returns the partition of a record, out of n, as a user's topic is declared. A null key
// has partition 0, unless the topic has a function.
func (t *Topic) Partition(key, value []byte, n int32) (_ int32, err error) {
	if !t.partition.IsValid() || t.partition.IsNil() {
		if key == nil {
			return 0, nil
		}
		return t.hash.Partition(key[:max(0, len(key)-span.TailOf(t.Key.serde))], n), nil
	}
	defer catch("the partitioner of topic "+t.Name, &err)
	k, err := t.Key.decode(key, nil)
	if err != nil {
		return 0, err
	}
	v, err := t.Value.decode(value, nil)
	if err != nil {
		return 0, err
	}
	p := t.partition.Call([]reflect.Value{k, v, reflect.ValueOf(int(n))})[0].Int()
	if p < 0 || p >= int64(n) {
		return 0, fmt.Errorf("the partitioner of topic %s returned %d: it must return 0 to %d", t.Name, p, n-1)
	}
	return int32(p), nil
}
