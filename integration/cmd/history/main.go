// Command history compares the final results of kolk and Kafka Streams, on a first start over two
// hours of orders, with a batch over the same orders. Package history explains the other
// modes; -h lists the flags.
//
// KAFKA=host:port uses a cluster that runs already. The status is 1 if a final result of kolk
// differs from the batch.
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

	"github.com/kolkstreams/kolk/integration/bench"
	"github.com/kolkstreams/kolk/integration/history"
	"github.com/kolkstreams/kolk/integration/kafka"
)

var errDifferent = errors.New("kolk's final results differ from the batch")

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	if err := run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "history:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) (err error) {
	mode := flag.String("mode", "history", "history, cases, prices, cost or cost-live")
	orders := flag.Int("orders", 1_000_000, "in each history")
	names := flag.String("contenders", "", "comma separated; default kolk,streams, or kolk for measurements")
	runs := flag.Int("runs", 3, "in the modes cost and cost-live")
	traffic := flag.Duration("traffic", 10*time.Second, "of each run of cost-live")
	rate := flag.Int("rate", 100, "orders a second in the mode cost-live")
	var with []string
	flag.Func("with", "another contender, as `name=command` (repeatable)", func(s string) error {
		with = append(with, s)
		return nil
	})
	flag.Parse()
	if *names == "" {
		*names = bench.Kolk
		if *mode == "history" || *mode == "cases" || *mode == "prices" {
			*names += "," + bench.Streams
		}
	}

	dir, err := os.MkdirTemp("", "kolk-history-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	contenders, err := bench.Build(ctx, dir, strings.Split(*names, ","), with)
	if err != nil {
		return err
	}
	c, err := kafka.LaunchOrConnect(ctx, kafka.Config{})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	began := time.Now()
	b := &history.Bed{
		Cluster: c, Name: fmt.Sprintf("history-%d", began.Unix()), Dir: dir, Contenders: contenders,
		Progress: func(format string, args ...any) {
			fmt.Fprintf(os.Stderr, "%7.1fs  %s\n", time.Since(began).Seconds(), fmt.Sprintf(format, args...))
		},
	}
	switch *mode {
	case "history":
		return errors.Join(compare(ctx, b, *orders, history.TwoHours), prices(ctx, b, *orders))
	case "prices":
		return prices(ctx, b, *orders)
	case "cases":
		return compare(ctx, b, *orders, history.Cases...)
	case "cost":
		return printCosts(b.BacklogCosts(ctx, *orders, *runs))
	case "cost-live":
		return printCosts(b.LiveCosts(ctx, *rate, *traffic, *runs))
	}
	return fmt.Errorf("unknown mode %q; there are history, cases, prices, cost and cost-live", *mode)
}

func compare(ctx context.Context, b *history.Bed, orders int, cases ...history.Case) error {
	var all []history.Result
	var wrong error
	for _, c := range cases {
		results, err := b.Run(ctx, c, orders)
		if err != nil {
			return fmt.Errorf("%s: %w", c.Name, err)
		}
		all = append(all, results...)
		for _, r := range results {
			if r.Contender == bench.Kolk && !r.Exact() {
				wrong = errDifferent
			}
		}
	}
	return errors.Join(history.Print(os.Stdout, all), wrong)
}

func prices(ctx context.Context, b *history.Bed, orders int) error {
	all, err := b.Prices(ctx, orders)
	if err != nil {
		return fmt.Errorf("changing prices: %w", err)
	}
	for _, p := range all {
		if p.Contender == bench.Kolk && !p.Exact() {
			err = errDifferent
		}
	}
	return errors.Join(history.PrintPrices(os.Stdout, all), err)
}

func printCosts(all []history.Cost, err error) error {
	if err != nil {
		return err
	}
	return history.PrintCosts(os.Stdout, all)
}
