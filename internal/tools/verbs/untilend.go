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
)

// runUntilEnd runs an instance as a batch job.
func (e *Env) runUntilEnd(ctx context.Context, t *Target, allowsFuture bool) error {
	drops := countDrops(&t.Given)
	if e.OwnMain != "" && t.Given.HTTP.Listen == "" {
		t.Given.HTTP.URL = "" // the program's server does not run during a command
	}
	app, err := e.newInstance(ctx, t)
	if err != nil {
		return err
	}
	err = e.runBatch(ctx, app, allowsFuture)
	// Also after an error, because the next run will not drop these records again.
	for _, line := range drops.lines(graph.GraphOf(t.Topology).Aliases()) {
		e.Out.Note("%s", line)
	}
	return err
}

func (e *Env) runBatch(ctx context.Context, app *kolk.App, allowsFuture bool) error {
	r, err := batch.Run(ctx, app, allowsFuture)
	if errors.Is(err, batch.ErrRefused) || errors.Is(err, pause.ErrRetired) || errors.Is(err, cluster.ErrOldMember) {
		return exitError{err, Negative}
	}
	if err != nil {
		return err
	}
	return e.Out.Result(r, func() {
		e.Out.Say("The input is processed, and all its results are committed.")
		if !r.EventTime.IsZero() {
			e.Out.Say("Event time is at %s. Further records for closed windows will be late.",
				r.EventTime.Format(time.RFC3339Nano))
		}
	})
}
