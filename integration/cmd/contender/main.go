// Command contender is kolk in the benchmark: it follows the contract in package contract, with the
// configuration that users get by default and a memory limit of 512 MiB.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"runtime/debug"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/integration/contract"
	"github.com/kolkstreams/kolk/internal/instance/container"
)

// peer.go and network.go replace these.
var (
	buildTopology = scenario
	adjust        = func(*kolk.Config) {}
	beforeReady   = func(context.Context, contract.Flags, contract.Reporter, *kolk.App) error { return nil }
)

func main() {
	set := flag.NewFlagSet("contender", flag.ExitOnError)
	limit := set.Int64("memory-mib", 512, "Go's memory limit, which leads to kolk's budget too; 0: as with cli.Main")
	profiles := set.String("profiles", "", "directory that gets the profiles cpu, block and heap at each SIGUSR1")
	contract.Main(set, func(ctx context.Context, f contract.Flags, report contract.Reporter) error {
		if *limit > 0 {
			debug.SetMemoryLimit(*limit << 20)
		} else {
			container.LimitGo()
		}
		if *profiles != "" {
			profile(*profiles)
		}
		return run(ctx, f, report)
	})
}

// config is kolk's configuration for a run.
func config(f contract.Flags) kolk.Config {
	c := kolk.Config{
		Application:    f.AppID,
		Brokers:        f.Brokers,
		StateDir:       f.StateDir,
		Workers:        f.Threads,
		Standbys:       f.Standbys,
		SessionTimeout: f.Session,
		Logger:         slog.New(slog.DiscardHandler),
		Kafka:          []kgo.Opt{kgo.ProducerBatchCompression(kgo.NoCompression())},
	}
	c.AllowMovedOffsets = f.IsSeeded
	if f.Standbys > 0 { // standbys watch their owners through the built-in server
		c.HTTP.Listen = "127.0.0.1:0"
	}
	if f.Guarantee == contract.AtLeastOnce {
		c.Guarantee, c.CommitEvery = kolk.AtLeastOnce, contract.AtLeastOnceCommit
	}
	adjust(&c)
	return c
}

// run processes until ctx ends.
func run(ctx context.Context, f contract.Flags, report contract.Reporter) error {
	top, err := buildTopology(f)
	if err != nil {
		return err
	}
	app, err := kolk.New(top, config(f))
	if err != nil {
		return err
	}
	started := time.Now()
	ended := make(chan error, 1)
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	go func() { ended <- app.Run(ctx) }()
	if f.Session > 0 {
		go tellCurrent(ctx, report, app)
	}
	err = beforeReady(ctx, f, report, app)
	if err == nil {
		err = app.WaitReady(ctx)
	}
	if err == nil {
		err = tell(report, app.Health(), time.Since(started))
	}
	if err != nil && ctx.Err() == nil {
		stop()
		return errors.Join(err, <-ended)
	}
	return <-ended
}

// tellCurrent reports the tasks and standbys that have caught up, until ctx ends.
func tellCurrent(ctx context.Context, report contract.Reporter, app *kolk.App) {
	for range time.Tick(500 * time.Millisecond) {
		if ctx.Err() != nil || report.Current(caughtUp(app.Health())) != nil {
			return
		}
	}
}

// caughtUp counts the tasks that run, and the standbys that are warm.
func caughtUp(h kolk.Health) (n int64) {
	for _, t := range h.Tasks {
		if t.State == kolk.TaskRunning {
			n++
		}
	}
	for _, s := range h.Standbys {
		if s.State == kolk.StandbyWarm {
			n++
		}
	}
	return n
}

// tell reports what was restored, if anything was, and that the application runs.
func tell(report contract.Reporter, h kolk.Health, took time.Duration) error {
	var records, bytes int64
	for _, task := range h.Tasks {
		for _, r := range task.Restores {
			records += r.Records
			bytes += r.Bytes
		}
	}
	if records > 0 {
		if err := report.Restored(records, bytes, took); err != nil {
			return fmt.Errorf("report a restore: %w", err)
		}
	}
	return report.Running()
}
