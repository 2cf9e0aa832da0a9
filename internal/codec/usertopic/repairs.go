package usertopic

import (
	"context"
	"sync/atomic"
)

// Repairs tells the caller of Decode that only a lenient serde can read the bytes. They must not be
// copied to a repartition topic or a store, which strict serdes and older releases read.
type Repairs struct {
	// Wanted is set if a strict serde must find the same value in the copy. This is slower.
	Wanted atomic.Bool
	// WantedIfRefused is set if it is enough that a strict serde does not fail.
	WantedIfRefused atomic.Bool
	last            atomic.Pointer[repair]
}

type repair struct{ from, to []byte }

type repairsKey struct{}

// WithRepairs returns a context for Bind. Serdes that are bound with it report to r.
func WithRepairs(ctx context.Context, r *Repairs) context.Context {
	return context.WithValue(ctx, repairsKey{}, r)
}

// RepairsOf returns the Repairs of a context, or nil.
func RepairsOf(ctx context.Context) *Repairs {
	r, _ := ctx.Value(repairsKey{}).(*Repairs)
	return r
}

// IsWanted reports whether serdes must report all repairs. r may be nil.
func (r *Repairs) IsWanted() bool { return r != nil && r.Wanted.Load() }

// IsWantedIfRefused reports whether serdes must report the repairs of bytes that a strict serde
// refuses. r may be nil.
func (r *Repairs) IsWantedIfRefused() bool {
	return r.IsWanted() || r != nil && r.WantedIfRefused.Load()
}

// Report says that from was decoded to the value that a strict serde finds in to.
func (r *Repairs) Report(from, to []byte) {
	if r.IsWantedIfRefused() {
		r.last.Store(&repair{from, to})
	}
}

// Take forgets the last report, and returns what may be copied instead of raw, which was decoded
// since the call before. That is nil if only a part was repaired, such as an element of a list.
func (r *Repairs) Take(raw []byte) (strict []byte, isRepaired bool) {
	if r.last.Load() == nil {
		return raw, false
	}
	if last := r.last.Swap(nil); last != nil && string(last.from) == string(raw) {
		return last.to, true
	}
	return nil, true
}
