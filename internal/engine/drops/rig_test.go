package drops

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

var (
	errBad = errors.New("bad")

	stop = graph.Policy{Kind: graph.Stop}
	skip = graph.Policy{Kind: graph.Skip}
	dead = graph.Policy{Kind: graph.DeadLetter, Topic: "dead"}
)

// rig stands in for task 2_3, whose inputs "users" and "orders" lead to one operator.
type rig struct {
	Counters
	t        *testing.T
	now      current.Record
	queues   *input.Queues
	sub      *graph.Sub
	operator *graph.Node

	wall       int64
	lateness   Lateness // with the stream time in Behind
	isDraining bool
	refusals   []error // what the next calls of Emit return

	letters         []sent
	dropped, missed []Drop
	told            []string // by Config.DeadLettered
	log             bytes.Buffer
}

type sent struct {
	topic      string
	partition  int32
	key, value string
	at         int64
	headers    []string
}

// newRig returns a rig with the policies and flags of c.
func newRig(t *testing.T, c Config) *rig {
	users, orders := &graph.Node{Name: "users"}, &graph.Node{Name: "orders"}
	g := &rig{t: t, wall: 1_000_000, lateness: Lateness{End: -1}}
	g.operator = &graph.Node{Name: "4", Alias: "count", Parents: []*graph.Node{users, orders}}
	g.sub = &graph.Sub{ID: 2, Nodes: []*graph.Node{users, orders, g.operator}, Inputs: []*graph.Input{
		{Topic: graph.Topic{Name: "users"}, Node: users}, {Topic: graph.Topic{Name: "orders"}, Node: orders}}}
	g.now = current.New(current.Config{Task: "2_3", Partition: 3, Topics: []string{"users", "orders"},
		Drain: func(error) bool { return g.isDraining }})
	g.now.Reset()
	g.queues = input.New(input.Config{Sub: g.sub, Plan: new(progress.Plan)})

	c.App, c.Sub, c.Partition, c.Current, c.Queues = "app", g.sub, 3, &g.now, g.queues
	c.Log, c.Emit = slog.New(slog.NewTextHandler(&g.log, nil)), g.emit
	c.Wall = func() int64 { return g.wall }
	c.Partitions = func(topic string) int32 { return map[string]int32{"dead": 7}[topic] }
	c.Lateness = func(at int64) Lateness {
		l := g.lateness
		l.Behind -= at
		return l
	}
	c.Dropped = func(d Drop) { g.dropped = append(g.dropped, d) }
	c.Missed = func(d Drop) { g.missed = append(g.missed, d) }
	c.DeadLettered = func(node string, err error) { g.told = append(g.told, fmt.Sprintf("%s: %v", node, err)) }
	g.Counters = New(c)
	return g
}

func (g *rig) emit(topic string, partition int32, key, value []byte, at int64, headers []input.Header) error {
	if len(g.refusals) > 0 {
		err := g.refusals[0]
		g.refusals = g.refusals[1:]
		return err
	}
	s := sent{topic: topic, partition: partition, key: string(key), value: string(value), at: at}
	for _, h := range headers {
		s.headers = append(s.headers, h.Key+"="+string(h.Value))
	}
	g.letters = append(g.letters, s)
	return nil
}

// take makes a record of "orders" with the event time 50 the current one.
func (g *rig) take(offset int64, headers ...input.Header) *current.Rec {
	g.now.Take(1, &input.Record{Key: []byte("k"), Value: []byte("v"), Offset: offset, Headers: headers}, 50)
	return g.now.Rec()
}

// timer begins a timer at the event time 60.
func (g *rig) timer() *current.Rec {
	g.now.BeginTimer(60)
	return g.now.Rec()
}

// release makes a record the current one that the node "buffer" has kept.
func (g *rig) release(headers ...input.Header) *current.Rec {
	r := g.take(7)
	r.Keep(40, headers)
	r.Sender = &current.Sender{Node: &graph.Node{Name: "buffer"}, Encode: func() current.Letter {
		return current.Letter{Key: []byte("K"), Value: []byte("V"), KeyFormat: "string", ValueFormat: "json"}
	}}
	return r
}

// fetch adds records to the queue of an input.
func (g *rig) fetch(from int, recs ...input.Record) {
	g.queues.Start(from, 0, -1, &meta.Meta{PartitionTime: -1}, -1)
	end := recs[len(recs)-1].Offset + 1
	equal(g.t, "error of the fetch", g.queues.Add(from, recs, end, end), nil)
}

// stopped returns the error with which f ends the task's work, or nil.
func (g *rig) stopped(f func()) (err error) {
	defer func() {
		p := recover()
		if current.IsFatal(p) {
			err = g.now.Recovered("", p)
		} else if p != nil {
			panic(p)
		}
	}()
	f()
	return nil
}

// fail lets the operator fail for a record, and returns what stopped returns.
func (g *rig) fail(r *current.Rec, cause error) error {
	return g.stopped(func() { g.Fail("process", g.operator, r, cause) })
}

func equal[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %+v, want %+v", what, got, want)
	}
}
