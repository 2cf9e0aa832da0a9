// Package intake fits the records of Send to the sources that read them. It applies the topology's
// partitioner, and refuses records that would stop the application, or that another serde has
// encoded differently. It works on bytes, so callers may use other Go types than the topology.
package intake

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"sync/atomic"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/processor"
)

// Config describes an application.
type Config struct {
	Graph               *graph.Graph
	Application         string
	OnDecode, OnProcess graph.Policy
	// ForSerdes returns the context with which serdes are bound.
	ForSerdes func() context.Context
}

// Topic is an input. It is safe for concurrent use.
type Topic struct {
	// Serdes is the same for all readers of the topic, as Build has checked.
	Serdes *graph.Serdes

	name         string
	forSerdes    func() context.Context
	binding      atomic.Pointer[binding]
	hasTasks     bool // else only global tables read it
	needsOwnHash bool // see TakesAnyPartitioner
	mustDecode   bool // a record that cannot be decoded stops the application
	longestKey   int
	storeOfKeys  string // has that limit
}

// stops reports whether a failure at a node stops the application. Under other policies a program
// may send bad records on purpose, to find them in its dead letter topic.
func stops(n *graph.Node, otherwise graph.Policy) bool {
	return cmp.Or(n.OnError.Kind, otherwise.Kind, graph.Stop) == graph.Stop
}

// Topic returns an input for which Graph.Takes holds.
func (c Config) Topic(name string) *Topic {
	t := &Topic{name: name, forSerdes: c.ForSerdes, longestKey: math.MaxInt}
	for _, g := range c.Graph.Globals {
		if g.Topic != name {
			continue
		}
		t.Serdes = g.Node.Serdes
		if stops(g.Node, graph.Policy{}) {
			t.mustDecode = true
			t.limitKeys(g.Store)
		}
	}
	inputs := slices.DeleteFunc(c.Graph.Inputs(), func(in *graph.Input) bool { return in.IsInternal() || in.Name != name })
	flow := graph.NewFlow(graph.Parents|graph.Repartitions|graph.Rereads, c.Graph.Subs...)
	for _, in := range append(inputs, c.Graph.Matching(c.Application, name)...) {
		t.Serdes, t.hasTasks = in.Node.Serdes, true
		t.needsOwnHash = !in.ChecksPartitions || !in.Node.Placing(c.Application).TakesAnyHash
		t.mustDecode = t.mustDecode || stops(in.Node, c.OnDecode)
		mayLoseKey := func(n *graph.Node) bool { return mayDropOrRekey(n) || c.survivesLongKey(flow, n) }
		for _, n := range flow.Downstream(mayLoseKey, in.Node) {
			if storesKeys(flow, n) && !c.survivesLongKey(flow, n) {
				t.limitKeys(flow.StoreOf(n))
			}
		}
	}
	return t
}

// survivesLongKey reports whether a policy handles a record that a node's store or function
// refuses. None applies to the write of a plain table.
func (c Config) survivesLongKey(flow *graph.Flow, n *graph.Node) bool {
	isAggregation := storesKeys(flow, n) && n.Sends == graph.Updates && !n.ReplacesRows
	onlyConnects := flow.Input[n] != nil || flow.Output[n] != nil || n.IsPlumbing || n.OnlyForwards
	isStreamOperator := n.Sends == graph.Events && !onlyConnects
	mayRefuse := isAggregation || isStreamOperator
	return mayRefuse && !stops(n, c.OnProcess)
}

// mayDropOrRekey reports whether the user's code can keep a long key from the nodes downstream.
func mayDropOrRekey(n *graph.Node) bool {
	isJoin := n.LooksUpRows || len(n.Globals) > 0
	return n.Keys == graph.OtherKeys || n.Filters || n.Splits || n.SendsSeveral || isJoin
}

// storesKeys reports whether the rows of a node's store are named by the keys of its records.
func storesKeys(flow *graph.Flow, n *graph.Node) bool {
	isQueue := n.Sorts() || n.Holds == graph.UntilAnswer
	storesIDs := n.Sends == graph.Events && flow.StoreOf(n).Kind == "window" // as Deduplicate does
	return n.WrittenStore != "" && !n.IsProcessor && !n.LooksUpRows && !isQueue && !storesIDs
}

// timeBytes is the most that a store adds to a key for windows, versions or a TTL.
const timeBytes = 32

func (t *Topic) limitKeys(d *state.Decl) {
	limit := state.MaxKey
	if d.Kind != "keyvalue" || d.TTL > 0 {
		limit -= timeBytes
	}
	if limit < t.longestKey {
		t.longestKey, t.storeOfKeys = limit, d.Name
	}
}

// TakesAnyPartitioner reports whether the topology leaves the partitioner to the producers, and
// needs the records of a key in one partition.
func (t *Topic) TakesAnyPartitioner() bool {
	return !t.needsOwnHash && t.Serdes.Hash == graph.Java && t.Serdes.Partition == nil
}

// Fit checks a record, and moves it to the partition, out of n, where the topology expects it. If
// the topology declares no partitioner, the caller's choice stays.
func (t *Topic) Fit(e *engine.Encoded, headers processor.Headers, n int32) error {
	if len(e.Key) > t.longestKey {
		return fmt.Errorf("a key has %d bytes, and store %q takes at most %d; use a shorter key",
			len(e.Key), t.storeOfKeys, t.longestKey)
	}
	reading := t.Serdes.Reading
	if err := reading.CheckSerdes(e.SentKey, e.SentValue); err != nil {
		return err
	}
	if t.Serdes.Hash != graph.Java && e.Key != nil {
		e.Partition = t.Serdes.Hash.Partition(reading.Hashed(e.Key), n)
	}
	// The caller's function has seen the original value, which may have fields that are not encoded.
	callerKnowsMore := reading.IsByValue && e.IsByFunction
	needsPartition := reading.Partition != nil && !callerKnowsMore
	if !needsPartition && !t.mustDecode {
		return nil
	}
	key, value, err := t.decode(e, headers)
	switch {
	case err == nil && needsPartition:
		e.Partition, err = t.partition(key, value, n)
		return err
	case current.IsOutage(err) && needsPartition && !e.IsByFunction:
		return fmt.Errorf("decode the record for the topology's partitioner: %w; nothing was written, so try again", err)
	case err != nil && !current.IsOutage(err) && t.mustDecode: // the source waits out an outage
		return fmt.Errorf("the topology cannot read the record: %w; send with the Topic that the topology reads", err)
	}
	return nil
}

func (t *Topic) decode(e *engine.Encoded, headers processor.Headers) (key, value any, err error) {
	defer current.Catch(&err)
	decoder, err := t.decoder()
	if err != nil {
		return nil, nil, err
	}
	var header func(string) []byte
	if t.hasTasks && len(engine.HeadersOf(&headers)) > 0 {
		header = func(name string) []byte {
			v, _ := headers.Get(name)
			return v
		}
	}
	return decoder(e.Key, e.Value, header)
}

func (t *Topic) partition(key, value any, n int32) (_ int32, err error) {
	defer current.Catch(&err)
	p := t.Serdes.Reading.Partition(key, value, int(n))
	if p < 0 || p >= int(n) {
		return 0, fmt.Errorf("the topology's partitioner chose partition %d; the topic has partitions 0 to %d", p, n-1)
	}
	return int32(p), nil
}
