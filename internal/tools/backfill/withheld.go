package backfill

import (
	"bytes"
	"encoding/json/jsontext"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/internal/tools/reconcile"
)

// erasedFilter recognizes the past results that would bring an erased key back to an output. No
// store has those any more, so no erasure takes them back.
type erasedFilter struct {
	shape      reconcile.Shape
	key, value *text.Codec
	erased     map[string][]erasure // by the JSON of the key
	rankings   map[ranking]bool     // that are withheld
}

// erasure is a correction that was repeated in a store.
type erasure struct {
	*Correction
	in *store
}

// ranking identifies the slots of a key in one window.
type ranking struct {
	key   string
	start time.Time
}

// erasedFilters returns a filter for each output.
func (x *execution) erasedFilters() (all []*erasedFilter, _ error) {
	first, end := len(x.scope.stores), 0
	isRanked := make([]bool, len(x.ledger.topics))
	for i, out := range x.outputs {
		upstream := x.scope.Upstream(nil, out.sinks...)
		f := x.newErasedFilter(out, upstream)
		all = append(all, f)
		hasSlots := slices.ContainsFunc(upstream, func(n *graph.Node) bool { return x.scope.StoreOf(n).IsIndexed })
		if hasSlots && len(f.erased) > 0 {
			isRanked[first+i], end = true, first+i+1
		}
	}
	if end == 0 {
		return all, nil
	}
	// If only the key's own slot were withheld, the topic would have the next row in two slots.
	return all, walk(x.ledger.want, x.ledger.got, end, func(topic int, want, got []row) error {
		if isRanked[topic] {
			all[topic-first].noteRanking(want, got)
		}
		return nil
	})
}

func (x *execution) newErasedFilter(out *output, upstream []*graph.Node) *erasedFilter {
	topic, _ := x.catalog.Topic(out.Name)
	f := &erasedFilter{shape: out.Shape, key: topic.Key, value: topic.Value,
		erased: make(map[string][]erasure), rankings: make(map[ranking]bool)}
	f.shape.HasSlots = true // so that Plain drops the index of any slot
	for _, c := range x.Corrections {
		for _, s := range c.stores {
			isRepeated := c.Outcomes[s.Name] == staysErased || c.Outcomes[s.Name] == keepsRows
			if c.Op == correction.Erase && isRepeated && overlap(s.nodes, upstream) {
				f.erased[c.keyJSON] = append(f.erased[c.keyJSON], erasure{c, s})
			}
		}
	}
	return f
}

func (f *erasedFilter) split(r row) diff.Row {
	key, _ := f.key.JSON(r.Key)
	return f.shape.Plain(key)
}

func (f *erasedFilter) noteRanking(want, got []row) {
	for _, r := range want {
		isSent := slices.ContainsFunc(got, func(old row) bool { return sameValue(old, r) })
		if isSent || !f.withholds(r, got) {
			continue
		}
		if plain := f.split(r); !plain.Start.IsZero() {
			f.rankings[ranking{string(plain.Key), plain.Start}] = true
		}
	}
}

// withholds reports whether a result must not be sent. got is what the topic has in its place.
func (f *erasedFilter) withholds(r row, got []row) bool {
	if len(f.erased) == 0 || r.Value == nil {
		return false
	}
	plain := f.split(r)
	if !f.shape.HasEvents && plain.Start.IsZero() { // a store has this row
		return false
	}
	wasErased := func(key string) bool {
		return slices.ContainsFunc(f.erased[key], func(e erasure) bool { return e.covers(r.Time, plain.Start) })
	}
	if f.rankings[ranking{string(plain.Key), plain.Start}] || wasErased(string(plain.Key)) {
		return true
	}
	// Where the topic still has the key, as in the ranking of a stream, a repair brings nothing back.
	return slices.ContainsFunc(f.stringsOf(r), func(key string) bool {
		hasKey := func(old row) bool { return old.Value != nil && slices.Contains(f.stringsOf(old), key) }
		return wasErased(key) && !slices.ContainsFunc(got, hasKey)
	})
}

// covers reports whether an erasure has taken the records of a result. start is that of its window,
// or zero.
func (e erasure) covers(at int64, start time.Time) bool {
	if !start.IsZero() {
		at = start.UnixMilli() // other keys can give a slot a later time
		if slices.Contains(e.keptWindows[e.in], at) {
			return false
		}
	}
	isSelected := e.Window.IsZero() || e.Window.Equal(start)
	return isSelected && at <= e.Time.UnixMilli()
}

// stringsOf returns the JSON of all strings in a record. Numbers are left out, because customer 7
// and a count of 7 look the same.
func (f *erasedFilter) stringsOf(r row) (all []string) {
	key, _ := f.key.JSON(r.Key)
	value, _ := f.value.JSON(r.Value)
	for _, part := range [][]byte{key, value} {
		d := jsontext.NewDecoder(bytes.NewBuffer(part))
		for token, err := d.ReadToken(); err == nil; token, err = d.ReadToken() {
			parent, length := d.StackIndex(d.StackDepth())
			isName := parent == '{' && length%2 == 1
			if token.Kind() == '"' && !isName {
				quoted, _ := jsontext.AppendQuote(nil, token.String())
				all = append(all, string(quoted))
			}
		}
	}
	return all
}
