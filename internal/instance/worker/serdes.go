package worker

import (
	"context"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/internal/engine/current"
)

// ForSerdes returns a context for Bind, through which serdes set notices until ctx ends. Failures
// under it end a drain.
func (env *Env) ForSerdes(ctx context.Context) context.Context {
	trial := "" // ctx may be from before the role was known
	if env.IsTrial() {
		trial = env.Application
	}
	ctx = usertopic.Trial(ctx, trial)
	return usertopic.WithNotices(current.WithDrain(ctx, current.DrainOf(env.Context)), env.Observer.Notice)
}
