package verbs

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/tools/dualrun"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// retirement is what savepoint restore does with the application of the savepoint.
type retirement struct {
	*Env
	isAsked  bool
	handover *dualrun.Handover
}

func (r *retirement) flag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&r.isAsked, "retire", false, "afterwards pause the application of the savepoint for good")
}

// plan adds to the notes of a restore. Call close afterwards.
func (r *retirement) plan(ctx context.Context, t *Target, p *savepoint.Plan) (err error) {
	old := p.Savepoint.Application
	if !r.isAsked {
		if old != "" && old != p.Application {
			p.Note("Stop %s before you start %s, if both write the same outputs. With --retire, this command does it.",
				old, p.Application)
		}
		return nil
	}
	r.handover, err = dualrun.PlanRetirement(ctx, t.Admin(), p)
	p.Note("Afterwards %s is retired: it stays paused, is not ready, and answers no query. "+
		"%s sends the results since the savepoint again.", old, p.Application)
	return err
}

// around retires after the restore, so that one that fails stops no application.
func (r *retirement) around(ctx context.Context, restore func() error) error {
	h := r.handover
	if h == nil {
		return restore()
	}
	isHeld, err := h.Hold(ctx)
	if err != nil {
		err = fmt.Errorf("pause %s for its restore: %w", h.To, err)
	} else {
		err = restore()
	}
	if err != nil && isHeld {
		return fmt.Errorf("%w; %s is not retired, and %s may stay paused until this command succeeds; to give up, "+
			"end that pause: %s", err, h.From, h.To, r.Command("resume", "--execute"))
	} else if err != nil {
		return err
	}
	if err := h.Execute(ctx); err != nil {
		return fmt.Errorf("%s is restored, and may stay paused until this command is run again: retire %s: %w",
			h.To, h.From, err)
	}
	r.Out.Say("%s is retired. Stop its instances.", h.From)
	return nil
}

func (r *retirement) close() {
	if r.handover != nil {
		r.handover.Close()
		r.handover = nil
	}
}

// refuseRetired refuses an application whose state stands still since a cut-over, or warns of it.
func (e *Env) refuseRetired(ctx context.Context, c *admin.Client, mayBeRetired bool) error {
	if err := retired(ctx, c, 20*time.Second); err != nil && !mayBeRetired {
		return exitError{fmt.Errorf("%w; to copy the old state, give --retired", err), Negative}
	} else if err != nil {
		e.Out.Note("%s", err.Error())
	}
	return nil
}

// resumeRetired is the verb resume for a retired application, and for one that an interrupted
// handover has left paused. It reports false for any other, and during an operator's pause.
func (e *Env) resumeRetired(ctx context.Context, t *Target, c *pause.Client, all []pause.Pause) (bool, error) {
	role, err := c.Role(ctx)
	what := "The real outputs belong to %s already. End the pause that is left."
	switch {
	case err != nil || slices.ContainsFunc(all, func(p pause.Pause) bool { return p.Name == pause.Operator }):
		return false, err
	case role.Heir != "":
		return true, e.giveBack(ctx, t, role.Heir)
	case !role.IsLive:
		return false, nil
	case slices.ContainsFunc(all, func(p pause.Pause) bool { return p.ID == role.Pause }):
	case slices.ContainsFunc(all, func(p pause.Pause) bool { return p.Holder == dualrun.Restorer }):
		what = "End the pause that an unfinished `savepoint restore --retire` has left. This retires no application, " +
			"so %s may become a second writer. To retire the old one, run that command again instead."
	default:
		return false, nil
	}
	return true, e.Apply(map[string]any{"pauses": []any{}, "to": t.Application}, func() {
		e.Out.Say(what, t.Application)
	}, func() error {
		if _, err := c.SetRole(ctx, role.Generation, role); err != nil { // fences a command that is still at work
			return err
		}
		return c.Remove(ctx, pause.Cutover)
	})
}

func (e *Env) giveBack(ctx context.Context, t *Target, heir string) error {
	h, err := dualrun.PlanReturn(ctx, t.Admin(), heir)
	if err != nil {
		return savepointExit(err)
	}
	defer h.Close()
	plan := map[string]any{"pauses": []any{}, "from": h.From, "to": h.To, "resends": h.Resends(),
		"notes": append([]string{}, h.Notes...)}
	return e.Apply(plan, func() {
		e.Out.Say("%s has neither instances nor offsets. Retire it, and give the real outputs back to %s.", h.From, h.To)
		if h.Resends() {
			e.Out.Say("%s goes on where it stopped, and sends all results since then again.", h.To)
		} else {
			e.Out.Say("%s has no offsets of its own, so it begins anew. The outputs keep their results, and get those of "+
				"all input that it reads again.", h.To)
		}
		for _, note := range h.Notes {
			e.Out.Say("%s", e.hint(note))
		}
	}, func() error {
		err := h.Execute(ctx)
		if err == nil {
			e.Out.Say("%s is resumed, and writes the real outputs.", h.To)
		}
		return err
	})
}
