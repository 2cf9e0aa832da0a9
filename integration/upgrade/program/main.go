// Program runs the application of package everystate. It is built against the working tree and the
// latest release. It prints each notice, and the number of its tasks when all run.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/internal/state/diskimage"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
	"github.com/kolkstreams/kolk/topology"
)

func main() {
	if len(os.Args) > 1 && !strings.HasPrefix(os.Args[1], "-") {
		verbs()
		return
	}
	c := kolk.Config{Workers: 1, Memory: 64 << 20, MinFreeDisk: 1, CheckpointEvery: time.Second,
		CommitEvery: 100 * time.Millisecond, SessionTimeout: time.Minute, Standbys: 1,
		InternalTopics: kolk.InternalTopics{Config: map[string]string{"retention.ms": "-1"}}}
	flag.StringVar(&c.Application, "app", "", "name of the application")
	flag.StringVar(&c.StateDir, "dir", "", "state directory")
	flag.StringVar(&c.InstanceID, "instance", "", "id for static membership")
	flag.Int64Var(&c.Memory, "memory", c.Memory, "for the stores, in bytes")
	flag.DurationVar(&c.MaxIdle, "idle", 0, "how long a task waits for an input without records")
	flag.BoolVar(&c.AllowMovedOffsets, "allow-moved", false, "accept gaps in the state")
	brokers := flag.String("brokers", "", "seed brokers, separated by commas")
	atLeastOnce := flag.Bool("at-least-once", false, "use no transactions")
	hangAt := flag.String("hang-at", "", "hang at the event with this value, to be killed in a transaction")
	withImages := flag.Bool("images", false, "let stores of any size save images")
	flag.Parse()
	c.Logger = slog.New(leaderLog{slog.Default().Handler()})
	c.Brokers = strings.Split(*brokers, ",")
	if *withImages {
		diskimage.SetMinSize(1)
	}
	if *atLeastOnce {
		c.Guarantee = kolk.AtLeastOnce
	}
	b := everystate.Topology(c.Application, func(_, value string) {
		if value == *hangAt {
			fmt.Println("hangs")
			select {}
		}
	})
	top, err := build(b, c.Application)
	if err != nil {
		log.Fatal(err)
	}
	app, err := kolk.New(top, c)
	if err != nil {
		log.Fatal(err)
	}
	go report(app)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := app.Run(ctx); err != nil {
		log.Fatal(err)
	}
}

// verbs is the main function if the arguments begin with a verb.
func verbs() {
	topics := flag.String("topics", "", "prefix of the inputs and the output")
	topicConfig := map[string]string{"retention.ms": "-1"} // a recording needs every record
	if !slices.Contains(os.Args, "--without-base") {
		topicConfig = map[string]string{"segment.ms": "1000", "min.cleanable.dirty.ratio": "0.01"} // compacts early
	}
	cli.Main(cli.Service{
		NoSideEffects: true,
		Config: kolk.Config{Workers: 1, Memory: 64 << 20, MinFreeDisk: 1, SessionTimeout: 6 * time.Second,
			InternalTopics: kolk.InternalTopics{Config: topicConfig}},
		Topology: func() (*topology.Topology, error) { return build(everystate.Growing(*topics), *topics) },
	})
}

func report(app *kolk.App) {
	printed, tasks := make(map[kolk.Notice]bool), 0
	for range time.Tick(100 * time.Millisecond) {
		h := app.Health()
		for _, n := range h.Notices {
			if !printed[n] {
				printed[n] = true
				fmt.Printf("notice: %s: %s\n", n.Subject, n.Problem)
			}
		}
		if h.Ready && len(h.Tasks) != tasks {
			tasks = len(h.Tasks)
			fmt.Println("running tasks:", tasks)
		}
	}
}

// leaderLog has the line of the group's leader at level info. Tests find the leader by that line.
type leaderLog struct{ slog.Handler }

func (leaderLog) Enabled(context.Context, slog.Level) bool { return true }

func (h leaderLog) WithAttrs(attrs []slog.Attr) slog.Handler {
	return leaderLog{h.Handler.WithAttrs(attrs)}
}

func (h leaderLog) Handle(ctx context.Context, r slog.Record) error {
	if r.Message == "assigned tasks" {
		r.Level = slog.LevelInfo
	}
	if r.Level < slog.LevelInfo {
		return nil
	}
	return h.Handler.Handle(ctx, r)
}
