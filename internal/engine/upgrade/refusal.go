package upgrade

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/state"
)

// Refusal says why an application must not start. TestRefusalsHaveOneCauseAndOneStep, in
// internal/testing/lint, checks the texts of each literal.
type Refusal struct {
	Err     error  // ErrIncompatible, ErrMovedOffsets, or nil
	Subject string // such as `store "totals"`; may be empty
	Cause   string // must read well after a list of subjects, too
	Step    string // the one next step; if it has a cost, that comes first
	Page    string // the section of the manual with the other options

	// isUnlisted is set if a store or repartition topic has records, but the offsets do not list it.
	isUnlisted bool
}

// MayComeFromOldOffsets reports whether an error has only refusals that offsets from before a
// deploy cause too: they do not list the stores that it has added.
func MayComeFromOldOffsets(err error) bool {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		return !slices.ContainsFunc(joined.Unwrap(), func(e error) bool { return !MayComeFromOldOffsets(e) })
	}
	r, ok := err.(*Refusal)
	return ok && r.isUnlisted
}

// Problem returns the text without the step and the page.
func (r *Refusal) Problem() string {
	text := r.Cause
	if r.Subject != "" {
		text = r.Subject + ": " + text
	}
	if r.Err != nil {
		text = r.Err.Error() + ": " + text
	}
	return text
}

// Error returns all parts in one line.
func (r *Refusal) Error() string { return r.Problem() + "; " + r.Step + "; see " + r.Page }

// Unwrap returns Err.
func (r *Refusal) Unwrap() error { return r.Err }

// Merge combines the refusals that differ only in their subjects. It keeps other errors.
func Merge(faults []error) (merged []error) {
	subjects, index := make(map[Refusal][]string), make(map[Refusal]int)
	for _, fault := range faults {
		r, ok := fault.(*Refusal)
		if !ok {
			merged = append(merged, fault)
			continue
		}
		key := *r
		key.Subject = ""
		if subjects[key] == nil {
			index[key] = len(merged)
			merged = append(merged, nil)
		}
		if !slices.Contains(subjects[key], r.Subject) {
			subjects[key] = append(subjects[key], r.Subject)
		}
	}
	for r, i := range index {
		r.Subject = strings.Join(subjects[r], ", ")
		merged[i] = &r
	}
	return merged
}

// StoreSubject returns the Refusal.Subject of a store.
func StoreSubject(d *state.Decl) string { return fmt.Sprintf("store %q", d.Name) }
