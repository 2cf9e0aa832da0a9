package kolk

import (
	"context"
	"sync"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/instance/serve"
)

// withDrain returns the context of Run for the instance, and a function that drains the instance
// once this context has ended. A failure ends the drain, even if it comes before that call.
func (a *App) withDrain(ctx context.Context) (_ context.Context, drain func() error) {
	drains := sync.OnceValue(func() bool {
		in := instanceOf(a)
		return in != nil && (in.CanDrain() || a.queries.Callers.AreWaiting())
	})
	draining, cancel := context.WithCancelCause(context.Background())
	end := func(cause error) bool {
		if ctx.Err() == nil || !drains() {
			return false
		}
		if draining.Err() == nil {
			a.config.Logger.Warn("a failure ends the drain; the next owner of the task tries again", "error", cause,
				"remedy", "if a function uses the context of Run, give it one that lasts until Run has returned")
		}
		cancel(cause)
		return true
	}
	return current.WithDrain(ctx, end), func() error {
		in := instanceOf(a)
		if drains() && in.CanDrain() {
			a.status.Set(report.Stopping, "draining: tasks run here until other instances can take them")
			err := in.Drain(draining)
			if err != nil {
				return err
			}
		}
		a.refusesSend.Store(true) // a steady flow of requests would never end
		if !drains() || !a.queries.Callers.AreWaiting() {
			return nil
		}
		a.status.Set(report.Stopping, "answering the callers that wait")
		return in.AnswerCallers(draining, a.queries.Callers.AreWaiting)
	}
}

// closeServer gives the user's handlers until stopBy. Others are not worth that wait, such as the
// download of a peer, or a connection on which a browser has sent nothing yet.
func (a *App) closeServer(server *serve.Server, stopBy time.Time) {
	if a.queries.Callers.HaveRequests() {
		server.CloseWithin(time.Until(stopBy))
		return
	}
	server.Close()
}
