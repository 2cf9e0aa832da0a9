package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/integration/contract"
	"github.com/kolkstreams/kolk/internal/state/diskimage"
)

func init() {
	role := os.Getenv(contract.PeerVariable)
	if role == "" {
		return
	}
	diskimage.SetMinSize(1) // so that a small trial copies too
	adjust = func(c *kolk.Config) {
		c.HTTP = kolk.HTTP{Listen: "127.0.0.1:0", Token: "scale", CopyStores: true}
		c.Standbys = 1
	}
	if role == contract.Receiver {
		beforeReady = awaitCopies
	}
}

// awaitCopies reports when all tasks are warm or run here. A replay is an error.
func awaitCopies(ctx context.Context, f contract.Flags, report contract.Reporter, app *kolk.App) error {
	for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
		h := app.Health()
		for _, c := range h.Copies {
			if c.Failure != "" {
				return fmt.Errorf("task %s was not copied: %s", c.Task, c.Failure)
			}
		}
		switch {
		case h.Err != nil:
			return h.Err
		case caughtUp(h) < int64(f.Partitions):
		case len(h.Copies) < f.Partitions:
			return fmt.Errorf("only %d tasks were copied", len(h.Copies))
		default:
			return report.Current(caughtUp(h))
		}
	}
	return ctx.Err()
}
