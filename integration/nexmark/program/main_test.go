package main

import (
	"slices"
	"testing"
	"time"

	model "github.com/kolkstreams/kolk/examples/nexmark"
	"github.com/kolkstreams/kolk/integration/nexmark"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// The queries run without a broker. Their events cross midnight, and so the end of every window.
func TestQueriesEqualSQL(t *testing.T) {
	in := nexmark.Input{Events: 6000, Seed: 1, Start: time.Date(2026, 3, 1, 23, 59, 59, 850e6, time.UTC)}
	events := slices.Collect(in.All())
	judge, err := nexmark.StartJudge(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer judge.Close()
	all := slices.Concat(nexmark.Queries, nexmark.Variants)
	if len(all) != len(queries) {
		t.Errorf("the examples have %d queries, and the benchmark %d", len(queries), len(all))
	}
	for _, q := range all {
		t.Run(q.Name, func(t *testing.T) {
			result := q.NewResult()
			for _, r := range results(t, q.Name, events) {
				result.Add(r.Key, r.Value)
			}
			if rows, err := judge.Check(t.Context(), q, in, result); err != nil || rows == 0 {
				t.Errorf("%d rows were compared: %v", rows, err)
			}
		})
	}
}

// The benchmark page names the queries that run in event-time order.
func TestListSaysWhichQueriesAreOrdered(t *testing.T) {
	for _, q := range nexmark.Queries {
		top, err := build(q.Name, model.Job{Events: "events", Side: "side", Results: "results"})
		if err != nil {
			t.Fatal(err)
		}
		if got := graph.GraphOf(top).IsOrdered; got != q.IsOrdered {
			t.Errorf("%s: IsOrdered is %v in the program, and %v in nexmark.Queries", q.Name, got, q.IsOrdered)
		}
	}
}

func results(t *testing.T, query string, events []nexmark.Event) []topologytest.Raw {
	j := model.Job{Events: "events", Side: "side", Results: "results"}
	top, err := build(query, j)
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, top, topologytest.Partitions(4), topologytest.ManualCommit())
	if slices.Contains(top.Topics("").Inputs, j.Side) {
		side := d.Input(topology.NewTopic(j.Side, serde.Int64(), serde.String()))
		for key := range int64(10_000) {
			side.Send(key, nexmark.SideValue(key))
		}
	}
	in := d.Input(topology.NewTopic(j.Events, serde.None(), serde.Bytes()))
	for i, e := range events {
		in.SendRecord(processor.Record[model.None, []byte]{NullKey: true, Value: e.JSON, Time: e.Time})
		if i%500 == 499 {
			d.Commit()
		}
		if i == 1999 {
			d.Restart()
		}
	}
	for range 4 { // each commit may send records to the next repartition topic
		d.Commit()
	}
	return d.Records(j.Results)
}
