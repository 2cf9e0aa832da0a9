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
	Holder string // "operator" for App.Pause and the verb pause; else the verb that needs the pause
	Reason string
	Since  time.Time
	// Stage is "approaching" on the way to given offsets, then "draining" and "stopping", and "paused"
	// once every task has acknowledged the pause.
	Stage string
}

// Pause pauses all instances of the application, and returns when every task has acknowledged that.
// No task processes or writes then. Queries and SQL sinks go on. The pause is stored in Kafka until
// Resume, also if ctx ends first. This App need not run.
//
// Do not wait for Pause in a function of the topology or in a hook: their task could not stop.
func (a *App) Pause(ctx context.Context, reason string) error {
	return a.pause(ctx, pause.Request{Reason: reason})
}

// PauseAt is Pause at offsets, by topic and partition: the first ones that are not processed. Input
// partitions that are not named pause where they end now. Offsets that have passed are an error.
// A paused application goes on up to the new offsets. Event time stops at the earliest record that
// stays unprocessed, so the pause makes no record late. That needs all instances to read the
// control topic, and PauseAt to return before Resume.
func (a *App) PauseAt(ctx context.Context, reason string, offsets map[string]map[int32]int64) error {
	if offsets == nil {
		offsets = make(pause.Offsets)
	}
	return a.pause(ctx, pause.Request{Reason: reason, At: offsets})
}

// Resume ends the pause of Pause, PauseAt or the verb pause, if there is one.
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
