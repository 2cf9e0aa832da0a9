// Package rank keeps the members behind distinct counts, rankings, minima and maxima. Each member
// has a row, so no row grows with their number. It works on bytes, and has no type parameters.
//
// The operators have two stores. The first is an ordinary table of results, or of a ranking's
// slots. The second has a layout of this package, with names as package element says:
//
//	Sets     key | member       which of 64 sets have the member
//	Top      key | level, node  the last places below a node of a tournament
//	Scores   key | score        how many rows have the score
//
// The types Board, Tally and Tracked, which keep the rows of tables, describe their own layouts.
//
// Top leaves the slots of a stream's ranking unsorted, and readers sort them. So a record that
// enters costs one update and a few point lookups. Ranks would change n rows, and sorted rows
// would need a scan for each record. Board must find the successor of a row that leaves, so it
// indexes all rows and keeps its slots sorted. An update changes the slots between two ranks.
//
// Tracked exists because neither values nor times tell the rows of an expired aggregate from later
// ones. It costs a header on each change and a mark for each row, but the topic and the aggregates
// keep the formats of Kafka Streams.
package rank

import (
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/rows"
)

// Rows is a key-value store or a window store. A key-value store ignores the starts of windows.
type Rows struct {
	*rows.Memory
	table *rows.Table
	timed *rows.Timed
}

// RowsOf returns the rows of an open store.
func RowsOf(live state.Live) Rows {
	if t, ok := live.(*rows.Timed); ok {
		return Rows{Memory: &t.Memory, timed: t}
	}
	t := live.(*rows.Table)
	return Rows{Memory: &t.Memory, table: t}
}

// Last returns an entry, also if its TTL is over. The value is valid until the next write.
func (r Rows) Last(name []byte, start int64) (value []byte, at int64, ok bool) {
	if r.timed != nil {
		value, _, at, ok = r.timed.Get(name, rows.Place{At: start})
	} else {
		value, _, at, ok = r.table.Last(name)
	}
	return value, at, ok
}

// Gone reports whether the TTL of an entry with the given time is over.
func (r Rows) Gone(at int64) bool { return r.table != nil && r.table.Gone(at) }

// HasWindows reports whether this is a window store.
func (r Rows) HasWindows() bool { return r.timed != nil }

// Admits reports whether the window has not expired.
func (r Rows) Admits(start int64) bool {
	return r.timed == nil || r.timed.Admits(rows.Place{At: start})
}

func (r Rows) set(name []byte, start int64, value []byte, at int64) {
	if r.timed != nil {
		r.timed.Set(name, rows.Place{At: start}, value, at)
	} else {
		r.table.Set(name, value, at)
	}
}

// Declare completes the declaration of an operator's second store, which takes its windows and
// options from the first. key is the serde of the records' keys. layout says what the rows are,
// for meta.StoreFormat.
func Declare(d, first *state.Decl, key any, layout string) {
	d.Layout = state.Layout{Form: first.Layout.Form, Key: key, IsInternal: true, Erasure: state.Erasure{Like: first}}
	d.Kind, d.Key, d.Value, d.Elements, d.Own = first.Kind, first.Key, layout, &state.Elements{}, true
	d.Retention, d.Beyond, d.Ends, d.Segmented = first.Retention, first.Beyond, first.Ends, first.Segmented
	d.InMemory, d.Config, d.Version, d.Fresh = first.InMemory, first.Config, first.Version, first.Fresh
	if first.OldName != "" {
		d.OldName = first.Before(d.Name)
	}
	d.Open = func(env state.Env) state.Live {
		if d.Segmented {
			return rows.NewTimed(d, env)
		}
		return rows.NewTable(d, env)
	}
}
