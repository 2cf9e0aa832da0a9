//go:build scenarios

package operator_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
)

func pairs(kind string) operator.Joiner[string, string, string] {
	side := func(s *string) string {
		if s == nil {
			return "_"
		}
		return *s
	}
	switch kind {
	case "inner":
		return operator.Inner(func(l, r string) string { return l + r })
	case "left":
		return operator.Left(func(l string, r *string) string { return l + side(r) })
	}
	return operator.Outer(func(l, r *string) string { return side(l) + side(r) })
}

// has returns the Lookup of a table that has only the key k.
func has(row string) operator.Lookup[string, string] {
	return func(_ *engine.Rec, k string) (string, int64, bool, bool) { return row, 10, k == "k", true }
}

// Each side of each join receives a new, a changed and a deleted row, with a partner and without.
func TestJoinSides(t *testing.T) {
	for _, c := range []struct{ kind, left, right string }{
		{"inner", "k=->aR k=aR>bR k=bR>-", "k=->La k=La>Lb k=Lb>-"},
		{"left", "k=->aR k=aR>bR k=bR>- x=->a_ x=a_>b_ x=b_>-", "k=L_>La k=La>Lb k=Lb>L_"},
		{"outer", "k=_R>aR k=aR>bR k=bR>_R x=->a_ x=a_>b_ x=b_>-", "k=L_>La k=La>Lb k=Lb>L_ x=->_a x=_a>_b x=_b>-"},
	} {
		for i, want := range []string{c.left, c.right} {
			b := start(t, graph.Stop, func(b *bench) operator.SourceReceive[string, string] {
				if i == 0 {
					return changes(operator.JoinLeft(b.context(), b.node, pairs(c.kind), has("R"), withOld, seen[string](b)))
				}
				return changes(operator.JoinRight(b.context(), b.node, pairs(c.kind), has("L"), withOld, seen[string](b)))
			})
			if err := b.send("k=>a", "k=a>b", "k=b>", "x=>", "x=>a", "x=a>b", "x=b>"); err != nil {
				t.Fatal(err)
			}
			if got := strings.Join(b.sent, " "); got != want {
				t.Errorf("%s, side %d:\ngot  %s\nwant %s", c.kind, i, got, want)
			}
		}
	}
}

// A joined row has the later time of its two rows. Afterwards the record has its own time again.
func TestTimesOfJoinedRows(t *testing.T) {
	var rec *engine.Rec
	b := start(t, graph.Stop, func(b *bench) operator.SourceReceive[string, string] {
		join := operator.JoinLeft(b.context(), b.node, pairs("left"), has("R"), operator.TableSide{},
			func(r *engine.Rec, k string, _ operator.Change[string]) {
				b.sent = append(b.sent, fmt.Sprint(k, r.Time))
			})
		return changes(func(r *engine.Rec, k string, c operator.Change[string]) { rec = r; join(r, k, c) })
	})
	for range 11 {
		if err := b.send("k=>a"); err != nil {
			t.Fatal(err)
		}
	}
	if err := b.send("x=>a"); err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(b.sent, " "); !strings.HasPrefix(got, "k10 k10") || !strings.HasSuffix(got, "k11 x12") || rec.Time != 12 {
		t.Errorf("got %s, then %d", got, rec.Time)
	}
}

// Old values come from the store, not from the incoming change.
func TestKeep(t *testing.T) {
	b := start(t, graph.Stop, func(b *bench) operator.SourceReceive[string, string] {
		table, err := operator.Store[state.Table[string, int64]](b.context(), "rows")
		if err != nil {
			t.Fatal(err)
		}
		keep := operator.StoreRows(b.context(), b.node, operator.DerivedTable[string, int64]{Rows: table, Old: true},
			seen[int64](b))
		return changes(func(r *engine.Rec, k string, c operator.Change[string]) {
			keep(r, k, operator.Change[int64]{Old: 99, HasOld: true, New: int64(len(c.New)), HasNew: c.HasNew})
		})
	})
	if err := b.send("k=>a", "k=>abc", "k=>"); err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(b.sent, " "); got != "k=->1 k=1>3 k=3>-" {
		t.Errorf("got %s", got)
	}
}

// A join that is not stored computes its rows on lookup. If the lookup of one side fails, the whole
// lookup fails.
func TestJoinLookup(t *testing.T) {
	failing := func(*engine.Rec, string) (string, int64, bool, bool) { return "", 0, false, false }
	only := func(key string, at int64) operator.Lookup[string, string] {
		return func(_ *engine.Rec, k string) (string, int64, bool, bool) {
			return k, at, strings.Contains(key, k), true
		}
	}
	b := start(t, graph.Stop, func(b *bench) operator.SourceReceive[string, string] {
		return events(func(r *engine.Rec, _, _ string) {
			for _, kind := range []string{"inner", "left", "outer"} {
				look := operator.JoinLookup(b.context(), b.node, pairs(kind), only("ab", 3), only("bc", 5))
				for _, k := range []string{"a", "b", "c", "d"} {
					if v, at, ok, done := look(r, k); ok || !done {
						b.sent = append(b.sent, fmt.Sprint(v, at, done))
					}
				}
				for _, look := range []operator.Lookup[string, string]{operator.JoinLookup(b.context(), b.node, pairs(kind),
					failing, has("")), operator.JoinLookup(b.context(), b.node, pairs(kind), has(""), failing)} {
					if _, _, ok, done := look(r, "k"); ok || done {
						t.Error("a look-up that failed has a row")
					}
				}
			}
		})
	})
	if err := b.send("k=v"); err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(b.sent, " "); got != "bb5 true a_3 true bb5 true a_3 true bb5 true _c5 true" {
		t.Errorf("got %s", got)
	}
}

// An update is sent even if the user's function fails for the old value. If the function fails for
// the new value, an operator that computes old values deletes the row: its old value could not be
// computed later.
func TestFailedOldValueKeepsUpdate(t *testing.T) {
	check := func(_, v string) string {
		if v == "bad" {
			panic(v)
		}
		return v
	}
	pair := operator.Inner(func(l, r string) string { return check("", l) + r })
	for _, c := range []struct {
		name string
		wire func(b *bench) engine.Receive[string, operator.Change[string]]
		want string
	}{
		{"join", func(b *bench) engine.Receive[string, operator.Change[string]] {
			return operator.JoinLeft(b.context(), b.node, pair, has("R"), withOld, seen[string](b))
		}, "k=->aR k=aR>- k=->cR"},
		{"join without old values", func(b *bench) engine.Receive[string, operator.Change[string]] {
			return operator.JoinLeft(b.context(), b.node, pair, has("R"), operator.TableSide{}, seen[string](b))
		}, "k=->aR k=->cR"},
		{"mapping", func(b *bench) engine.Receive[string, operator.Change[string]] {
			return operator.MapTable(b.context(), b.node, check, operator.DerivedTable[string, string]{Old: true},
				seen[string](b))
		}, "k=->a k=a>- k=->c"},
		{"filter", func(b *bench) engine.Receive[string, operator.Change[string]] {
			return operator.FilterTable(b.context(), b.node, func(k, v string) bool { return check(k, v) != "" },
				operator.DerivedTable[string, string]{Old: true}, seen[string](b))
		}, "k=->a k=a>- k=->c"},
		{"grouping", func(b *bench) engine.Receive[string, operator.Change[string]] {
			return operator.GroupTable(b.context(), b.node, func(k, v string) (string, string) { return k, check(k, v) },
				serde.String(), seen[string](b))
		}, "k=->a k=a>- k=->c"},
		{"aggregate", func(b *bench) engine.Receive[string, operator.Change[string]] {
			table, err := operator.Store[state.Table[string, int64]](b.context(), "rows")
			if err != nil {
				t.Fatal(err)
			}
			fold := operator.TableFold[string, string, int64]{Add: func(k, v string, n int64) int64 { return n + int64(check(k, v)[0]) }, Remove: func(k, v string, n int64) int64 { return n - int64(check(k, v)[0]) }}
			return operator.AggregateTable(b.context(), b.node, table, fold, true, seen[int64](b))
		}, "k=->97 k=97>0 k=0>99"},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := start(t, graph.Skip, func(b *bench) operator.SourceReceive[string, string] { return changes(c.wire(b)) })
			if err := b.send("k=>a", "k=a>bad", "k=bad>c"); err != nil {
				t.Fatal(err)
			}
			if got := strings.Join(b.sent, " "); got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}

var withOld = operator.TableSide{Old: true}
