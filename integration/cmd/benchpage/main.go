// Command benchpage measures all figures of docs/benchmarks.md, and writes that page, its chart and
// a section of README.md. Package benchpage says how; -h lists the flags.
package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/kolkstreams/kolk/integration/benchpage"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	if err := run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "benchpage:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	o := benchpage.Options{Root: "..", Progress: os.Stderr}
	flag.BoolVar(&o.IsTiny, "tiny", false, "try the command with tiny sizes; the pages go beside the results")
	flag.StringVar(&o.Dir, "results", "", "`directory` of the results; default benchpage/results or measured/tiny")
	flag.Func("parts", "measure only the parts with these `names`, with commas", func(s string) error {
		o.Parts = strings.Split(s, ",")
		return nil
	})
	onlyRender := flag.Bool("render", false, "measure nothing, and write the pages from the kept results")
	flag.Parse()

	// The page states the settings, so the caller's environment must not change them.
	dir, ignored := "benchpage/results", []string{"KAFKA", "GOFLAGS", "GOGC", "GOMEMLIMIT", "GOMAXPROCS"}
	if o.IsTiny {
		dir, ignored = "measured/tiny", []string{"KAFKA"}
	}
	for _, name := range ignored {
		os.Unsetenv(name)
	}
	o.Dir = cmp.Or(o.Dir, dir)
	if !*onlyRender {
		if err := benchpage.Measure(ctx, o); err != nil || o.Parts != nil && !o.IsTiny {
			return err
		}
	}
	return benchpage.Render(o)
}
