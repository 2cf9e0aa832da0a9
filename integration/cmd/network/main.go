// Command network runs kolk and Kafka Streams through a proxy that delays their requests. Package
// network says what is measured; -h lists the flags. The status is 1 if a result was wrong.
//
//	go run ./cmd/network -links 0,2,10,40,2+10,2+100
//	go run ./cmd/network -products kolk -against HEAD~1 -cases count,count@2+100
//	go run ./cmd/network -cases live,hop,timed-join -seconds 10 -against /tmp/contender
//	go run ./cmd/network -products kolk -cases call-3 -runs 1 -seconds 5 -profiles profiles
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

	"github.com/kolkstreams/kolk/integration/network"
)

func main() {
	o := network.Options{Progress: os.Stderr}
	links := flag.String("links", "2+10", "milliseconds of a round trip, and optionally of a write: 0,40,2+100")
	cases := flag.String("cases", strings.Join(network.Cases, ","), "to run; count@40 runs at that link only")
	products := flag.String("products", strings.Join(network.Products, ","), "to run")
	seconds := flag.Int("seconds", 15, "of the measured part of a run")
	flag.StringVar(&o.Base, "against", "",
		"`commit` of kolk to run as a further product, or the absolute path of a program from make contender")
	flag.IntVar(&o.Runs, "runs", 3, "of each product in each case")
	flag.IntVar(&o.Nodes, "nodes", 1, "brokers, 1 or 3")
	flag.StringVar(&o.Profiles, "profiles", "", "`directory` for the CPU, block and heap profiles of kolk's runs")
	flag.Parse()
	o.Links, o.Cases, o.Products = strings.Split(*links, ","), strings.Split(*cases, ","), strings.Split(*products, ",")
	o.Length = time.Duration(*seconds) * time.Second

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	report, err := network.Run(ctx, o)
	if len(report.Figures) > 0 {
		err = errors.Join(err, report.Print(os.Stdout))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "network:", err)
		os.Exit(1)
	}
}
