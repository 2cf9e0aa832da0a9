package upgrade

import (
	"fmt"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/repair"
)

// findRemovedPlacement corrects the cause for a store that only seems to be behind. Without
// Repartitioned, its input is a topic whose offsets never listed it. The step for a gap would then
// separate keys from their rows.
func (r *comparison) findRemovedPlacement(f *finding) {
	was := r.formats[meta.NameHash(f.store.Full())]
	if f.kind != isBehind || r.allow || f.store.Placement != "" {
		return
	}
	diff := meta.FormatDiff("", was, meta.StoreFormat(f.store))
	if strings.Contains(diff, meta.Placements) {
		f.diff = diff
	}
}

// err returns why the application must not start, or nil if it may. If allow is true, gaps in the
// state are accepted.
func (f *finding) err(allow bool, situation func() repair.Situation) error {
	subject := f.subject()
	if f.store != nil {
		subject = StoreSubject(f.store)
	}
	switch {
	case f.refusal != nil:
		return f.refusal
	case f.kind == formatChanged:
		return f.formatError(subject, situation)
	case f.kind == isNew || allow:
		return nil
	case f.diff != "": // see findRemovedPlacement
		return f.placementError(ErrMovedOffsets, subject, situation())
	case f.kind == isUnread:
		return &Refusal{Err: ErrMovedOffsets, Subject: subject,
			Cause: "unprocessed records are left, which this build would not read",
			Step:  "drain them: run the previous build, and `pause` it before the deploy",
			Page:  "docs/changing.md#other-records-in-a-repartition-topic"}
	case f.kind == usedSource:
		return &Refusal{Err: ErrIncompatible, Subject: subject,
			Cause: "the changelog lacks the rows that arrived while topology.SourceIsChangelog was declared",
			Step:  "declare it again",
			Page:  "docs/changing.md#a-changed-format"}
	case f.kind == recreated:
		return &Refusal{Err: ErrIncompatible, Subject: subject,
			Cause: "the changelog was deleted or not mirrored, so StateDir may have the last copy of the state",
			Step:  "restore a savepoint",
			Page:  "docs/recovery.md#a-deleted-changelog"}
	case f.kind == copied:
		return &Refusal{Err: ErrIncompatible, Subject: subject,
			Cause: "the changelog has another topic id, as in a mirror or a backup, so records could count twice or be missing",
			Step:  "restore a savepoint under a new name",
			Page:  "docs/recovery.md#fail-over-to-another-cluster"}
	}
	gap := fmt.Sprintf("%s up to offset %d", f.input, f.next)
	if f.was != nil {
		gap = fmt.Sprintf("%s from offset %d to %d", f.input, f.was.Left, f.next)
	}
	if f.others > 0 {
		gap += fmt.Sprintf(" (%d tasks have such a gap)", f.others+1)
	}
	return &Refusal{Err: ErrMovedOffsets, Subject: subject, isUnlisted: f.was == nil,
		Cause: "a build without this state has processed " + gap,
		Step:  "at the cost of the records in between, start once with Config.AllowMovedOffsets",
		Page:  "docs/changing.md#after-a-rollback"}
}

func (f *finding) placementError(kind error, subject string, s repair.Situation) error {
	step := "rebuild the state beside the running version, with `dualrun start LABEL --from earliest`" +
		s.UnlessCompacted()
	if s.LacksInput() {
		step = Reset
	}
	return &Refusal{Err: kind, Subject: subject,
		Cause: f.diff + ", so keys would no longer reach their rows",
		Step:  step,
		Page:  "docs/keys.md#an-application-that-has-state"}
}

func (f *finding) formatError(subject string, situation func() repair.Situation) error {
	switch {
	case strings.Contains(f.diff, meta.Placements):
		return f.placementError(ErrIncompatible, subject, situation())
	case f.store.Derived: // its operator takes no options for the store
		return &Refusal{Err: ErrIncompatible, Subject: subject, Cause: f.diff,
			Step: "at the cost of the stored rows, give the operator another name",
			Page: "docs/changing.md#a-changed-format"}
	}
	return &Refusal{Err: ErrIncompatible, Subject: subject, Cause: f.diff,
		Step: fmt.Sprintf("at the cost of the stored rows, declare store.Version(%d)", f.unused),
		Page: "docs/changing.md#a-changed-format"}
}
