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
	c.Notice = nil // they are about a start
	return c
}

// withAdmin calls f with a read-only connection to the application that the settings name.
func (e *Env) withAdmin(ctx context.Context, f func(*Target, *admin.Client) error) error {
	t, err := e.Target()
	if err != nil {
		return err
	}
	c, err := admin.Open(ctx, t.Admin())
	if err != nil {
		return err
	}
	defer c.Close()
	e.noteRetired(ctx, c)
	return f(t, c)
}

// noteRetired warns of a name that a cut-over has outdated. No verb fails for lack of the answer.
func (e *Env) noteRetired(ctx context.Context, c *admin.Client) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	role, _ := pause.RoleIn(ctx, c.Cluster)
	if err := role.Retired(c.Application); err != nil {
		e.Out.Note("%s", err.Error())
	}
}
