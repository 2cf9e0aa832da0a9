// Command scale measures kolk beside Kafka Streams with large state, little memory and many tasks.
// Package scale has the method; -h lists the flags. The status is 1 if a result was wrong.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/kolkstreams/kolk/integration/scale"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	if err := run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "scale:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	o := scale.Options{Sizes: []int{2048, 20480}, Limits: []int{256, 1024}, Progress: os.Stderr}
	trials := flag.String("trials", strings.Join(scale.Trials, ","), "`names` with commas")
	products := flag.String("products", "kolk,streams", "`names` with commas")
	flag.StringVar(&o.Base, "against", "", "`commit` of kolk that is a further product, except in nexmark")
	flag.IntVar(&o.Runs, "runs", 3, "of each trial and product")
	flag.IntVar(&o.Keys, "keys", 12_000_000, "rows of the state; window, join and limits have half as many")
	flag.IntVar(&o.Cache, "cache", 512, "`MiB` of page cache, and a quarter of it in dedup; 0: that of the machine")
	flag.IntVar(&o.Memory, "memory", 768, "`MiB` of GOMEMLIMIT, except in limits, nexmark and tasks; 0: none")
	flag.IntVar(&o.Heap, "heap", 512, "`MiB` of heap for Kafka Streams")
	flag.DurationVar(&o.Time, "time", 20*time.Second, "of a measurement")
	flag.DurationVar(&o.WarmUp, "warm-up", 10*time.Second, "before each measurement")
	flag.IntVar(&o.Records, "records", 0, "of a backlog; default as many as the product needs -time for")
	flag.IntVar(&o.Rate, "rate", 1000, "records a second in latency and tasks")
	numbers(&o.Sizes, "sizes", "`MiB` of state in the trial sizes")
	numbers(&o.Limits, "limits", "`MiB` of the container in limits and nexmark")
	flag.IntVar(&o.Events, "events", 3_000_000, "of nexmark")
	flag.IntVar(&o.Tasks, "tasks", 512, "of the trial tasks")
	flag.StringVar(&o.Profiles, "profiles", "", "`directory` for a CPU and a heap profile of each measurement of kolk")
	out := flag.String("out", "", "`file` for all measurements, as JSON")
	flag.Parse()
	o.Trials, o.Products = strings.Split(*trials, ","), strings.Split(*products, ",")

	report, err := scale.Run(ctx, o)
	fmt.Print(report)
	if *out != "" && len(report.Samples) > 0 {
		text, failed := json.MarshalIndent(report, "", "  ")
		err = errors.Join(err, failed, os.WriteFile(*out, text, 0o644))
	}
	if err == nil && len(report.Wrong) > 0 {
		err = fmt.Errorf("%d turns were wrong", len(report.Wrong))
	}
	return err
}

// numbers registers a flag that replaces a list.
func numbers(list *[]int, name, usage string) {
	flag.Func(name, fmt.Sprintf("%s, with commas (default %v)", usage, *list), func(text string) error {
		*list = nil
		for field := range strings.SplitSeq(text, ",") {
			n, err := strconv.Atoi(field)
			if err != nil {
				return err
			}
			*list = append(*list, n)
		}
		return nil
	})
}
