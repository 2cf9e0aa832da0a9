// Command program runs one Nexmark query with kolk, for package nexmark. Each other file adds one
// package of queries, or the defaults of a container, so that a build can leave out the others.
//
// It prints its internal topics once it runs. After a line of input it closes the application and
// prints "closed". It ends with its input, so that its CPU time and memory can be read before.
package main

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"log"
	"maps"
	"os"
	"runtime/pprof"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/examples/nexmark"
	"github.com/kolkstreams/kolk/topology"
)

var queries = map[string]func(nexmark.Job){}

var workers = 2

// No result depends on event-time order. But without it, most bids of a backlog overtake their
// auctions in these queries, and wait in a store.
var orderedQueries = []string{"q4", "q9", "q20"}

func register(more map[string]func(nexmark.Job)) { maps.Copy(queries, more) }

func build(query string, j nexmark.Job) (*topology.Topology, error) {
	if queries[query] == nil {
		return nil, fmt.Errorf("this program has no query %q", query)
	}
	j.Builder = topology.NewUnordered()
	if slices.Contains(orderedQueries, query) {
		j.Builder = topology.NewStrict(0)
	}
	queries[query](j)
	return j.Build()
}

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	var j nexmark.Job
	config := kolk.Config{Workers: workers}
	query, brokers := flag.String("query", "", "its name"), flag.String("brokers", "", "with commas")
	profile := flag.String("profile", "", "file for a CPU profile")
	flag.StringVar(&j.Events, "events", "", "topic")
	flag.StringVar(&j.Side, "side", "", "topic")
	flag.StringVar(&j.Results, "results", "", "topic, and the name of the application")
	flag.StringVar(&config.StateDir, "state", "", "directory")
	flag.DurationVar(&config.CommitEvery, "commit", 0, "time between two commits")
	flag.Parse()
	config.Application, config.Brokers = j.Results, strings.Split(*brokers, ",")

	top, err := build(*query, j)
	if err != nil {
		return err
	}
	app, err := kolk.New(top, config)
	if err != nil {
		return err
	}
	if *profile != "" {
		file, err := os.Create(*profile)
		if err != nil {
			return err
		}
		defer file.Close()
		if err := pprof.StartCPUProfile(file); err != nil {
			return err
		}
	}
	in := bufio.NewScanner(os.Stdin)
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	go func() {
		if app.WaitReady(ctx) == nil {
			fmt.Println(strings.Join(top.Topics(config.Application).Internal, " "))
		}
		in.Scan()
		stop()
	}()
	if err := app.Run(ctx); err != nil {
		return err
	}
	pprof.StopCPUProfile()
	fmt.Println("closed")
	in.Scan()
	return nil
}
