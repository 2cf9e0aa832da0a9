package instance

import (
	"context"
	"encoding/json/v2"
	"fmt"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/current"
)

// readRoleAndReplays reads what commands have written, and tasks go by.
func (in *Instance) readRoleAndReplays(steps *startup) (err error) {
	env := in.env
	steps.begin(step{doing: "reading the control topic"})
	if _, err := env.AwaitRole(env.Context); err != nil { // a member that opens no task would take tasks away
		return err
	}
	steps.begin(step{doing: "reading which records were replayed"})
	env.Replays, err = readReplays(env.Context, env.Cluster, env.Application)
	return err
}

// readReplays reads what `dlq replay` has sent, for the application and for other versions of a
// dual run. Once is enough: a pass goes only by the replays from before its beginning.
func readReplays(ctx context.Context, c *cluster.Cluster, app string) (all current.Replays, err error) {
	var others []string
	err = c.Retry(ctx, "topics", func() (err error) {
		others, err = c.OtherReplayers(ctx, app)
		return err
	})
	if err != nil {
		return all, fmt.Errorf("look for the replays of other versions: %w", err)
	}
	add := func(r changelog.Record) error {
		var entry struct {
			Replaces string `json:"replaces"`
		}
		_ = json.Unmarshal(r.Value, &entry) // other entries replace nothing
		if of, ok := current.ParseCopy([]byte(entry.Replaces)); ok {
			all.Add(current.Replay{Copy: of, At: r.Timestamp})
		}
		return nil
	}
	for _, owner := range append(others, app) {
		ledger := c.Ledger(owner)
		entries, err := ledger.Range(ctx, cluster.Stable)
		if err == nil {
			err = c.Read(ctx, entries, add)
		}
		if cluster.IsDenied(err) { // an application that replays nothing needs no such right
			c.Log.Info("replayed records that fail again after a reset or restore will need another replay; "+
				"to avoid that, grant READ on the topic", "topic", ledger.Name)
		} else if err != nil {
			return all, fmt.Errorf("read which records were replayed: %w", err)
		}
	}
	return all, nil
}
