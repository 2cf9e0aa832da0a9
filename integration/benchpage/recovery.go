package benchpage

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/kolkstreams/kolk/integration/bench"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/integration/scale"
	"github.com/kolkstreams/kolk/integration/takeover"
)

// peerCopy has its own restore: after the updates of the other trials, a compaction could remove a
// file during the plain download. Its prefix keeps that restore apart from theirs.
func (o Options) peerCopy(ctx context.Context, f figures) error {
	report, err := scale.Run(ctx, o.scaleOptions(onlyKolk, o.sizes().StateRuns, "peer"))
	return errors.Join(err, f.addScale("copy/", report))
}

// kills measures kill -9 with the default timeouts: with a restart, and with a standby.
func (o Options) kills(ctx context.Context, f figures) error {
	return onBroker(ctx, onlyKolk, func(c *kafka.Cluster, built []bench.Contender, dir string) error {
		for standbys, successor := range []string{"restart", "standby"} {
			trial := takeover.Trial{Contender: built[0], Standbys: standbys, Keys: 10_000, Rounds: o.sizes().Rounds,
				Progress: o.Progress}
			pauses, err := trial.Kills(ctx, c, "kill-"+successor, filepath.Join(dir, successor))
			if err != nil {
				return fmt.Errorf("kill -9 with a %s: %w", successor, err)
			}
			for _, d := range pauses {
				f.add("kill/"+successor, "s", bench.Kolk, d.Seconds())
			}
		}
		return nil
	})
}
