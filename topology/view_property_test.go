package topology_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

type textRows = map[string]string

// view is a table that is derived from two others. rows computes its rows from all rows of those
// two.
type view struct {
	table textTable
	rows  func(l, r textRows) textRows
	// counted means that the topology counts its rows by value, and writes the counts to the topic
	// tally.
	counted bool
	// operators are those that views of the table may have.
	operators []string
}

// good fails for a value that contains "!!". So the value "!" is good, and the join of two of them
// is not.
func good(v string) string {
	if strings.Contains(v, "!!") {
		panic(v)
	}
	return v
}

var joinKinds = []string{"inner", "left", "outer", "inner foreign", "left foreign"}

// joinViews joins two views. The functions of the join fail for rows that are not good.
func joinViews(kind, name string, left, right view) view {
	l, r, partner := left.table, right.table, itself
	inner := func(l, r string) string { return good(shownBoth(l, r)) }
	outer := func(l, r *string) string { return good(shown(l, r)) }
	keepLeft := func(l string, r *string) string { return outer(&l, r) }
	foreignKey := func(k, v string) (string, bool) { return named(k, good(v)) }
	var joined textTable
	switch kind {
	case "inner":
		joined = l.Join(r, inner)
	case "left":
		joined = l.LeftJoin(r, keepLeft)
	case "outer":
		joined = l.OuterJoin(r, outer)
	case "inner foreign":
		joined, partner = l.JoinForeign(name, r, foreignKey, inner), named
	case "left foreign":
		joined, partner = l.LeftJoinForeign(name, r, foreignKey, keepLeft), named
	}
	return view{table: joined, rows: func(l, r textRows) textRows {
		return joinedRows(left.rows(l, r), right.rows(l, r), partner, !strings.HasPrefix(kind, "inner"), kind == "outer")
	}}
}

// drawJoin draws two views of the tables l and r, and joins them.
func drawJoin(rt *rapid.T, kind, name string, l, r view) view {
	v := joinViews(kind, name, drawView(rt, name+"l", l, r), drawView(rt, name+"r", l, r))
	if rapid.Bool().Draw(rt, "stored") {
		v.table = v.table.Stored(name + "-rows")
	}
	return v
}

// drawView draws a view of the tables l and r. The name is that of its join, if it is one.
func drawView(rt *rapid.T, name string, l, r view) view {
	kinds := []string{"l", "r"}
	if len(name) < 3 { // joins are nested at most twice
		kinds = append(kinds, joinKinds...)
	}
	var v view
	switch kind := rapid.SampledFrom(kinds).Draw(rt, "view"); kind {
	case "l":
		v = l
	case "r":
		v = r
	default:
		v = drawJoin(rt, kind, name, l, r)
	}
	for i := range rapid.IntRange(0, 2).Draw(rt, "operators") {
		v = drawOperator(rt, fmt.Sprint(name, i), l.operators, v)
	}
	return v
}

// drawOperator draws a view of v.
func drawOperator(rt *rapid.T, name string, operators []string, v view) view {
	from := v.rows
	switch rapid.SampledFrom(operators).Draw(rt, "then") {
	case "filter":
		isShort := func(_, v string) bool { return len(good(v)) < 3 }
		return view{table: v.table.Filter(isShort), rows: func(l, r textRows) textRows {
			rows := maps.Clone(from(l, r))
			maps.DeleteFunc(rows, func(k, v string) bool { return !isShort(k, v) })
			return rows
		}}
	case "map":
		mark := func(v string) string { return good(v) + "'" }
		return view{table: v.table.MapValues(mark), rows: func(l, r textRows) textRows {
			rows := maps.Clone(from(l, r))
			for k, v := range rows {
				rows[k] = mark(v)
			}
			return rows
		}}
	case "wait":
		return view{table: v.table.OnCommit(), rows: from}
	case "throttle":
		return view{table: v.table.Throttle(name+"-slow", ms(20), topology.MaxRecords(2)), rows: from}
	case "count":
		n := v.table.GroupBy(func(k, v string) (string, string) { return v, k }).Count(name+"-count", few)
		return view{table: n.Filter(func(_ string, n int64) bool { return n > 0 }).MapValues(func(n int64) string { return fmt.Sprint(n) }),
			rows: func(l, r textRows) textRows { return amounts(from(l, r)) }}
	}
	return v
}

// drawTopology builds a topology that sends the rows of a join, and may count them.
func drawTopology(rt *rapid.T, kind string, operators []string) (*topology.Topology, view) {
	b := topology.NewUnordered()
	v := drawJoin(rt, kind, "j",
		view{table: b.Table("l", words, few), operators: operators, rows: func(l, _ textRows) textRows { return l }},
		view{table: b.Table("r", more, few), rows: func(_, r textRows) textRows { return r }})
	v.table.To(joinedTopic)
	if v.counted = rapid.Bool().Draw(rt, "counted"); v.counted {
		v.table.GroupBy(func(k, v string) (string, string) { return good(v), k }).Count("n", few).
			MapValues(func(n int64) string { return fmt.Sprint(n) }).To(tally)
	}
	top, err := b.Build()
	switch {
	case err == nil:
	case strings.Contains(err.Error(), "old values of its rows cannot be worked out"):
		rt.Skip(err)
	default:
		rt.Fatal(err)
	}
	return top, v
}

// checkEachJoin checks a property of joins of each kind. Their views have some of the operators.
func checkEachJoin(t *testing.T, operators []string, property func(t *testing.T, rt *rapid.T, top *topology.Topology, v view)) {
	for _, kind := range joinKinds {
		t.Run(kind, func(t *testing.T) {
			rapid.Check(t, func(rt *rapid.T) {
				top, v := drawTopology(rt, kind, operators)
				property(t, rt, top, v)
			})
		})
	}
}

// check compares the rows of a view, as they were last sent and counted, with those of a batch.
func (v view) check(rt *rapid.T, want, joined, counts textRows) {
	if diff := cmp.Diff(want, joined); diff != "" {
		rt.Fatalf("joined: want (-), got (+):\n%s", diff)
	}
	if diff := cmp.Diff(amounts(want), positive(counts)); v.counted && diff != "" {
		rt.Fatalf("counted: want (-), got (+):\n%s", diff)
	}
}

// Nested joins of views of the same tables hold what naive joins of the last rows hold.
func TestNestedJoinsAreNaive(t *testing.T) {
	operators := []string{"filter", "map", "wait", "throttle", "count"}
	checkEachJoin(t, operators, func(t *testing.T, rt *rapid.T, top *topology.Topology, v view) {
		idle := topologytest.CloseIdle(time.Second)
		straight, bad := topologytest.New(t, top, idle), topologytest.New(t, top, idle, topologytest.ManualCommit())
		want := v.rows(lossy(rt, straight, bad))
		for _, d := range []*topologytest.Driver{straight, bad} {
			for range 6 { // an update can wait at each of the operators
				d.Advance(time.Minute)
				d.Commit()
			}
			v.check(rt, want, last(d, "joined"), last(d, "tally"))
		}
	})
}

// Functions fail for some values, and the records are skipped. Once each row has been written anew
// or deleted, the joins hold what a batch over the last rows holds.
func TestJoinsAreNaiveAfterFunctionsFailed(t *testing.T) {
	checkEachJoin(t, []string{"filter", "map", "wait"}, func(t *testing.T, rt *rapid.T, top *topology.Topology, v view) {
		w := start(t, top, func(w *world) { w.env.OnProcess = graph.Policy{Kind: graph.Skip} })
		left, right := make(textRows), make(textRows)
		at := 0
		send := func(topic, key string, values ...string) {
			at += 10
			value := rapid.SampledFrom(append(values, null)).Draw(rt, topic+" "+key)
			rows := map[string]textRows{"words": left, "more": right}[topic]
			if rows[key] = value; value == null {
				delete(rows, key)
			}
			w.send(topic, fmt.Sprintf("%s=%s@%d", key, value, at))
		}
		for range rapid.IntRange(1, 15).Draw(rt, "records") {
			topic, key := rapid.SampledFrom([]string{"words", "more"}), rapid.SampledFrom([]string{"a", "b"})
			send(topic.Draw(rt, "topic"), key.Draw(rt, "key"), "a", "b", "!", "!!", "!!")
			if rapid.IntRange(0, 7).Draw(rt, "commit") == 0 {
				w.commit()
			}
		}
		for _, topic := range []string{"words", "more"} {
			for _, key := range []string{"a", "b"} {
				send(topic, key, "a", "b", "c")
			}
		}
		for range 5 { // an update can wait at each of the operators
			w.commit()
		}
		v.check(rt, v.rows(left, right), latest(w.sent["joined"]), latest(w.sent["tally"]))
	})
}
