package control

import (
	"context"

	"github.com/kolkstreams/kolk/internal/cluster"
)

const replaysKey = "replays/needed"

// NoteReplays says that a new pass over the input is wrong without the ledger of replays. An
// instance that may not read a topic cannot even tell whether it exists.
func NoteReplays(ctx context.Context, c *cluster.Cluster) error {
	if _, err := Create(ctx, c); err != nil {
		return err
	}
	return put(ctx, c, replaysKey, true)
}

// NeedsReplays reports whether NoteReplays was called.
func NeedsReplays(ctx context.Context, c *cluster.Cluster) (bool, error) {
	entries, err := Read(ctx, c, replaysKey)
	return len(entries) > 0, err
}
