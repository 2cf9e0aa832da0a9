package verbs

import (
	"context"
	"errors"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/tools/batch"
	"github.com/kolkstreams/kolk/internal/tools/plan"
)

// batchMode returns the mode that the flags of run ask for.
func batchMode(untilEnd, allowsFuture, keepsOpen bool) (mode batch.Mode, err error) {
	switch {
	case allowsFuture && keepsOpen:
		err = exit(Usage, "--allow-future closes all windows, and --keep-open leaves them open; give only one")
	case allowsFuture && !untilEnd:
		err = exit(Usage, "--allow-future applies only to --until-end; give both, or neither")
	case keepsOpen && !untilEnd:
		err = exit(Usage, "--keep-open applies only to --until-end; give both, or neither")
	case allowsFuture:
		mode = batch.CloseAll
	case keepsOpen:
		mode = batch.KeepOpen
	}
	return mode, err
}

// runUntilEnd runs an instance as a batch job.
func (e *Env) runUntilEnd(ctx context.Context, t *Target, mode batch.Mode) error {
	drops := countDrops(&t.Given)
	if e.OwnMain != "" && t.Given.HTTP.Listen == "" {
		t.Given.HTTP.URL = "" // the program's server does not run during a command
	}
	app, err := e.newInstance(ctx, t)
	if err != nil {
		return err
	}
	// All input of a batch job is a backlog, and no notice of order comes in time for it.
	for _, line := range plan.DescribeOrder(t.Graph) {
		e.Out.Note("Order: %s", line)
	}
	err = e.runBatch(ctx, app, mode)
	// Also after an error, because the next run will not drop these records again.
	for _, line := range drops.lines(graph.GraphOf(t.Topology).Aliases()) {
		e.Out.Note("%s", line)
	}
	return err
}

func (e *Env) runBatch(ctx context.Context, app *kolk.App, mode batch.Mode) error {
	r, err := batch.Run(ctx, app, mode)
	if errors.Is(err, batch.ErrRefused) || errors.Is(err, pause.ErrRetired) || errors.Is(err, cluster.ErrOldMember) {
		return exitError{err, Negative}
	}
	if err != nil {
		return err
	}
	return e.Out.Result(r, func() {
		if mode == batch.KeepOpen {
			e.sayKeptOpen(r)
			return
		}
		e.Out.Say("The input is processed, and all its results are committed.")
		if !r.EventTime.IsZero() {
			e.Out.Say("Event time is at %s. Further records for closed windows will be late.",
				r.EventTime.Format(time.RFC3339Nano))
		}
	})
}

// sayKeptOpen names no event time, because each clock has stopped at a time of its own.
func (e *Env) sayKeptOpen(r batch.Result) {
	extent := ""
	if !r.CutAt.IsZero() {
		extent = " up to " + r.CutAt.Format(time.RFC3339Nano) + " (MaxIdle before the start)"
	}
	e.Out.Say("The input is processed%s, and the results that are due are committed.", extent)
	if !r.EventTime.IsZero() {
		e.Out.Say("Windows and time-outs that later records may change stay open for the next run.")
	}
}
