package registry

import (
	"context"

	"github.com/kolkstreams/kolk/internal/usertopic"
)

// forTools returns the client and the settings for a Bind, which the command line may override.
func forTools(ctx context.Context, c *client, set settings) (*client, settings) {
	if r := usertopic.StandIn.Load(); r != nil {
		c, set.register, set.version = (*r).(*Registry).client, registerAll, 0
	}
	if usertopic.IsReadOnly(ctx) {
		set.register, set.isReadOnly = registerNone, true
	}
	return c, set
}
