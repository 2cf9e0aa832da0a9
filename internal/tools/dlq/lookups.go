package dlq

import (
	"fmt"
	"math"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
)

// lookup is a table whose present row a replay would join.
type lookup struct {
	table  string
	latest int64 // the event time of its latest input
	// canBackfill is set if a backfill can join the record with the row of its time.
	canBackfill bool
}

// lookupsAt returns the tables that some nodes join.
func (f *forecast) lookupsAt(nodes []*graph.Node) (all []lookup) {
	add := func(x lookup) {
		if !slices.Contains(all, x) {
			all = append(all, x)
		}
	}
	for _, n := range nodes {
		for _, table := range n.Globals { // no offset says when it has changed
			add(lookup{table: table, latest: math.MaxInt64})
		}
		for _, table := range n.Lookups {
			writers := f.far.Writers[table]
			hasHistory := len(writers) > 0 && f.far.StoreOf(writers[0]).Layout.Form == state.ByVersion
			if n.LooksUpRows && !hasHistory {
				add(lookup{table, f.latestInput(writers), slices.ContainsFunc(f.far.Downstream(nil, n), f.canBackfill)})
			}
		}
	}
	return all
}

// latestInput returns the latest event time that the sources of some nodes have read.
func (f *forecast) latestInput(nodes []*graph.Node) int64 {
	latest := int64(-1)
	for _, n := range f.far.Upstream(nil, nodes...) {
		if in := f.far.Input[n]; in != nil {
			latest = max(latest, f.inputTimes[in.Full(f.c.Application)])
		}
	}
	return latest
}

// warnOfLaterRows holds no letter back: the row of its key may be the same, or the user may want
// the present one.
func (r *route) warnOfLaterRows(l *Letter) {
	for _, x := range r.lookups {
		if x.latest <= l.record.Timestamp {
			continue
		}
		step := "do not replay it"
		if x.canBackfill {
			step = "backfill instead"
		}
		l.Warnings = append(l.Warnings, fmt.Sprintf("may join a later row of %q: if that is wrong, %s", x.table, step))
	}
}
