//go:build scenarios

package recompute

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// Each partition ends at the offset 3.
func TestInputsSayWhichRecordsAreMissing(t *testing.T) {
	deletes, compacts := cluster.Settings{Deletes: true}, cluster.Settings{Compacts: true}
	both := cluster.Settings{Deletes: true, Compacts: true}
	hadStart := meta.Source{FirstCount: meta.Some(1)}
	began := meta.Source{FirstCount: meta.Some(1), Began: meta.Some(1)}
	for name, c := range map[string]struct {
		settings cluster.Settings
		offsets  []int64
		source   meta.Source
		want     Missing
	}{
		"whole":            {settings: both, offsets: []int64{0, 1, 2}},
		"marker":           {settings: deletes, offsets: []int64{0, 2}},
		"gap":              {settings: both, offsets: []int64{0, 2}, want: Missing{MayBeThinned: true}},
		"gap at the end":   {settings: both, offsets: []int64{0, 1}, want: Missing{MayBeThinned: true}},
		"unknown settings": {offsets: []int64{0, 2}, want: Missing{MayBeThinned: true}},
		"cut by retention": {settings: both, offsets: []int64{1, 2}, want: Missing{IsCut: true}},
		"compacted start":  {settings: compacts, offsets: []int64{1, 2}, want: Missing{IsCut: true, MayBeThinned: true}},
		"unknown start":    {offsets: []int64{0, 1, 2}, source: hadStart, want: Missing{HasUnknownStart: true}},
		"known start":      {offsets: []int64{1, 2}, source: began},
	} {
		p := local.Partition{Topic: "in"}
		at := Position{p: {Meta: meta.Meta{Source: c.source}}}
		j := &Job{Inputs: map[string]*graph.Input{"in": {Name: "in"}}, spanned: at,
			topics: map[string]cluster.Settings{"in": c.settings}}
		inputs := j.FindInputs(Span{Ranges: map[local.Partition]local.Range{p: {From: c.offsets[0], End: 3}}, at: at})
		var pass Pass
		inputs.Watch(&pass)
		for _, offset := range c.offsets {
			pass.Fetched(p, []engine.Record{{Offset: offset}})
		}
		if got := inputs.MissingOf("in"); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}
