//go:build scenarios

package catalog

import (
	"slices"
	"testing"
	"time"
)

// withDisorder is example with a delay of 2 s, and several producers for each source.
func withDisorder(operators, records string) *Case {
	c := example(operators, records)
	c.IsStrict, c.MaxDelay = true, 2*time.Second
	for _, n := range c.nodes {
		if n.isSource() {
			n.options = append(n.options, "TimedBy", disorder)
		}
	}
	return c
}

func TestLogTakesEventsInTimeOrderAndKeepsTheLastRow(t *testing.T) {
	var got []int64
	for _, x := range withDisorder(priced, "0/a@3 0/a@2 2/a@2.5 2/b@2 2/a@1 2/a@3").merged(0) {
		got = append(got, decode(x.Record).value)
	}
	if want := []int64{16, 8, 2, 32, 1}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestDisorderMayShowOnlyWhereNothingDependsOnIt(t *testing.T) {
	const counted = "Builder.Stream Stream.GroupByKey Grouped.Count "
	const inWindows = "Builder.Stream Stream.GroupByKey Grouped.Windowed Windowed.Count "
	for _, x := range []struct {
		operators string
		node      int
		want      likeness
	}{
		{"Builder.Stream Stream.MapValues", 1, sameResults},
		{"Builder.Stream Stream.Deduplicate Stream.MapValues", 2, sameSequence},
		{"Builder.Stream Stream.InOrder", 1, sameSequence},
		{"Builder.Stream Stream.GroupByKey Grouped.Reduce", 2, sameSequence},
		{"Builder.Stream Stream.GroupByKey Grouped.Count/TTL", 2, sameSequence},
		{counted, 2, sameRows},
		{counted + "Table.Stream", 3, sameRows},
		{counted + "Table.Stream Stream.Filter", 4, unlike},
		{counted + "Table.Stream Stream.Filter Stream.GroupByKey Grouped.Count", 2, sameSequence},
		{inWindows + "WindowTable.Final", 3, sameRows},
		{inWindows + "WindowTable.Final", 4, sameSequence},
		{"Builder.Table", 0, sameRows},
		{"Builder.Table Table.Stream Stream.Deduplicate", 0, sameSequence},
		{"Builder.Table Table.Stream Stream.InOrder Stream.Deduplicate", 0, sameRows},
		{"Builder.Stream Builder.Table Stream.JoinTable", 1, sameSequence},
	} {
		if got := withDisorder(x.operators, "0/a@1").nodes[x.node].likenessInAnyOrder(); got != x.want {
			t.Errorf("%s: the likeness of node %d is %d, want %d", x.operators, x.node, got, x.want)
		}
	}
}

// Otherwise "faults" would pass without a sort.
func TestMostExactCasesHaveRecordsThatOvertakeOthersOfTheirKey(t *testing.T) {
	const count = 40
	overtaken := 0
	for seed := range uint64(count) {
		c, has, newest := DrawExact(seed), false, map[[2]string]int64{}
		moments := c.moments()
		c.eachRecord(func(n *node, burst int, r Record) {
			key := [2]string{r.Topic, string(r.Key)}
			has = has || r.Time < newest[key]
			if r.Time < newest[key] && !n.hasDisorder() || ms(moments[burst]-r.Time) >= c.MaxDelay {
				t.Errorf("seed %d: %v breaks what %v declares", seed, r, n)
			}
			newest[key] = max(newest[key], r.Time)
		})
		if has {
			overtaken++
		}
	}
	if overtaken < count/2 {
		t.Errorf("only %d of %d have", overtaken, count)
	}
}

func TestSortedTablesHaveBackdatedRows(t *testing.T) {
	sorted := 0
	for seed := range uint64(200) {
		c := DrawArriving(seed, Hazards{Delays: true, TimedDeletes: true})
		c.eachRecord(func(n *node, _ int, r Record) {
			if r.Time == backdatedTo && c.MaxDelay > 0 && !n.uses(inLogOrder) {
				sorted++
			}
		})
	}
	if sorted == 0 {
		t.Error("no sorted table has a backdated row")
	}
}

// Whether an overtaken row has been in a group for a moment decides if that group has a row of 0.
func TestEmptyGroupEqualsNoRowIfUpdatesMayDiffer(t *testing.T) {
	const counted = "Builder.Table Table.GroupBy GroupedTable.Count Table.MapValues"
	c := withDisorder(counted, "0/a@1")
	count, ref := c.nodes[2], &reference{}
	row := func(value int64) Record {
		return Record{Topic: count.output(), Key: []byte("a"), Value: bytesOf(value)}
	}
	for _, x := range []struct {
		got, want []Record
		passes    bool
	}{
		{[]Record{row(1), row(0)}, nil, true},
		{nil, []Record{row(1), row(0)}, true},
		{[]Record{row(1)}, nil, false},
		{[]Record{row(0)}, []Record{row(1)}, false},
	} {
		ref.results = map[string][]result{}
		for _, r := range x.want {
			ref.results[r.Topic] = append(ref.results[r.Topic], result{Record: r})
		}
		if err := c.newJudge(Observed{Outputs: x.got}).compareRows(count, ref); (err == nil) != x.passes {
			t.Errorf("%v where one log gives %v: the verdict is %v", x.got, x.want, err)
		}
	}
	if got := c.exactLikeness(c.nodes[3], ref); got != unlike {
		t.Errorf("with disorder, the likeness downstream is %d", got)
	}
	inOrder := example(counted, "0/a@1")
	if inOrder.exactLikeness(inOrder.nodes[3], ref) == unlike {
		t.Error("without disorder, the node downstream is not compared")
	}
}
