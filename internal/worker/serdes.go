package worker

import (
	"context"

	"github.com/kolkstreams/kolk/internal/usertopic"
)

// ForSerdes returns a context for Bind, through which serdes set notices until ctx ends.
func (env *Env) ForSerdes(ctx context.Context) context.Context {
	return usertopic.WithNotices(ctx, env.notice)
}
