package reconcile

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/instance/pause"
)

// After a reset, an output has the results of two runs. Those of the earlier one are a side of
// their own in the ledger. They count only where the present run need not have sent them again:
// after the restore of a savepoint, and for a file.

// LastReset returns the last reset of an application, or else of the one from which it has taken
// the outputs over; nil if none is known.
func LastReset(ctx context.Context, c *admin.Client, role pause.Role) (*control.Reset, error) {
	r, err := control.ReadReset(ctx, c.Cluster, c.Application)
	if r != nil || err != nil || role.Of == "" {
		return r, err
	}
	r, err = control.ReadReset(ctx, c.Cluster, role.Of)
	if r != nil && r.Heir == c.Application {
		// Each fence gives a role a new generation, so only the giver's still names the cut-over.
		giver, err := pause.RoleOf(ctx, c.Cluster, role.Of)
		if err != nil {
			return nil, err
		}
		if giver.Heir == r.Heir && giver.HeirGeneration == r.HeirGeneration {
			r = r.Before // the other one has sent nothing since its reset
		}
	}
	if r != nil {
		r.AtEnd = nil // those were the offsets of the other application
	} else if errors.Is(err, kerr.TopicAuthorizationFailed) {
		err = nil
	}
	return r, err
}

// Repeated is the excuse for records that a reset may have left in an output.
const Repeated = "the topic may have results from before a reset, and it is not known which they are"

// beforeReset is the reason for which such records are left out.
const beforeReset = "they are from before the reset"

// stale is the excuse for the row of a table that is left from then.
const stale = "the topic has rows from before the reset that the application has not sent again"

// resetStart returns the offset at which a reset has let an input begin.
func (j *job) resetStart(p local.Partition) (at int64) {
	if j.reset != nil && slices.Contains(j.reset.AtEnd, p.Topic) {
		at = j.reset.End(p.Topic, j.c.Topics.ID(p.Topic), p.Number)
	}
	return at
}

// match is group.match for a recomputation.
func (t *tally) match(v *view, g *group) (equal int64, rest []pair) {
	if g.isEarlier && len(g.cells[want]) > 0 && !v.after.isRestored() {
		g.cells[got] = g.cells[got][:0] // the present run had to send them again
	}
	equal, rest = g.match(t.store != nil, t.same)
	if n := int64(len(g.cells[earlier])); n > 0 && t.HasEvents {
		var found int64
		if len(rest) > 0 && v.after.isRestored() {
			found, rest = g.standIn(rest, t.same)
		}
		if equal += found; n > found {
			t.ignored[beforeReset] += n - found
		}
	}
	return equal, rest
}

// standIn lets events from before the reset stand for missing ones, where others of their key and
// time have followed it. It returns how many do, and the pairs that are left.
func (g *group) standIn(rest []pair, same func(want, got []byte) bool) (equal int64, _ []pair) {
	rest = slices.DeleteFunc(rest, func(p pair) bool {
		cells := g.cells[earlier]
		i := slices.IndexFunc(cells, func(c cell) bool { return p.got.value == nil && same(p.want.value, c.value) })
		if i >= 0 {
			g.cells[earlier], equal = slices.Delete(cells, i, i+1), equal+1
		}
		return i >= 0
	})
	return equal, rest
}

// hadBeforeReset reports whether the earlier run has left a value in a slot of the key. Equal
// values are not told apart by their slots.
func (g *group) hadBeforeReset(value []byte, same func(want, got []byte) bool) bool {
	return slices.ContainsFunc(g.cells[earlier], func(c cell) bool {
		return bytes.Equal(c.value, value) || same(c.value, value)
	})
}

func (at position) isRestored() bool {
	for _, c := range at {
		if c.Meta.Clocks[meta.RestoredClock] > 0 {
			return true
		}
	}
	return false
}
