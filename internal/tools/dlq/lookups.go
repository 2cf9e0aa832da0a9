package dlq

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/processor"
)

// lookup is a table whose present row a replay would join.
type lookup struct {
	table  string
	node   string // the join
	latest int64  // the event time of the table's latest input
	// hasKey is set if the row has the key of the letter.
	hasKey bool
	// isAsOf is set if the record joins the row of its own time, whenever it is processed.
	isAsOf bool
	// canBackfill is set if a backfill can join the record with the row of its time.
	canBackfill bool
}

// lookupsAt returns the tables that some nodes join, which are downstream of a source.
func (f *forecast) lookupsAt(source *graph.Node, nodes []*graph.Node) (all []lookup) {
	var rekeyed []*graph.Node
	for _, n := range f.far.Downstream(nil, source) {
		if n.Keys != graph.SameKeys && f.far.Input[n] == nil {
			rekeyed = append(rekeyed, f.far.Downstream(nil, n)...)
		}
	}
	for _, n := range nodes {
		for _, table := range n.Globals { // no offset says when it has changed
			all = append(all, lookup{table: table, node: n.Name, latest: math.MaxInt64})
		}
		for _, table := range n.Lookups {
			writers, form := f.far.Writers[table], state.Form(0)
			if len(writers) > 0 {
				form = f.far.StoreOf(writers[0]).Layout.Form
			}
			if n.LooksUpRows {
				all = append(all, lookup{table: table, node: n.Name, latest: f.latestInput(writers),
					hasKey:      (form == state.ByKey || form == state.ByVersion) && !slices.Contains(rekeyed, n),
					isAsOf:      form == state.ByVersion,
					canBackfill: slices.ContainsFunc(f.far.Downstream(nil, n), f.canBackfill)})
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

// rowState says which row a replay would join. Of several tables, the highest counts.
type rowState uint8

const (
	asThen       rowState = iota // that of the record's time, or the first one if it had none
	unchecked                    // see histories.longest
	stillMissing                 // none, like the original
	changed                      // another one, as far as is known
)

// isMiss reports whether a letter's record has found no row.
func isMiss(l *Letter) bool {
	return l.Reason == string(processor.NoRow) || l.Reason == string(processor.RowNewer)
}

// warnOfRows compares the rows that a replay would join with those of the record's time.
func (s *scanner) warnOfRows(l *Letter, r *route) (worst rowState) {
	for _, x := range r.lookups {
		hadNoRow := isMiss(l) && l.Node == x.node
		if !hadNoRow && (x.isAsOf || x.latest <= l.record.Timestamp) {
			continue
		}
		found, what := s.compareRows(l, x, hadNoRow)
		if found == changed && x.canBackfill && !hadNoRow {
			what += ": if that is wrong, backfill instead"
		}
		if what != "" && !slices.Contains(l.Warnings, what) {
			l.Warnings = append(l.Warnings, what)
		}
		worst = max(worst, found)
	}
	return worst
}

func (s *scanner) compareRows(l *Letter, x lookup, hadNoRow bool) (_ rowState, warning string) {
	if x.isAsOf {
		return s.findRowAsOf(l, x)
	}
	if !x.hasKey {
		return changed, fmt.Sprintf("may join a later row of %q, whose key is not known", x.table)
	}
	versions, err := s.rows.of(x.table, l)
	if errors.Is(err, errTooLong) {
		return unchecked, ""
	} else if err != nil {
		return changed, fmt.Sprintf("may join a later row of %q, which cannot be checked (%v)", x.table, err)
	}
	then, now := versions.at(l.record.Timestamp), versions.at(math.MaxInt64)
	if hadNoRow && !then.exists {
		then = versions.firstAfter(l.record.Timestamp)
	}
	switch {
	case hadNoRow && !now.exists:
		return stillMissing, fmt.Sprintf("still finds no row in %q", x.table)
	case then.exists != now.exists || then.hash != now.hash:
		return changed, fmt.Sprintf("joins a row of %q that has changed since", x.table)
	}
	return asThen, ""
}

// findRowAsOf looks for the row that a record has missed at JoinAsOf. A later one does not help.
func (s *scanner) findRowAsOf(l *Letter, x lookup) (_ rowState, warning string) {
	warning = fmt.Sprintf("finds no row of its time in %q again, unless you produce a backdated one", x.table)
	if !x.hasKey {
		return stillMissing, warning
	}
	versions, err := s.rows.of(x.table, l)
	switch {
	case errors.Is(err, errTooLong):
		return unchecked, ""
	case err != nil:
		return stillMissing, fmt.Sprintf("%s; the rows cannot be checked (%v)", warning, err)
	case !versions.at(l.record.Timestamp).exists:
		return stillMissing, warning
	}
	return asThen, ""
}
