// Command nexmark runs the Nexmark queries with kolk and with Flink on one real Kafka broker.
// Package nexmark says what is measured; -h lists the flags.
//
//	go run ./cmd/nexmark
//	go run ./cmd/nexmark -kolk -queries q9 -runs 1 -profiles /tmp/profiles
//	go run ./cmd/nexmark -growth
//	go run ./cmd/nexmark -against HEAD~1
//
// It needs Linux, Java 25 or later, Maven, and Python with pip. KAFKA=host:port uses a cluster that
// runs already. The status is 1 if a result was wrong.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/kolkstreams/kolk/integration/nexmark"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	if err := run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "nexmark:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	o := nexmark.Options{Queries: nexmark.Queries, Progress: os.Stderr}
	flag.Func("queries", "`names` with commas; default all", func(names string) error {
		o.Queries = nil
		for name := range strings.SplitSeq(names, ",") {
			q, err := nexmark.Find(strings.TrimSpace(name))
			if err != nil {
				return err
			}
			o.Queries = append(o.Queries, q)
		}
		return nil
	})
	flag.IntVar(&o.Events, "events", 250_000, "of each run")
	flag.IntVar(&o.Runs, "runs", 3, "of each query and engine")
	flag.Uint64Var(&o.Seed, "seed", 1, "of the events")
	flag.DurationVar(&o.Commit, "commit", time.Second, "`time` between two commits of kolk")
	flag.BoolVar(&o.KolkOnly, "kolk", false, "leave Flink out")
	flag.BoolVar(&o.Cold, "cold", false, "no warm-up, and the start-up counts: quick, for verdicts and profiles")
	flag.StringVar(&o.Profiles, "profiles", "", "`directory` for a CPU profile of each query of kolk")
	flag.StringVar(&o.Root, "root", "..", "the `checkout`")
	growth := flag.Bool("growth", false,
		"compare kolk with itself: larger lists, more windows, more events, the last release")
	base := flag.String("against", "", "compare with kolk at a `commit`, in place of Flink")
	file := flag.String("write", "", "only write the events to a `file`, one on each line")
	flag.Parse()
	if *file != "" {
		return nexmark.Input{Events: o.Events, Seed: o.Seed,
			Start: time.Now().Add(-24 * time.Hour).Truncate(time.Hour)}.Write(*file)
	}
	if o.Profiles != "" {
		if err := os.MkdirAll(o.Profiles, 0o755); err != nil {
			return err
		}
	}
	if *base != "" {
		return against(ctx, o, *base)
	}
	if *growth {
		costs, err := nexmark.RunCosts(ctx, o)
		fmt.Print(costs)
		return errors.Join(err, costs.Wrong())
	}
	report, err := nexmark.Run(ctx, o)
	fmt.Print(report)
	return errors.Join(err, report.Wrong())
}

func against(ctx context.Context, o nexmark.Options, commit string) error {
	costs, err := nexmark.RunAgainst(ctx, o, commit)
	if fmt.Print(costs); err == nil {
		fmt.Printf("\nGeometric mean against %s: %.3f\n", commit, costs.MeanRatio())
	}
	return errors.Join(err, costs.Wrong())
}
