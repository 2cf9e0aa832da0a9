// Command smoke has kolk judged by system tests of Apache Kafka, while clients are killed. Package
// smoke describes the judges. The status is 1 if a judge refuses the output.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/kolkstreams/kolk/integration/smoke"
)

func main() {
	smoke.Child()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	o := smoke.Options{Progress: os.Stdout}
	flag.IntVar(&o.Kills, "kills", 4, "how often clients are killed or restarted under each judge")
	flag.Uint64Var(&o.Seed, "seed", 1, "chooses which client is killed, how, and when")
	flag.IntVar(&o.Standbys, "standbys", 1, "of each task")
	flag.Parse()
	if err := run(ctx, o); err != nil {
		fmt.Fprintln(os.Stderr, "smoke:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o smoke.Options) (err error) {
	if o.Dir, err = os.MkdirTemp("", "kolk-smoke-"); err != nil {
		return err
	}
	if err := smoke.Run(ctx, o); err != nil {
		return fmt.Errorf("%w (logs are in %s)", err, o.Dir)
	}
	return os.RemoveAll(o.Dir)
}
