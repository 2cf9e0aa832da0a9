//go:build scenarios

package catalog

import (
	"flag"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// These tests ask the engine whether the answers of package graph are true.

var triesAllPairs = flag.Bool("pairs", false, "check the answers of graph for each pair of entries")

// smallCases visits a case for each entry, or with -pairs for each pair of entries.
func smallCases(visit func(name string, c *Case, top *topology.Topology)) {
	try := func(name string, choices []choice) {
		c := &Case{partitions: 1, IsStrict: true}
		c.link(choices)
		if choices == nil || slices.ContainsFunc(c.nodes, func(n *node) bool { return n.width > 1 }) {
			return
		}
		(&writer{Case: c, Rand: rand.New(rand.NewPCG(hash(name), 0))}).write(allGoOn)
		c.derive()
		if top, err := c.Build(Hooks{}); err == nil { // Build refuses some shapes only with NewStrict
			visit(name, c, top)
		}
	}
	seen := make(map[*entry]bool)
	for _, p := range candidates() {
		if isNew := !seen[p[0]] || !seen[p[1]]; isNew || *triesAllPairs {
			choices := witness(p)
			seen[p[0]], seen[p[1]] = seen[p[0]] || choices != nil, seen[p[1]] || choices != nil
			try(p[0].name+" "+p[1].name, choices)
		}
	}
}

// resultsOf runs a case without some of its records, and returns the values of each output by key.
// Unless commitsEach, it commits only at the end of a burst.
func resultsOf(t *testing.T, c *Case, top *topology.Topology, skips func(Record) bool, commitsEach bool,
) map[string]map[string][]string {
	var failure firstFailure
	defer failure.close()
	d := c.newDriver(&failure, top, topologytest.ManualCommit())
	for _, b := range c.Bursts {
		for _, r := range c.inTurns(b.Records, true) {
			if skips(r) {
				continue
			}
			sendTo(d, r)
			if commitsEach {
				d.Commit()
			}
		}
		d.Commit()
	}
	for range 8 { // each holder waits for a nudge of its own
		d.Advance(c.Patience / 4)
		d.Commit()
	}
	all := make(map[string]map[string][]string)
	for _, r := range observe(c, d).Outputs {
		if all[r.Topic] == nil {
			all[r.Topic] = make(map[string][]string)
		}
		all[r.Topic][string(r.Key)] = append(all[r.Topic][string(r.Key)], string(r.Value))
	}
	if failure.err != nil {
		t.Errorf("%v\n%v", failure.err, c)
	}
	return all
}

// rowsAfter returns the table that some updates give.
func rowsAfter(updates map[string][]string) map[string]string {
	rows := make(map[string]string)
	for key, values := range updates {
		if last := values[len(values)-1]; last != "" {
			rows[key] = last
		}
	}
	return rows
}

// compactionOf returns a test for the records of a topic that a later one of their key replaces. It
// must see all records of the case, in turn. The newest record stays, or rows would only expire with
// records that the case does not have.
func (c *Case) compactionOf(topic string) func(Record) bool {
	left, newest := make(map[string]int), int64(0)
	for _, b := range c.Bursts {
		for _, r := range b.Records {
			if r.Topic == topic {
				left[string(r.Key)]++
				newest = max(newest, r.Time)
			}
		}
	}
	return func(r Record) bool {
		if r.Topic != topic {
			return false
		}
		left[string(r.Key)]--
		return left[string(r.Key)] > 0 && r.Time != newest
	}
}

// harmOf returns what a node has needed at least, given its results with and without compaction.
// missing is the harm of a missing row.
func harmOf(n *node, whole, thinned map[string][]string, missing graph.History) graph.History {
	if !n.out.isTable() {
		for key, values := range thinned {
			if slices.ContainsFunc(values, func(v string) bool { return !slices.Contains(whole[key], v) }) && !n.mayShowRows() {
				return graph.UpToFunction
			}
		}
		return graph.LastRecord
	}
	want, got := rowsAfter(whole), rowsAfter(thinned)
	for key, value := range got {
		if want[key] != value {
			return graph.UpToFunction
		}
	}
	if len(got) < len(want) {
		return missing
	}
	return graph.LastRecord
}

func sinkOf(f *graph.Flow, topic string) *graph.Node {
	for n, out := range f.Output {
		if out.Name == topic {
			return n
		}
	}
	return nil
}

func keepsAll(Record) bool { return false }

func TestHistoryNeededCoversWhatCompactionChanges(t *testing.T) {
	isShown := make(map[graph.History]bool) // an answer, by a result that differs
	smallCases(func(name string, c *Case, top *topology.Topology) {
		g := graph.GraphOf(top)
		f := graph.NewFlow(graph.Parents|graph.Repartitions|graph.Rereads|graph.Choices|graph.SharedStores, g.Subs...)
		whole := resultsOf(t, c, top, keepsAll, true)
		for _, in := range g.Inputs() {
			if in.IsInternal() || len(f.Before[in.Node]) > 0 {
				continue
			}
			thinned := resultsOf(t, c, top, c.compactionOf(in.Name), true)
			for _, n := range c.nodes {
				sink := sinkOf(f, n.output())
				if sink == nil || !slices.Contains(f.Downstream(nil, in.Node), sink) {
					continue
				}
				missing := graph.LastChosen
				if slices.ContainsFunc(f.Upstream(nil, sink), func(m *graph.Node) bool { return m.KeepsEmptyGroups }) {
					missing = graph.PastGroups
				}
				answer, harm := f.HistoryNeeded(in.Node, sink), harmOf(n, whole[n.output()], thinned[n.output()], missing)
				isShown[answer] = isShown[answer] || harm > graph.LastRecord
				// What is made of empty groups may have any other value.
				followsGroups := answer == graph.PastGroups &&
					len(slices.DeleteFunc(f.Upstream(nil, sink), func(m *graph.Node) bool { return m.Order == graph.AnyOrder })) > 2
				if harm > answer && !followsGroups {
					t.Errorf("%s: %v needs %d of %s, and graph says %d", name, n, harm, in.Name, answer)
				}
			}
		}
	})
	for answer := graph.PastGroups; answer <= graph.EachRecord; answer++ {
		if !isShown[answer] && (answer != graph.LastChosen || *triesAllPairs) {
			t.Errorf("no result differs for which graph says %d", answer)
		}
	}
}

// TestDrawnCasesAtRandomSpeeds does the same for the order of partitions.
func TestTimingOfCoversWhatCommitsChange(t *testing.T) {
	var differing int
	smallCases(func(name string, c *Case, top *topology.Topology) {
		g := graph.GraphOf(top)
		f := graph.NewFlow(graph.Parents|graph.Repartitions|graph.Rereads|graph.Choices|graph.SharedStores, g.Subs...)
		isNamed := func(n *graph.Node) bool {
			isException := slices.ContainsFunc(g.OrderExceptions(), func(x graph.OrderException) bool { return x.Node == n })
			return isException || f.TimingOf(n) != 0
		}
		often, seldom := resultsOf(t, c, top, keepsAll, true), resultsOf(t, c, top, keepsAll, false)
		for _, n := range c.nodes {
			sink := sinkOf(f, n.output())
			if sink == nil || maps.EqualFunc(often[n.output()], seldom[n.output()], slices.Equal) {
				continue
			}
			differing++
			if !slices.ContainsFunc(f.Upstream(nil, sink), isNamed) {
				t.Errorf("%s: commits change the results of %v, and graph names no cause", name, n)
			}
		}
	})
	if differing == 0 {
		t.Error("commits have changed no result")
	}
}
