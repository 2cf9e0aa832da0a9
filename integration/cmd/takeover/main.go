// Command takeover measures, on a real broker, how fast an application goes on after kill -9, and
// what a restart with a million rows reads.
// With -pauses it first compares the pauses of joins, stops and deaths with those of Kafka Streams.
// KAFKA=host:port uses a cluster that runs already.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/kolkstreams/kolk/integration/chaos"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/integration/takeover"
)

func main() {
	chaos.Child()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	var o options
	flag.IntVar(&o.times, "times", 3, "take-overs of each kind")
	flag.StringVar(&o.columns, "pauses", "", "`columns` of the table of pauses, each as contender:standbys:keys")
	flag.BoolVar(&o.onlyPauses, "only-pauses", false, "measure nothing else")
	flag.BoolVar(&o.onlyKills, "only-kills", false, "measure only kill -9 with a restart, and with a standby")
	flag.Func("with", "another contender, as `name=command` (repeatable)", func(s string) error {
		o.with = append(o.with, s)
		return nil
	})
	flag.Parse()
	if err := run(ctx, o); err != nil {
		fmt.Fprintln(os.Stderr, "takeover:", err)
		os.Exit(1)
	}
}

type options struct {
	times      int
	columns    string
	with       []string
	onlyPauses bool
	onlyKills  bool
}

// bench makes beds on a cluster.
type bench struct {
	c     *kafka.Cluster
	dir   string
	count int
}

func (b *bench) bed(guarantee string) *takeover.Bed {
	b.count++
	app := fmt.Sprintf("takeover-%d-%d", time.Now().Unix(), b.count)
	return &takeover.Bed{Seeds: b.c.Seeds(), Application: app, Guarantee: guarantee, Dir: filepath.Join(b.dir, app)}
}

func run(ctx context.Context, o options) error {
	dir, err := os.MkdirTemp("", "kolk-takeover-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if o.onlyKills {
		return on(ctx, dir, func(b *bench) error { return kills(ctx, b, o.times) })
	}
	if o.columns != "" {
		if err := pauses(ctx, dir, strings.Split(o.columns, ","), o.with, o.times); err != nil || o.onlyPauses {
			return err
		}
	}
	return on(ctx, dir, func(b *bench) error {
		return errors.Join(kills(ctx, b, o.times), killed(ctx, b, o.times), restarts(ctx, b))
	})
}

// on runs something on a broker.
func on(ctx context.Context, dir string, do func(*bench) error) error {
	c, err := kafka.LaunchOrConnect(ctx, kafka.Config{}) // the broker of benchpage
	if err != nil {
		return err
	}
	return errors.Join(do(&bench{c: c, dir: dir}), c.Close())
}

var guarantees = []string{chaos.ExactlyOnce, chaos.AtLeastOnce}

func killed(ctx context.Context, b *bench, times int) error {
	for _, g := range guarantees {
		all, err := takeover.TakeOver(ctx, b.bed(g), times)
		for _, e := range all {
			fmt.Printf("%s: kill -9, another instance goes on (session timeout %v): %v\n", g, takeover.Session, e)
		}
		if err != nil {
			return err
		}
	}
	for _, g := range guarantees {
		all, err := takeover.Static(ctx, b.bed(g), times)
		for _, d := range all {
			fmt.Printf("%s: kill -9, the static member started again goes on: %.2f s\n", g, d.Seconds())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func restarts(ctx context.Context, b *bench) error {
	r, err := takeover.Restart(ctx, b.bed(chaos.ExactlyOnce))
	if err != nil {
		return err
	}
	fmt.Printf("restart: %v\n", r)
	return r.Wrong()
}
