package upgrade

import (
	"context"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
)

// The format of a store has the size and the offset of its windows, but not their advance or time
// zone, and its hash must stay. So an aggregation commits meta.Part.Open while it has open windows.
// Only those would be wrong after a change. A store without that record is accepted.
//
// So these changes pass:
//
//   - The open windows have the same starts in the new zone, as from Europe/Berlin to Europe/Paris.
//   - All windows with rows have closed. A new window that reaches back before the deploy then
//     lacks the records of that time.
//   - The zone has the same name, and the time zone database has other rules for it.
//   - Kafka Streams or 0.5.0 has made the last commit, or the metadata had no room for the record.
//     The windows that span the deploy are then wrong.
//
// A store that only copies windows has no stream time, and so no record. The aggregation upstream
// of it has one. Slices have their advance in their format.

// OtherWindows returns the refusal of a store that cannot continue the open windows of a committed
// part, or nil.
func OtherWindows(d *state.Decl, was *meta.Part) error {
	if d.Windows == nil || d.Windows.Continues(was.Open) {
		return nil
	}
	return &Refusal{Err: ErrIncompatible, Subject: StoreSubject(d),
		Cause: fmt.Sprintf("its windows differ: they were %s and are %s, so the open ones would lack records",
			was.Open.Shape, d.Windows.Shape()),
		Step: "at the cost of the stored rows, declare a new store.Version",
		Page: "docs/changing.md#other-windows"}
}

// findOtherWindows returns a finding if a store of a task cannot continue its open windows. f is
// the result of findPart or findFormerInput.
func (r *comparison) findOtherWindows(
	ctx context.Context, s *graph.Sub, partition int32, f *finding,
) ([]*finding, error) {
	d := f.store
	if d.Windows == nil || f.was == nil || !meta.SameFormat(f.was.Format, meta.FormatHash(meta.StoreFormat(d))) {
		return nil, nil
	}
	name := meta.NameHash(d.Full())
	offsets := r.past.Task(s, partition)
	isOwn := slices.ContainsFunc(offsets, func(c meta.Committed) bool { return c.Meta.Part(name) != nil })
	if !isOwn {
		all, err := r.past.All(ctx)
		if err != nil {
			return nil, err
		}
		offsets = all
	}
	isOther := func(c meta.Committed) bool {
		part := c.Meta.Part(name)
		return part != nil && !d.Windows.Continues(part.Open)
	}
	if !slices.ContainsFunc(offsets, isOther) {
		return nil, nil
	}
	// An offset keeps its record when no build reads the input any more. The windows may have closed
	// since, with another input. That costs requests, so it is asked only now.
	former, err := NewStarts(r.graph, r.app, nil, r.past).formerParts(ctx, s, partition)
	if err != nil {
		return nil, err
	}
	latest := former.Part(name)
	if latest == nil && isOwn {
		latest = f.was
	}
	if latest == nil {
		return nil, nil
	}
	if refusal := OtherWindows(d, latest); refusal != nil {
		return []*finding{{kind: windowsChanged, store: d, refusal: refusal}}, nil
	}
	return nil, nil
}
