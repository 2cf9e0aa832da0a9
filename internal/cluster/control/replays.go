package control

import (
	"context"

	"github.com/kolkstreams/kolk/internal/cluster"
)

const replaysKey = "replays"

// NoteReplays notes that the application has replayed records.
func NoteReplays(ctx context.Context, c *cluster.Cluster) error {
	if _, err := Create(ctx, c); err != nil {
		return err
	}
	return put(ctx, c, replaysKey, true)
}

// HasReplays reports whether NoteReplays was called for an application.
func HasReplays(ctx context.Context, c *cluster.Cluster, app string) (bool, error) {
	entries, _, err := ReadOf(ctx, c, app, replaysKey)
	return len(entries) > 0, err
}
