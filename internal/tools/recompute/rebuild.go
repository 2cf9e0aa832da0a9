package recompute

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/tools/grown"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// Consent has the losses that the operator accepts.
type Consent struct {
	// AllowsMissingHistory accepts state that lacks records which the application has counted.
	AllowsMissingHistory bool
	// AllowsErasedHistory lets erased records count again.
	AllowsErasedHistory bool
}

// Rebuild has the evidence against replacing state by what the inputs still have. A backfill takes
// it from its Reach. A reset and a dual run recompute nothing themselves, and call Survey.
type Rebuild struct {
	// Inputs has what is read of each topic on which the state depends.
	Inputs [][]changelog.Range
	// Lacks are the causes for which the state would lack records.
	Lacks []*Cause
	// Revived are the erasures whose keys may come back.
	Revived []correction.Entry
	// IsInPlace is set if rows are written to the partitions of running tasks. No consent makes up for
	// a grown input then.
	IsInPlace bool
	// Instead is the step that loses nothing, such as "give --start a savepoint".
	Instead string
}

// Check has the preconditions of `backfill`, `reset` and `dualrun start`. Its refusals wrap
// savepoint.ErrRefused.
func (b Rebuild) Check(ctx context.Context, c *admin.Client, consent Consent) error {
	if b.IsInPlace || !consent.AllowsMissingHistory {
		if err := b.checkPartitions(ctx, c); err != nil {
			return err
		}
	}
	if len(b.Lacks) > 0 && !consent.AllowsMissingHistory {
		return b.RefuseLacks("")
	}
	if len(b.Revived) > 0 && !consent.AllowsErasedHistory {
		last := b.Revived[len(b.Revived)-1]
		return savepoint.Refuse("a key was erased from store %q at %s, and the inputs still have records from before "+
			"that; erased keys could come back, so %s, or give --allow-erased-history and erase them again with "+
			"`state erase --all-stores`", last.Store, last.Time.UTC().Format(time.RFC3339), b.Instead)
	}
	return nil
}

func (b Rebuild) checkPartitions(ctx context.Context, c *admin.Client) error {
	for _, ranges := range b.Inputs {
		switch notes := grown.Note(ctx, c, ranges); {
		case len(notes) == 0:
		case b.IsInPlace:
			return savepoint.Refuse("%s Give --start a savepoint from after the last rescaling", notes[0])
		default:
			return savepoint.Refuse("%s To go on regardless, give --allow-missing-history", notes[0])
		}
	}
	return nil
}

// RefuseLacks names the causes and the remedies. effect, unless it is empty, follows the causes.
func (b Rebuild) RefuseLacks(effect string) error {
	var whys []string
	for _, c := range b.Lacks {
		why := c.Why
		if c.Kind == Failure {
			why = fmt.Sprintf("%s, in operator %q", c.Why, c.Node.Label())
		}
		if !slices.Contains(whys, why) {
			whys = append(whys, why)
		}
	}
	return savepoint.Refuse("%s%s; right values could be replaced with wrong ones, so %s, "+
		"or accept it with --allow-missing-history", strings.Join(whys, "; "), effect, b.Instead)
}
