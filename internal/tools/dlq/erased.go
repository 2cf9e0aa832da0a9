package dlq

import (
	"context"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/instance/correction"
)

// erasures are the entries of `state erase` in the journal, by store.
type erasures map[string][]correction.Entry

func erasuresIn(journal []correction.Entry) erasures {
	all := make(erasures)
	for _, e := range journal {
		if e.Op == correction.Erase {
			all[e.Store] = append(all[e.Store], e)
		}
	}
	return all
}

// isErased reports whether a kept record is from before an erasure of its key. Its event time
// counts too, because the record is kept once more when a reset reads it again.
func (f *forecast) isErased(ctx context.Context, l *Letter, all erasures) (bool, error) {
	if len(all) == 0 || !l.isKept || l.record.Key == nil {
		return false, nil
	}
	isLater := func(e correction.Entry) bool { return e.Time.UnixMilli() >= min(l.keptAt, l.record.Timestamp) }
	for store, entries := range all {
		if !slices.ContainsFunc(entries, isLater) || !f.mayShareKeys(l.topic, store) {
			continue
		}
		stored, err := f.asKeyOf(ctx, l, store)
		if err != nil {
			return false, err
		}
		if slices.ContainsFunc(entries, func(e correction.Entry) bool {
			return isLater(e) && (e.Concerns(store, l.record.Key) || e.Concerns(store, stored))
		}) {
			return true, nil
		}
	}
	return false, nil
}

// mayShareKeys reports whether the keys of an input may mean the same as those of a store. They do
// not if its records meet only other stores: to erase customer 42 must not hide the order 42.
func (f *forecast) mayShareKeys(topic, store string) bool {
	in := f.inputs[topic]
	if in.node == nil || len(f.far.Writers[store]) == 0 {
		return true
	}
	meetsOthers := false
	for _, n := range f.far.Downstream(nil, in.node) {
		if n.WrittenStore == store || slices.Contains(n.Lookups, store) || slices.Contains(n.Stores, store) {
			return true
		}
		meetsOthers = meetsOthers || n.WrittenStore != "" || len(n.Lookups) > 0
	}
	return !meetsOthers
}

// asKeyOf returns the key of a letter as a store encodes it, since a producer may spell it
// otherwise or give it another schema id. It returns the letter's own bytes if the store cannot
// have the key.
func (f *forecast) asKeyOf(ctx context.Context, l *Letter, store string) ([]byte, error) {
	s, err := f.catalog.Store(store)
	if err != nil {
		return l.record.Key, nil
	}
	key, err := correction.EncodeKey(ctx, f.c.Application, s.Decl, []byte(text.Plain(l.decoded(f.catalog).Key)))
	switch {
	case current.IsOutage(err):
		return nil, err
	case err != nil:
		return l.record.Key, nil
	}
	return key, nil
}
