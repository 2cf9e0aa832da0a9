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
	// Stage is "approaching" on the way to given offsets, then "draining" and "stopping", and "paused"
	// once every task has acknowledged the pause.
	Stage string
}

// Pause pauses all instances of the application, and returns when every task has acknowledged that.
// No task processes or writes then, but queries and SQL sinks continue. The pause is stored in
// Kafka and lasts until Resume, even if ctx ends first. This App does not have to be running.
//
// Do not wait for Pause in a function of the topology or in a hook: their task could not stop.
func (a *App) Pause(ctx context.Context, reason string) error {
	return a.pause(ctx, pause.Request{Reason: reason})
}

// PauseAt is like Pause, but first processes the inputs up to the given offsets, by topic and
// partition. Each offset is the first one that is not processed, and it is an error if it has been
// processed already. Other input partitions pause at their present ends. If the application is
// paused, it resumes and runs up to the new offsets.
//
// Event time stops at the earliest unprocessed record, so the pause makes no record late. For that,
// all instances must be able to read the control topic, and PauseAt must return before you call
// Resume. The order can still change: if a record before the offsets is later in event time than
// one after them, joins and timers get the later one first.
func (a *App) PauseAt(ctx context.Context, reason string, offsets map[string]map[int32]int64) error {
	if offsets == nil {
		offsets = make(pause.Offsets)
	}
	return a.pause(ctx, pause.Request{Reason: reason, At: offsets})
}

// Resume ends the pause of Pause, PauseAt or the command pause, if there is one.
func (a *App) Resume(ctx context.Context) error {
	return withPauses(a, "resume", func(c *pause.Client) error { return c.Remove(ctx, pause.Operator) })
}

func (a *App) pause(ctx context.Context, r pause.Request) error {
	return withPauses(a, "pause", func(c *pause.Client) error {
		r, err := c.Plan(ctx, a.graph, r)
		if err != nil {
			return err
		}
		p, err := c.StoreInOrder(ctx, a.graph, r, 0)
		if err == nil {
			_, err = c.Confirm(ctx, p)
		}
		return err
	})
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
