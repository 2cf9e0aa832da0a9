// Command chaos runs jobs while processes and brokers are killed, frozen, added and removed, and
// compares the results with a batch computation. Package chaos describes the faults, and -h lists
// the flags. Each run ends with a line "equal: ..." or "DIFFERENT: ...", and so does the command.
// If any run was different, the exit status is 1.
//
//	go run ./cmd/chaos -faults 20 -seed 1
//	go run ./cmd/chaos -faults 60 -nodes 3 -side 4 -rate 30 -commit 2s -session 5s
//	go run ./cmd/chaos -link 2+10
//	go run ./cmd/chaos -other /path/to/chaos-of-the-last-release
//	go run ./cmd/chaos -fake -job count -guarantee exactly_once -kinds kill,zombie
//
// KAFKA=host:port uses a cluster that runs already, whose brokers are left in peace.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/kolkstreams/kolk/integration/chaos"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/integration/proxy"
)

func main() {
	chaos.Child()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	if err := run(ctx, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "chaos:", err)
		os.Exit(1)
	}
}

var errDifferent = errors.New("results differ from the batch")

func run(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("chaos", flag.ContinueOnError)
	o := chaos.Options{Progress: os.Stdout}
	flags.IntVar(&o.Faults, "faults", 20, "faults of each run")
	flags.Uint64Var(&o.Seed, "seed", 1, "of what happens when")
	flags.IntVar(&o.Standbys, "standbys", 1, "of each task")
	flags.IntVar(&o.Rate, "rate", 2000, "records a second")
	flags.Float64Var(&o.Overlap, "overlap", 0.33, "share of the faults that do not wait until the group is at rest")
	jobs := flags.String("job", "count,flights,foreign,pairs,waits,ranks,baskets,ordered,disorder", "jobs to run")
	guarantees := flags.String("guarantee", chaos.ExactlyOnce+","+chaos.AtLeastOnce, "guarantees to run them under")
	nodes := flags.Int("nodes", 1, "brokers, 1 or 3")
	link := flags.String("link", "", "delays between instances and brokers, such as 2+10: see package proxy")
	flags.StringVar(&o.Other, "other", "",
		"`path` of this command, built from another version; every second instance that starts runs it")
	side := flags.Int("side", 1, "runs at a time; they share the brokers and their faults")
	fake := flags.Bool("fake", false, "run on an in-process broker, in a process of its own")
	backlog := flags.Bool("backlog", false, "in place of jobs and faults, run the job ordered on ten times its memory")
	keep := flags.String("keep", "", "`folder` in which logs, state and brokers' data stay; empty: they stay, "+
		"in a temporary folder, only if results differ")
	flags.DurationVar(&o.Session, "session", 0, "session timeout; zero: 3 s on brokers of our own, else 6 s")
	flags.DurationVar(&o.Commit, "commit", 0, "fixed time between two commits; zero: 100 ms, and more in a backlog; "+
		"at-least-once, five times as long. Many runs side by side need more")
	flags.Func("kinds", "of faults, such as kill,zombie (default all)", func(s string) (err error) {
		o.Kinds, err = chaos.ParseKinds(s)
		return err
	})
	if err := flags.Parse(args); err != nil {
		if errors.Is(err, flag.ErrHelp) {
			return nil
		}
		return err
	}
	check := chaos.Run
	if *backlog {
		check, *jobs, *guarantees, o.Faults = chaos.Backlog, "ordered", chaos.ExactlyOnce, 1
	}

	dir := *keep
	if dir == "" {
		var err error
		if dir, err = os.MkdirTemp("", "kolk-chaos-"); err != nil {
			return err
		}
	} else if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	end, err := brokers(ctx, &o, *fake, *nodes, *link, dir)
	if err != nil {
		return err
	}
	var runs []chaos.Options
	for _, job := range strings.Split(*jobs, ",") {
		for _, guarantee := range strings.Split(*guarantees, ",") {
			o := o
			o.Job, o.Guarantee = job, guarantee
			o.Application = fmt.Sprintf("chaos-%s-%s-%d-%d", job, strings.ReplaceAll(guarantee, "_", "-"), o.Seed,
				time.Now().Unix())
			o.Dir = filepath.Join(dir, o.Application)
			if *side > 1 {
				o.Progress = prefixed{job + " " + guarantee + ": "}
			}
			runs = append(runs, o)
		}
	}
	all := runAll(ctx, check, runs, *side)
	if len(all) > 0 {
		fmt.Printf("DIFFERENT: %d of %d runs\n", len(all), len(runs))
	} else {
		fmt.Printf("equal: %d runs\n", len(runs))
	}
	err = errors.Join(append(all, end())...)
	if err != nil {
		err = fmt.Errorf("%w (logs are in %s)", err, dir)
	} else if *keep == "" {
		err = os.RemoveAll(dir)
	}
	return err
}

// brokers starts, or finds, the brokers of all runs.
func brokers(ctx context.Context, o *chaos.Options, fake bool, nodes int,
	link, dir string) (end func() error, err error) {
	session := 3 * time.Second
	defer func() {
		if o.Session == 0 {
			o.Session = session
		}
	}()
	isLaunched := !fake && os.Getenv("KAFKA") == ""
	if link != "" && !isLaunched {
		return nil, errors.New("-link needs brokers that advertise the proxy; run without -fake and KAFKA")
	}
	if fake {
		p, addr, err := chaos.StartFake(filepath.Join(dir, "broker"), filepath.Join(dir, "broker.log"))
		if err != nil {
			return nil, err
		}
		o.Seeds, o.Calm = []string{addr}, true
		return p.Kill, nil
	}
	data, err := os.MkdirTemp(dir, "brokers-") // stays with the logs: a failure may be the brokers'
	if err != nil {
		return nil, err
	}
	cfg := kafka.Config{Nodes: nodes, Heap: "768m", QuickStart: true,
		DataDir: data, Version: chaos.KafkaVersion, Properties: map[string]string{"group.min.session.timeout.ms": "1000"}}
	if link != "" {
		delays, err := proxy.ParseLink(link)
		if err != nil {
			return nil, err
		}
		cfg.Proxy = proxy.New(delays).Listen // it ends with the process
	}
	c, err := kafka.LaunchOrConnect(ctx, cfg)
	if err != nil {
		return nil, err
	}
	if len(c.Nodes()) == 0 {
		session = 6 * time.Second
	}
	o.Seeds, o.Proxies, o.Nodes = c.Seeds(), c.ProxiedSeeds(), c.Nodes()
	return c.Close, nil
}

// prefixed writes lines to the standard output, each behind the name of its run.
type prefixed struct{ name string }

func (p prefixed) Write(line []byte) (int, error) {
	if _, err := fmt.Printf("%s%s", p.name, line); err != nil {
		return 0, err
	}
	return len(line), nil
}

// checker is chaos.Run or chaos.Backlog.
type checker func(context.Context, chaos.Options) (chaos.Comparison, error)

// runAll does all runs, at most side of them at a time, and returns the errors of those that
// failed.
func runAll(ctx context.Context, check checker, runs []chaos.Options, side int) []error {
	outages := new(chaos.Outages)
	errs := make([]error, len(runs))
	free := make(chan struct{}, max(side, 1))
	var group sync.WaitGroup
	for i, o := range runs {
		o.Outages = outages
		free <- struct{}{}
		group.Go(func() {
			errs[i] = one(ctx, check, o)
			<-free
		})
	}
	group.Wait()
	return slices.DeleteFunc(errs, func(err error) bool { return err == nil })
}

// one does one run.
func one(ctx context.Context, check checker, o chaos.Options) error {
	fmt.Fprintf(o.Progress, "== %s, %s, %d faults, seed %d\n", o.Job, o.Guarantee, o.Faults, o.Seed)
	c, err := check(ctx, o)
	if err != nil {
		fmt.Fprintf(o.Progress, "DIFFERENT: the run did not come to its end: %v\n", err)
		return fmt.Errorf("%s, %s: %w", o.Job, o.Guarantee, err)
	}
	fmt.Fprintln(o.Progress, c)
	if !c.Equal() {
		return fmt.Errorf("%s, %s: %w", o.Job, o.Guarantee, errDifferent)
	}
	return nil
}
