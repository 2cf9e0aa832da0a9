package bloom

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/state"
)

// Rest tells which keys a backend does not have, so that a store need not read the disk for them.
// It has a filter of the rest of the store: the rows that the backend has and memory does not.
//
// A store that is opened again finds rows that no filter has. Rest reads their names into the
// filter step by step, while the store looks for keys that do not exist. After every FillEvery such
// lookups, it reads the next FillRows rows. This costs about five times as much as the lookups.
// After a start with fifty million rows, the filter is complete 800,000 lookups later.
//
// If memory is short, Rest gives up its filter. It makes a new one when there is room again.
type Rest struct {
	budget   *state.Budget
	filter   *Filter // nil if there is no memory for it
	isBehind bool    // the filter lacks the backend's rows from next on
	next     []byte
	misses   int   // lookups that found nothing while the filter was incomplete
	need     int64 // size of the last filter when it was given up
}

// The pace at which the filter of a store that was opened again is filled.
const (
	FillEvery = 512
	FillRows  = 1 << 15
)

// NewRest returns the Rest of a store that has no row in memory yet. hasRows says that the backend
// has rows.
func NewRest(budget *state.Budget, hasRows bool) Rest {
	return Rest{budget: budget, filter: New(budget), isBehind: hasRows}
}

// Lacks reports whether the backend certainly has no row with this hash. Call it for rows that are
// not in memory.
func (r *Rest) Lacks(hash uint64) bool {
	return r.filter != nil && !r.isBehind && !r.filter.Has(hash)
}

// IsEmpty reports whether memory certainly has all rows of the backend.
func (r *Rest) IsEmpty() bool { return r.filter != nil && !r.isBehind && r.filter.held == 0 }

// IsComplete reports whether the filter has all names that it should have.
func (r *Rest) IsComplete() bool { return r.filter != nil && !r.isBehind }

// Held returns the size of the filter in bytes.
func (r *Rest) Held() int64 {
	if r.filter == nil {
		return 0
	}
	return r.filter.held
}

// Add adds a row that the backend has and memory does not have any more.
func (r *Rest) Add(hash uint64) {
	if r.filter == nil || r.filter.Has(hash) { // usually because the row left memory before
		return
	}
	if !r.filter.Add(hash) {
		r.need = r.filter.held + firstPart
		r.filter.Close()
		r.filter = nil
	}
}

// IsDue counts a lookup that found no row in the backend. It reports whether Fill should be called.
// every is FillEvery, except in tests.
func (r *Rest) IsDue(every int) bool {
	if r.IsComplete() {
		return false
	}
	if r.misses++; r.misses%every > 0 {
		return false
	}
	if r.filter == nil {
		if !r.budget.Reserve(r.need) {
			return false
		}
		r.budget.Reserve(-r.need)
		r.filter, r.isBehind, r.next = New(r.budget), true, nil
	}
	return true
}

// Fill adds the next rows of the backend to the filter, at most the given number. scan must call
// visit for the backend's rows from a name on, in ascending order, until visit returns false.
func (r *Rest) Fill(rows int, scan func(from []byte, visit func(name []byte, hash uint64) bool) error) error {
	n := 0
	r.isBehind = false
	err := scan(slices.Clone(r.next), func(name []byte, hash uint64) bool {
		if n == rows {
			r.isBehind, r.next = true, append(r.next[:0], name...)
			return false
		}
		n++
		r.Add(hash)
		return r.filter != nil
	})
	if err != nil {
		r.isBehind = true
	}
	return err
}

// Close gives the memory of the filter back to the budget.
func (r *Rest) Close() {
	if r.filter != nil {
		r.filter.Close()
		r.filter = nil
	}
}
