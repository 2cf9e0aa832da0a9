//go:build scenarios

package starts

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

type stream = topology.Stream[string, string]

// build is a version of a shape.
type build struct{ hasExtra, lacksSpare, isInserted bool }

// shape is a small topology in all its versions.
type shape struct {
	name    string
	declare func(*topology.Builder, build)
	// hasStateOnInput is set if a store needs the partitions of "in" until a Repartition is inserted.
	hasStateOnInput bool

	graphs map[build]*graph.Graph
}

func (s *shape) graph(t *testing.T, v build) *graph.Graph {
	if s.graphs[v] == nil {
		b := topology.NewUnordered()
		s.declare(b, v)
		top, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		s.graphs[v] = graph.GraphOf(top)
	}
	return s.graphs[v]
}

func forShapes(t *testing.T, test func(*world)) {
	for _, s := range []shape{
		{name: "stores on the input", hasStateOnInput: true, declare: func(b *topology.Builder, v build) {
			s := v.insert(v.merge(b, source(b, "in")))
			s.GroupByKey().Reduce("recent", store.TTL(time.Hour), last)
			s.GroupByKey().Windowed(window.Tumbling(time.Minute)).Reduce("windows", last)
			s.Repartition("later").GroupByKey().Reduce("all", few, last)
		}},
		{name: "reader with two inputs", declare: func(b *topology.Builder, v build) {
			s := v.merge(b, v.insert(source(b, "in")).Merge(source(b, "rows")))
			s.Repartition("later").GroupByKey().Reduce("all", few, last)
		}},
		{name: "loaded table", declare: func(b *topology.Builder, v build) {
			apptest.Strict(b)
			rows := b.Table("rows", topic("rows").LoadFirst().Repartitioned(), few)
			v.insert(v.merge(b, source(b, "in"))).Repartition("later").JoinTable(rows, last).To(topic("out"))
		}},
	} {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			s.graphs = make(map[build]*graph.Graph)
			test(newWorld(t, &s))
		})
	}
}

var few = store.FiniteKeys(100)

func last(_, b string) string { return b }

func topic(name string) topology.Topic[string, string] {
	return topology.NewTopic(name, serde.String(), serde.String())
}

func source(b *topology.Builder, name string) stream {
	return b.Stream(topic(name), topology.From(topology.At(time.UnixMilli(epoch))))
}

func (v build) merge(b *topology.Builder, s stream) stream {
	if !v.lacksSpare {
		s = s.Merge(source(b, "spare"))
	}
	if v.hasExtra {
		s = s.Merge(source(b, "extra"))
	}
	return s
}

func (v build) insert(s stream) stream {
	if v.isInserted {
		return s.Repartition("keys")
	}
	return s
}

// change is what happens between two starts.
type change string

const (
	addInput    change = "add an input"
	removeInput change = "remove an input"
	insert      change = "insert a Repartition"
	grow        change = "grow"
	rollBack    change = "roll back"
)

var changes = []change{addInput, removeInput, insert, grow, rollBack}

// after returns a copy of the world with a change; nil if that would change nothing.
func (w *world) after(c change) *world {
	next := w.then("%s", c)
	switch c {
	case addInput:
		next.build.hasExtra = true
	case removeInput:
		next.build.lacksSpare = true
	case insert:
		next.build.isInserted = true
	case rollBack:
		next.build = w.earlier
	case grow:
		next.addPartition("in")
		next.addPartition("rows")
		return next
	}
	if next.build == w.build {
		return nil
	}
	next.earlier = w.build
	return next
}

// mustBeRefused reports whether a change of w harms state.
func (w *world) mustBeRefused(c change) bool {
	switch c {
	case grow:
		return w.shape.hasStateOnInput && !w.build.isInserted
	case rollBack: // the offsets of the input say that it has read on without the state
		return w.build.isInserted && !w.earlier.isInserted
	}
	return false
}
