//go:build scenarios

package operator_test

import (
	"context"
	"fmt"
	"iter"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/store/memstore"
)

// bench is a task with one input and operators that the test wires itself.
type bench struct {
	*engine.Task
	node   *graph.Node
	sent   []string
	drops  []string
	blamed []string // the node of each drop
	next   int64
}

func (b *bench) context() *engine.Context { return (*engine.Context)(b.Task) }

func (b *bench) Emit(topic string, partition int32, key, value []byte, at int64, _ []engine.Header) error {
	b.sent = append(b.sent, fmt.Sprintf("%s/%d %s=%s@%d", topic, partition, key, value, at))
	return nil
}

var rows = store.NewKeyValue("rows", serde.String(), serde.Int64(), store.FiniteKeys(10))

// start opens a task that reads strings. wire returns the operator after the source.
func start(t *testing.T, policy graph.PolicyKind, wire func(b *bench) operator.SourceReceive[string, string],
	more ...*state.Decl) *bench {
	t.Helper()
	b := &bench{node: &graph.Node{Name: "node"}}
	source := &graph.Node{Name: "source"}
	sub := &graph.Sub{Inputs: []*graph.Input{{Topic: graph.Topic{Name: "in"}, Node: source}},
		Nodes: []*graph.Node{source, b.node}, Stores: append(more, state.Of(rows))}
	sub.Build = func(task *engine.Context) error {
		b.Task = (*engine.Task)(task)
		task.Readers().Register(0, operator.SourceFor(task, source, serde.String(), serde.String(), wire(b)))
		return nil
	}
	task, err := engine.Open(sub, 0, engine.Env{App: "app", Context: context.Background(), Log: slog.New(slog.DiscardHandler), Output: b, Partitions: func(string) int32 { return 3 },
		Disk: memstore.New(), Wall: func() int64 { return 0 }, OnProcess: graph.Policy{Kind: policy},
		Dropped: func(d drops.Drop) { b.drops, b.blamed = append(b.drops, d.Reason), append(b.blamed, d.Node) }})
	if err != nil {
		t.Fatal(err)
	}
	task.Start(0, 0, 0, meta.Meta{PartitionTime: -1})
	return b
}

// send processes records, given as "key=value", with the times 1, 2, 3 and so on.
func (b *bench) send(texts ...string) error {
	for _, text := range texts {
		key, value, _ := strings.Cut(text, "=")
		b.next++
		b.Add(0, []engine.Record{{Key: []byte(key), Value: []byte(value), Time: b.next, Offset: b.next - 1}}, b.next, b.next)
		if _, err := b.Process(0); err != nil {
			return err
		}
	}
	return nil
}

// events returns the SourceReceive of a stream.
func events(next engine.Receive[string, string]) operator.SourceReceive[string, string] {
	return func(r *engine.Rec, k, v string, _ bool) { next(r, k, v) }
}

// If the policy is Skip, a panic skips the record. If the policy is Stop, a panic stops the task.
func TestGuard(t *testing.T) {
	var got []string
	wire := func(b *bench) operator.SourceReceive[string, string] {
		return events(operator.MapValues(b.context(), b.node, func(v string) string {
			if v == "bad" {
				panic(v)
			}
			return v + "!"
		}, func(_ *engine.Rec, k, v string) { got = append(got, v) }))
	}
	if err := start(t, graph.Stop, wire).send("k=a", "k=bad"); err == nil || !strings.Contains(err.Error(), `"node"`) {
		t.Errorf("got %v", err)
	}
	b := start(t, graph.Skip, wire)
	if err := b.send("k=b", "k=bad", "k=c"); err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(got, []string{"a!", "b!", "c!"}) || !slices.Equal(b.drops, []string{"skipped"}) {
		t.Errorf("got %q, drops %q", got, b.drops)
	}
}

// If a function panics while its sequence runs, the panic is reported for its own node. A panic of
// a child is reported for the child.
func TestSequenceBlame(t *testing.T) {
	child := &graph.Node{Name: "child"}
	b := start(t, graph.Skip, func(b *bench) operator.SourceReceive[string, string] {
		last := operator.Filter(b.context(), child, func(_, v string) bool {
			if v == "child" {
				panic(v)
			}
			return true
		}, func(_ *engine.Rec, _, v string) { b.sent = append(b.sent, v) })
		return events(operator.FlatMapValues(b.context(), b.node, func(v string) iter.Seq[string] {
			return func(yield func(string) bool) {
				_ = yield("first") && yield(v) && yield("last")
				if v == "own" {
					panic(v)
				}
			}
		}, last))
	})
	if err := b.send("k=child", "k=own", "k=none"); err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(b.blamed, []string{"child", "node"}) {
		t.Errorf("blamed %q", b.blamed)
	}
	if got := strings.Join(b.sent, " "); got != "first last first own last first none last" {
		t.Errorf("sent %s", got)
	}
}

// An operator may change the record for its children. The next operator sees the record unchanged.
func TestRecordIsPutBack(t *testing.T) {
	var seen []engine.Rec
	b := start(t, graph.Stop, func(b *bench) operator.SourceReceive[string, string] {
		nowhere := func(*engine.Rec, string, string) {}
		look := func(r *engine.Rec, _, _ string) { seen = append(seen, *r) }
		later := operator.MapRecord(b.context(), b.node,
			func(r processor.Record[string, string]) processor.Record[string, string] {
				r.Time, r.NullKey, r.Headers = r.Time.Add(time.Hour), true, r.Headers.With("a", nil)
				return r
			}, nowhere)
		table, err := operator.Store[state.Table[string, int64]](b.context(), "rows")
		if err != nil {
			t.Fatal(err)
		}
		one := int64(1)
		count := operator.Count[string, string](b.context(), b.node, table, &one,
			func(r *engine.Rec, k string, c operator.Change[int64]) {})
		var children []operator.Child
		for _, r := range []engine.Receive[string, string]{later, look, count, look,
			operator.SelectKey(b.context(), b.node, func(_, v string) string { return v }, nowhere), look} {
			children = append(children, operator.Child{Receive: r})
		}
		return events(operator.NewPort[string, string]().FanOut(children).(engine.Receive[string, string]))
	})
	if err := b.send("k=v"); err != nil {
		t.Fatal(err)
	}
	for _, r := range seen {
		if !reflect.DeepEqual(r, seen[0]) || r.Time != 1 || r.NullKey || r.Headers != nil {
			t.Errorf("seen %+v", r)
		}
	}
}

func TestRows(t *testing.T) {
	start(t, graph.Stop, func(b *bench) operator.SourceReceive[string, string] {
		if _, err := operator.Store[state.Table[string, int64]](b.context(), "gone"); err == nil {
			t.Error("a store that is not there was opened")
		}
		if _, err := operator.Store[state.Table[string, string]](b.context(), "rows"); err == nil {
			t.Error("a store was opened with other types")
		}
		return events(func(*engine.Rec, string, string) {})
	})
}

// Users may keep the pointers that their functions receive.
func TestPointersStay(t *testing.T) {
	var kept []*string
	b := start(t, graph.Stop, func(b *bench) operator.SourceReceive[string, string] {
		lookup := func(_ *engine.Rec, k string) (string, int64, bool, bool) { return k + " row", 1, true, true }
		return events(operator.LeftJoinTable(b.context(), b.node, lookup, nil, func(v string, row *string) string {
			kept = append(kept, row)
			return v
		}, func(*engine.Rec, string, string) {}))
	})
	for i := range 200 {
		if err := b.send(fmt.Sprintf("%d=v", i)); err != nil {
			t.Fatal(err)
		}
	}
	for i, p := range kept {
		if *p != fmt.Sprintf("%d row", i) {
			t.Fatalf("row %d is %s", i, *p)
		}
	}
}

// binding is a serde that must be bound to a topic.
type binding struct {
	serde.Serde[string]
	at *serde.Target
}

func (b binding) Bind(_ context.Context, at serde.Target) (serde.Serde[string], error) {
	*b.at = at
	if at.Topic == "gone" {
		return nil, fmt.Errorf("no registry")
	}
	return b.Serde, nil
}

func TestBound(t *testing.T) {
	var at serde.Target
	s := binding{serde.String(), &at}
	start(t, graph.Stop, func(b *bench) operator.SourceReceive[string, string] {
		if got, err := operator.TypeOf[string]().BindIn(b.context(), s, "topic", true, serde.Reads); err != nil ||
			got != serde.String() || at != (serde.Target{Topic: "topic", Key: true, Use: serde.Reads}) {
			t.Errorf("got %v, %v, bound to %+v", got, err, at)
		}
		at = serde.Target{}
		if got, err := operator.TypeOf[string]().BindIn(b.context(), s, "topic", true, serde.Reads); err != nil ||
			got != serde.String() || at != (serde.Target{}) {
			t.Errorf("asked again, as after a rollback: %v, %v, bound to %+v", got, err, at)
		}
		if _, err := operator.TypeOf[string]().BindIn(b.context(), s, "gone", false, serde.Reads); err == nil ||
			!strings.Contains(err.Error(), `value of topic "gone"`) {
			t.Errorf("got %v", err)
		}
		return events(func(*engine.Rec, string, string) {})
	})
}
