package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/examples/flights/data"
	"github.com/kolkstreams/kolk/examples/flights/job"
	"github.com/kolkstreams/kolk/topology"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
)

// live runs the job with its web page, and feeds it flights until ctx ends.
func live(ctx context.Context, o options, c cluster, client *kgo.Client, flights []data.Flight, stateDir string,
	out io.Writer) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	topics := job.NewTopics(c.application)
	apps, fed := make(chan *kolk.App, 1), make(chan error, 1)
	go func() {
		var err error
		if app := <-apps; app != nil && app.WaitReady(ctx) == nil { // otherwise the verb has the error
			fmt.Fprintf(out, "the page is at %s/kolk/ until you press Ctrl-C\n", app.Health().URL)
			err = depart(ctx, client, topics, flights)
			stop()
		}
		fed <- err
	}()

	root := &cobra.Command{Use: "flights", SilenceUsage: true, SilenceErrors: true}
	root.AddCommand(cli.Commands(cli.Service{
		Config:   kolk.Config{InternalTopics: kolk.InternalTopics{Config: job.KeepForEver}, Logger: o.log},
		Topology: func() (*topology.Topology, error) { return job.Topology(topics) },
		Setup:    func(_ context.Context, app *kolk.App) error { apps <- app; return nil },
	})...)
	// Flags, because variables such as KOLK_BROKERS would override a Config.
	root.SetArgs([]string{
		"run", "--application", c.application, "--brokers", c.addr, "--state-dir", stateDir, "--listen", o.live,
	})
	err := root.ExecuteContext(ctx)
	close(apps)
	stop()
	return errors.Join(err, <-fed)
}

// depart writes 50 flights a second, as if they left now. After the last, it begins again.
func depart(ctx context.Context, client *kgo.Client, topics job.Topics, flights []data.Flight) error {
	tick := time.Tick(200 * time.Millisecond)
	for next := 0; ctx.Err() == nil; <-tick {
		var batch [10]data.Flight
		for i := range batch {
			batch[i], next = flights[next], (next+1)%len(flights)
			batch[i].Departed = time.Now()
		}
		if err := job.Produce(ctx, client, topics, batch[:], nil); err != nil && ctx.Err() == nil {
			return err
		}
	}
	return nil
}
