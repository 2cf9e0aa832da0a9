package kolk

import (
	"context"
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/instance/pause"
)

// PauseHealth describes a pause of the application.
type PauseHealth struct {
	// Holder is "operator" for App.Pause and the command pause. Otherwise it is the name of the
	// command that needs the pause, or "until-end" for run --until-end.
	Holder string
	Reason string
	Since  time.Time
	// Stage is "approaching" on the way to a command's offsets, then "draining" and "stopping", and
	// "paused" once every task has acknowledged the pause.
	Stage string
}

// Pause pauses all instances of the application, and returns when every task has acknowledged that.
// No task processes or writes then, but queries and SQL sinks continue. The pause is stored in
// Kafka and lasts until Resume, even if ctx ends first. This App does not have to be running.
//
// Do not wait for Pause in a function of the topology or in a hook: their task could not stop.
func (a *App) Pause(ctx context.Context, reason string) error {
	return withPauses(a, "pause", func(c *pause.Client) error {
		r, err := c.Plan(ctx, a.graph, pause.Request{Reason: reason})
		if err != nil {
			return err
		}
		p, err := c.Store(ctx, r)
		if err == nil {
			_, err = c.Confirm(ctx, p)
		}
		return err
	})
}

// Resume ends the pause of Pause or the command pause, if there is one.
func (a *App) Resume(ctx context.Context) error {
	return withPauses(a, "resume", func(c *pause.Client) error { return c.Remove(ctx, pause.Operator) })
}

// withPauses is no method for the same reason as instanceOf.
func withPauses(a *App, doing string, f func(*pause.Client) error) error {
	settings := a.settings()
	c, err := cluster.New(settings.Cluster(doing))
	if err == nil {
		defer c.Close()
		client := pause.NewClient(c)
		defer client.Close()
		err = f(client)
	}
	if err != nil {
		return fmt.Errorf("kolk: %s: %w", doing, public(err))
	}
	return nil
}
