package verbs

import (
	"cmp"
	"context"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/tools/migrate"
)

func catchUpCommand(e *Env) *cobra.Command {
	return e.writes(&cobra.Command{
		Use: "catch-up", Short: "Process the records from before the inputs got more partitions, and stop",
		Long: aboutCatchUp, Annotations: needsTopology,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			return savepointExit(e.withAdmin(ctx, func(t *Target, c *admin.Client) error {
				plan, err := migrate.PlanCatchUp(ctx, c)
				if err != nil {
					return err
				}
				return e.Apply(plan, func() {
					table := e.Out.Table("Topic", "Partition", "Records", "First offset", "Last offset")
					for _, b := range plan.Backlog {
						table.Row(b.Topic, b.Partition, b.Records, b.First, b.Last)
					}
					table.End()
					e.Out.Say("Run an instance of %s here with the old partition counts, to drain the repartition topics "+
						"and the input that was written before the change.", c.Application)
				}, func() error { return e.catchUp(ctx, t, c, plan) })
			}))
		},
	})
}

// catchUpRounds bounds a loop in the topology that never ends.
const catchUpRounds = 20

func (e *Env) catchUp(ctx context.Context, t *Target, c *admin.Client, plan *migrate.CatchUp) (err error) {
	pauses := pause.NewClient(c.Cluster)
	defer pauses.Close()
	if all, err := pauses.List(ctx); err != nil {
		return err
	} else if slices.ContainsFunc(all, func(p pause.Pause) bool { return p.Lease == 0 }) {
		return exit(Negative, "%s is paused; first run: %s", c.Application, e.Command("resume", "--execute"))
	}
	config := t.Given
	if config.HTTP, config.InstanceID = (kolk.HTTP{}), ""; config.StateDir == "" {
		if config.StateDir, err = os.MkdirTemp("", "kolk-state-"); err != nil {
			return err
		}
		defer os.RemoveAll(config.StateDir)
	}
	running, stop := context.WithCancel(cluster.Pin(ctx, plan.Counts))
	defer stop()
	app, err := e.instance(running, t.Topology, config)
	if err != nil {
		return err
	}
	request := pause.Request{Holder: "catch-up"}
	lease, err := pauses.Take(ctx, request) // first, so that the instance never runs without a limit
	if err != nil {
		return err
	}
	defer lease.Release(ctx)
	ended := make(chan error)
	go func() {
		err := app.Run(lease.Confine(running))
		stop()
		ended <- err
	}()
	for round := 0; plan != nil && err == nil && round < catchUpRounds; round++ {
		request.At, request.Until = plan.Until, plan.Place
		if err = lease.Move(running, request); err == nil {
			plan, err = migrate.NextCatchUp(ctx, c)
		}
	}
	stop()
	if err := cmp.Or(<-ended, err); err != nil {
		return err
	}
	if err := migrate.CheckCaughtUp(ctx, c); err != nil {
		return err
	}
	e.Out.Say("%s has caught up. Now create a savepoint.", c.Application)
	return nil
}
