package instance

import (
	"cmp"
	"context"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/intake"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/instance/sender"
)

func (in *Instance) newSender() *sender.Sender {
	env := in.env
	app := intake.Config{Graph: env.Graph, Application: env.Application, OnDecode: env.OnDecode, OnProcess: env.OnProcess,
		ForSerdes: func() context.Context { return env.ForSerdes(env.Context) }}
	return sender.New(env.Cluster, app, in.keys, func(topic string) int32 { return in.globals.Partitions(topic) })
}

// PauseReasons implements query.Instance.
func (in *Instance) PauseReasons() (reasons []string) {
	if order := in.Pauses(); order.IsNow || order.Stage >= pause.Draining {
		for _, p := range order.Pauses {
			reasons = append(reasons, cmp.Or(p.Reason, p.Name))
		}
	}
	return reasons
}

// AnswerCallers continues processing while callers wait, for at most a sixth of what is left of
// CloseTimeout. It comes between Drain and Stop, and returns an error that ends the instance.
func (in *Instance) AnswerCallers(ctx context.Context, areWaiting func() bool) error {
	began := time.Now()
	defer func() { in.drainTook += time.Since(began) }()
	ctx, cancel := context.WithTimeout(ctx, (in.cfg.CloseTimeout-in.drainTook)/6)
	defer cancel()
	for areWaiting() {
		select {
		case err := <-in.fatal:
			return err
		case <-ctx.Done():
			return nil
		case <-time.After(10 * time.Millisecond):
		}
	}
	return nil
}
