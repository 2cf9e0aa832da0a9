// Flights is the demo of kolk: a stateful job on real data, exactly once.
//
// The demo creates topics on a Kafka broker, and writes 20,000 flights and 3,376 airports to them.
// It runs the job of package job until all flights are processed. Then it prints the airports with
// the largest delays, and compares all results with a plain loop over the same file.
//
//	go run ./flights                          # starts a broker as a second process
//	go run ./flights -kafka localhost:9092    # uses a cluster, and deletes its topics at the end unless -keep is set
//	go run ./flights -live localhost:8080     # keeps running, and serves the web page
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/rs/zerolog"
)

// options configure the demo.
type options struct {
	kafka   string // host:port; empty starts a broker
	live    string // host:port of the web page; empty runs the job once
	keep    bool
	flights int // how many of the flights
	log     *slog.Logger
}

func main() {
	if len(os.Args) == 3 && os.Args[1] == brokerCommand {
		exit(serveBroker(os.Args[2], os.Stdin, os.Stdout))
	}
	var o options
	flag.StringVar(&o.kafka, "kafka", os.Getenv("KAFKA"),
		"use the cluster at this `host:port` instead of a broker of one's own")
	flag.StringVar(&o.live, "live", "", "keep running, and serve the web page at this `host:port`")
	flag.BoolVar(&o.keep, "keep", false, "leave topics, data and state in place")
	flag.IntVar(&o.flights, "flights", 20_000, "take only the first `n` flights")
	level := flag.String("log", "warn", "what kolk logs to standard error: debug, info, warn, error or disabled")
	flag.Parse()

	var err error
	if o.log, err = logger(os.Stderr, *level); err != nil {
		exit(err)
	}
	if flag.NArg() > 0 || o.flights < 1 {
		flag.Usage()
		os.Exit(2)
	}
	signal.Ignore(syscall.SIGPIPE) // `| head` must not keep it from cleaning up
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	exit(run(ctx, o, os.Stdout))
}

// exit ends the program with its status.
func exit(err error) {
	switch {
	case err == nil:
		os.Exit(0)
	case !errors.Is(err, errDiffers): // the differences have been printed
		fmt.Fprintln(os.Stderr, "flights:", err)
	}
	os.Exit(1)
}

// logger returns a logger that writes with zerolog. kolk takes any slog.Logger, so any library with
// a handler for it works.
func logger(w io.Writer, level string) (*slog.Logger, error) {
	l, err := zerolog.ParseLevel(level)
	if err != nil {
		return nil, fmt.Errorf("-log: %w", err)
	}
	z := zerolog.New(zerolog.ConsoleWriter{Out: w, TimeFormat: time.TimeOnly, NoColor: !terminal(w)}).Level(l)
	return slog.New(zerolog.NewSlogHandler(z)), nil
}

// terminal reports whether w is a terminal, which can show colours.
func terminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}
