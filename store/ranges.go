package store

import (
	"context"
	"fmt"
	"iter"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/window"
)

// Reverse returns a context with which the loops of readers run backwards: from the last partition
// to the first, and in each from the last entry to the first. Bounds keep their meaning, so from is
// still the lower one.
func Reverse(ctx context.Context) context.Context { return context.WithValue(ctx, reverseKey{}, true) }

type reverseKey struct{}

func isReverse(ctx context.Context, q *state.Question) bool {
	return q.Op != state.OpGet && ctx.Value(reverseKey{}) != nil
}

// FetchRange is WindowReader.Fetch for the keys between first and last, both included, by their
// encoded form. It visits one partition after the other. The entries of a key have the order of
// Fetch, but those of other keys may come between them.
func FetchRange[K comparable, V any](
	ctx context.Context, r WindowReader[K, V], first, last K, from, to time.Time,
) iter.Seq2[Entry[window.Key[K], V], error] {
	own, ok := r.(*windowReader[K, V])
	if !ok {
		return iterate(foreign("FetchRange"), windowOf[K, V])
	}
	q := state.Question{Op: state.OpPeriod, Lo: from.UnixMilli(), Hi: to.UnixMilli()}
	return iterate((*reader)(own).keysBetween(ctx, q, first, last), windowOf[K, V])
}

// Versions visits the values that a key had at some time in [from, to], the oldest first, as far as
// the history keeps them. A delete ends a version, and is none itself.
func Versions[K comparable, V any](
	ctx context.Context, r VersionedReader[K, V], key K, from, to time.Time,
) iter.Seq2[VersionedValue[V], error] {
	found := foreign("Versions")
	if own, ok := r.(*versionedReader[K, V]); ok {
		q := state.Question{Op: state.OpPeriod, Lo: from.UnixMilli(), Hi: to.UnixMilli()}
		found = func(visit func(result) error) error { return (*reader)(own).ask(ctx, key, q, visit) }
	}
	return iterate(found, versionOf[V])
}

func foreign(function string) results {
	return func(func(result) error) error { return fmt.Errorf("store.%s: %w", function, errForeign) }
}
