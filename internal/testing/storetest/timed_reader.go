package storetest

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/window"
)

// readCommitted compares what a reader sees with what is committed.
func (w *timedWorld) readCommitted() {
	r := w.decl.Read(View{Stores: []state.Live{w.live}}).(store.WindowReader[string, string])
	ctx := context.Background()
	k := w.draw()
	start := k.at
	if w.sessions {
		start = k.from
	}
	v, ok, err := r.Get(ctx, window.Of(k.key, time.UnixMilli(start), time.UnixMilli(k.at)))
	want, there := w.committed[k]
	there = there && !w.gone(k.at, w.committedObserved)
	if err != nil || ok != there || ok && v != want.value {
		w.t.Fatalf("a reader gets %q, %v, %v of %+v, want %q, %v", v, ok, err, k, want.value, there)
	}
	lo, hi := w.window()
	var got []string
	for e, err := range r.Fetch(ctx, k.key, time.UnixMilli(lo), time.UnixMilli(hi)) {
		w.must(err)
		got = append(got, fmt.Sprintf("%q %v %s", e.Key.Key, w.place(e.Key), e.Value))
	}
	touches := w.touching(lo, hi)
	if want := w.want(w.committed, w.committedObserved, func(o timedKey) bool { return o.key == k.key && touches(o) }); !slices.Equal(got, want) {
		w.t.Fatalf("a reader fetches %q in [%d, %d]:\n%q\nwant\n%q", k.key, lo, hi, got, want)
	}
	got = nil
	for e, err := range r.All(ctx, time.UnixMilli(lo), time.UnixMilli(hi)) {
		w.must(err)
		got = append(got, fmt.Sprintf("%q %v %s", e.Key.Key, w.place(e.Key), e.Value))
	}
	same(w.t, fmt.Sprintf("what a reader finds in [%d, %d]", lo, hi), got,
		w.want(w.committed, w.committedObserved, func(o timedKey) bool { return o.at >= lo && o.at <= hi }))
}

func (w *timedWorld) place(k window.Key[string]) spot {
	if w.sessions {
		return spot{k.End().UnixMilli(), k.Start().UnixMilli()}
	}
	return spot{at: k.Start().UnixMilli()}
}
