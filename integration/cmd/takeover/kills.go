package main

import (
	"context"
	"fmt"
	"os"
	"slices"

	contenders "github.com/kolkstreams/kolk/integration/bench"
	"github.com/kolkstreams/kolk/integration/chaos"
	"github.com/kolkstreams/kolk/integration/takeover"
)

// kills prints the pauses after kill -9 with the default timeouts.
func kills(ctx context.Context, b *bench, rounds int) error {
	built, err := contenders.Build(ctx, b.dir, []string{contenders.Kolk}, nil)
	if err != nil {
		return err
	}
	for standbys, name := range []string{"a restart at once", "a standby"} {
		bed := b.bed(chaos.ExactlyOnce)
		t := takeover.Trial{Contender: built[0], Standbys: standbys, Keys: 10_000, Rounds: max(1, rounds),
			Progress: os.Stdout}
		all, err := t.Kills(ctx, b.c, bed.Application, bed.Dir)
		if err != nil {
			return fmt.Errorf("kill -9 with %s: %w", name, err)
		}
		slices.Sort(all)
		fmt.Printf("kill -9 with %s (session timeout %v): committed results pause for %.2f s (%.2f to %.2f)\n",
			name, takeover.DefaultSession, all[len(all)/2].Seconds(), all[0].Seconds(), all[len(all)-1].Seconds())
	}
	return nil
}
