package worker

import (
	"context"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/usertopic"
)

// ForSerdes returns a context for Bind, through which serdes set notices until ctx ends. Failures
// under it end a drain.
func (env *Env) ForSerdes(ctx context.Context) context.Context {
	if env.IsTrial() {
		ctx = usertopic.Trial(ctx, env.Application)
	}
	return usertopic.WithNotices(engine.WithDrain(ctx, engine.DrainOf(env.Context)), env.notice)
}
