package verbs

import (
	"context"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/instance/pause"
)

// Admin returns how to read the application in Kafka.
func (t *Target) Admin() admin.Config {
	c := admin.Config{Config: t.Kafka(), DeadLetters: []string{t.OnDecode.Topic, t.OnProcess.Topic, t.OnProduce.Topic}}
	c.MaxIdle, c.MaxAhead = t.MaxIdle, t.MaxAhead
	c.Repairs.MayHaveSideEffects = !t.noSideEffects
	c.Notice = nil // they are about a start
	return c
}

// withAdmin calls f with a read-only connection to the application that the settings name.
// It warns of a retired name.
func (e *Env) withAdmin(ctx context.Context, f func(*Target, *admin.Client) error) error {
	return e.withQuietAdmin(ctx, func(t *Target, c *admin.Client) error {
		if err := retired(ctx, c, 3*time.Second); err != nil && !e.hasSaidRetired {
			e.hasSaidRetired = true
			e.Out.Note("%s", err.Error())
		}
		return f(t, c)
	})
}

// withQuietAdmin is withAdmin without the warning.
func (e *Env) withQuietAdmin(ctx context.Context, f func(*Target, *admin.Client) error) error {
	t, err := e.Target()
	if err != nil {
		return err
	}
	c, err := admin.Open(ctx, t.Admin())
	if err != nil {
		return err
	}
	defer c.Close()
	return f(t, c)
}

// retired returns pause.ErrRetired for a name that a cut-over has outdated. No verb fails for lack
// of the answer.
func retired(ctx context.Context, c *admin.Client, within time.Duration) error {
	heir, _ := pause.FindHeir(ctx, c.Cluster, within)
	return heir.Retired(c.Application)
}
