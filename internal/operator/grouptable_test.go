//go:build scenarios

package operator_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
)

// If the group stays the same, one Change has the old and the new value. Otherwise the old value is
// removed from its group first.
func TestGroupTable(t *testing.T) {
	b := start(t, graph.Stop, func(b *bench) operator.SourceReceive[string, string] {
		return changes(operator.GroupTable(b.context(), b.node, func(k, v string) (string, string) { return v[:1], v },
			serde.String(), seen[string](b)))
	})
	if err := b.send("k=>a1", "k=a1>a2", "k=a2>b1", "k=b1>", "k=>"); err != nil {
		t.Fatal(err)
	}
	if got, want := strings.Join(b.sent, " "), "a=->a1 a=a1>a2 a=a2>- b=->b1 b=b1>-"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// Remove is not called for a key without an aggregate.
func TestAggregateTable(t *testing.T) {
	b := start(t, graph.Stop, func(b *bench) operator.SourceReceive[string, string] {
		table, err := operator.Store[state.Table[string, int64]](b.context(), "rows")
		if err != nil {
			t.Fatal(err)
		}
		fold := operator.TableFold[string, string, int64]{Add: func(_, v string, n int64) int64 { return n + int64(len(v)) }, Remove: func(_, v string, n int64) int64 { return n - int64(len(v)) }}
		return changes(operator.AggregateTable(b.context(), b.node, table, fold, true, seen[int64](b)))
	})
	if err := b.send("k=abc>", "k=>ab", "k=ab>abcd", "k=abcd>"); err != nil {
		t.Fatal(err)
	}
	if got, want := strings.Join(b.sent, " "), "k=->- k=->2 k=2>4 k=4>0"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// Between Remove and Add the mean is NaN, which JSON refuses.
func TestUpdateOfAGroupsOnlyRowIsOneWrite(t *testing.T) {
	type mean struct{ Sum, Count, Mean float64 }
	by := func(sign float64) func(_, v string, m mean) mean {
		return func(_, v string, m mean) mean {
			m.Sum, m.Count = m.Sum+sign*float64(len(v)), m.Count+sign
			m.Mean = m.Sum / m.Count
			return m
		}
	}
	for _, policy := range []graph.PolicyKind{graph.Stop, graph.Skip} {
		b := start(t, policy, func(b *bench) operator.SourceReceive[string, string] {
			table, err := operator.Store[state.Table[string, mean]](b.context(), "means")
			if err != nil {
				t.Fatal(err)
			}
			fold := operator.TableFold[string, string, mean]{Add: by(1), Remove: by(-1)}
			return changes(operator.AggregateTable(b.context(), b.node, table, fold, true, seen[mean](b)))
		}, state.Of(store.NewKeyValue("means", serde.String(), serde.JSON[mean](), store.FiniteKeys(10))))
		err := b.send("k=>ab", "k=ab>abcd")
		if got, want := strings.Join(b.sent, " "), "k=->{2 1 2} k={2 1 2}>{4 1 4}"; got != want || err != nil ||
			b.drops != nil {
			t.Errorf("policy %v: got %s, %v and the drops %v; want %s", policy, got, err, b.drops, want)
		}
	}
}

// aggregateUnderSkip returns the updates of a JSON aggregate for some changes of one row.
func aggregateUnderSkip[A any](t *testing.T, fold operator.TableFold[string, string, A], rows ...string) string {
	b := start(t, graph.Skip, func(b *bench) operator.SourceReceive[string, string] {
		table, err := operator.Store[state.Table[string, A]](b.context(), "all")
		if err != nil {
			t.Fatal(err)
		}
		return changes(operator.AggregateTable(b.context(), b.node, table, fold, false, seen[A](b)))
	}, state.Of(store.NewKeyValue("all", serde.String(), serde.JSON[A](), store.FiniteKeys(10))))
	if err := b.send(rows...); err != nil {
		t.Fatal(err)
	}
	return strings.Join(b.sent, " ")
}

func TestRefusedAggregateIsNotSent(t *testing.T) {
	by := func(sign float64) func(_, v string, sum float64) float64 {
		return func(_, v string, sum float64) float64 {
			x, _ := strconv.ParseFloat(v, 64)
			return sum + sign*x
		}
	}
	got := aggregateUnderSkip(t, operator.TableFold[string, string, float64]{Add: by(1), Remove: by(-1)}, "k=>2",
		"k=2>NaN")
	if want := "k=->2 k=->0"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestAddGetsACopyOfWhatRemoveReturnsUnderSkip(t *testing.T) {
	type limits = map[string]int
	defaults := limits{}
	got := aggregateUnderSkip(t, operator.TableFold[string, string, limits]{
		Remove: func(_, _ string, _ limits) limits { return defaults },
		Add: func(_, v string, l limits) limits {
			if l == nil {
				l = limits{}
			}
			l[v]++
			return l
		}}, "k=>a", "k=a>b")
	if want := "k=->map[a:1] k=->map[b:1]"; got != want || len(defaults) > 0 {
		t.Errorf("got %s, want %s; the program's map is %v", got, want, defaults)
	}
}
