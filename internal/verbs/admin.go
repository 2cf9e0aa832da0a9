package verbs

import (
	"context"

	"github.com/kolkstreams/kolk/internal/admin"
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
	return f(t, c)
}
