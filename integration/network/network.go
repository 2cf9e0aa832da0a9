package network

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/bench"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/integration/proxy"
)

// The cases.
const (
	Count     = "count"
	Windows   = "windows"
	Call0     = "call-0"
	Call3     = "call-3"
	Live      = "live"
	Hop       = "hop"
	HopWindow = "hop-window"
	Join      = "join"
	TimedJoin = "timed-join"
	Start2    = "start-2"
	Start16   = "start-16"
)

// Cases lists all cases.
var Cases = []string{Count, Windows, Call0, Call3, Live, Hop, HopWindow, Join, TimedJoin, Start2, Start16}

const partitions, workers = 4, 2

// These are the scenarios that have a second input.
const leftJoin, timedLeftJoin = "left-join", "timed-left-join"

// workload is what a case runs.
type workload struct {
	scenario                  string // of package contract
	partitions, workers, hops int
	lightRate                 int // records a second in a case of light traffic; otherwise zero
	measure                   func(*run, context.Context) error
}

var workloads = map[string]workload{
	Count:     {"count", partitions, workers, 0, 0, (*run).count},
	Windows:   {"revenue-live", partitions, workers, 1, 0, (*run).windows},
	Call0:     {"count", partitions, workers, 0, 0, (*run).calls},
	Call3:     {"hops", partitions, workers, 3, 0, (*run).calls},
	Live:      {"count", partitions, workers, 0, 1000, (*run).light},
	Hop:       {"hop", partitions, workers, 1, 100, (*run).light},
	HopWindow: {"hop-window", partitions, workers, 1, 100, (*run).light},
	Join:      {leftJoin, partitions, workers, 0, 1000, (*run).light},
	TimedJoin: {timedLeftJoin, partitions, workers, 0, 1000, (*run).light},
	Start2:    {"count", 16, 2, 0, 0, (*run).startUp},
	Start16:   {"count", 16, 16, 0, 0, (*run).startUp},
}

// Options say what to measure.
type Options struct {
	Links    []string      // see proxy.ParseLink
	Cases    []string      // each runs at all Links, unless it names its own, as in "count@2+100"
	Products []string      // some of Products
	Base     string        // a commit, or the absolute path of a contender: the further product bench.Base
	Runs     int           // of each product in each case
	Length   time.Duration // of the measured part of a run
	Nodes    int           // brokers; zero means 1
	Profiles string        // if set, this directory gets kolk's CPU, block and heap profiles
	Progress io.Writer     // receives a line for each run; may be nil
}

// trial is a case at a link.
type trial struct {
	name, linkName string
	link           proxy.Link
}

// trials validates the options.
func (o Options) trials() (all []trial, _ error) {
	var faults []error
	for _, c := range o.Cases {
		links := o.Links
		name, own, hasLink := strings.Cut(c, "@")
		if hasLink {
			links = []string{own}
		}
		if !slices.Contains(Cases, name) {
			faults = append(faults, fmt.Errorf("unknown case %q: want one of %v", name, Cases))
		}
		for _, text := range links {
			link, err := proxy.ParseLink(text)
			if err != nil {
				return nil, err
			}
			if t := (trial{name, text, link}); !slices.Contains(all, t) {
				all = append(all, t)
			}
		}
	}
	for _, name := range o.Products {
		if !slices.Contains(Products, name) {
			faults = append(faults, fmt.Errorf("unknown product %q: want one of %v", name, Products))
		}
	}
	if len(all) == 0 || len(o.Products) == 0 {
		faults = append(faults, errors.New("nothing to measure: want a case, a link and a product"))
	}
	if o.Runs < 1 || o.Length < time.Second {
		faults = append(faults, fmt.Errorf("%d runs of %v: want at least 1 of 1s", o.Runs, o.Length))
	}
	return all, errors.Join(faults...)
}

// session has what all runs share.
type session struct {
	Options
	proxy   *proxy.Proxy
	cluster *kafka.Cluster
	client  *kgo.Client       // connects directly
	inputs  map[string]*input // by case

	isWarmForLight bool
	inputShare     float64 // the figure InputShare of the current round of a light case
}

// Run measures on a cluster of its own. After a run has failed or had a wrong result, the others
// continue. The report then has their figures, beside the error.
func Run(ctx context.Context, o Options) (report Report, err error) {
	trials, err := o.trials()
	if err != nil {
		return report, err
	}
	if o.Progress == nil {
		o.Progress = io.Discard
	}
	dir, err := os.MkdirTemp("", "network-")
	if err != nil {
		return report, err
	}
	defer os.RemoveAll(dir)
	products, err := o.build(ctx, dir)
	if err != nil {
		return report, err
	}
	s := &session{Options: o, proxy: proxy.New(proxy.Link{}), inputs: map[string]*input{}}
	defer s.proxy.Close()
	s.cluster, err = kafka.Launch(ctx, kafka.Config{Nodes: o.Nodes, Proxy: s.proxy.Listen,
		// Otherwise the deleted output of one run is written to the disk during the next.
		Properties: map[string]string{"log.segment.delete.delay.ms": "1000"}})
	if err != nil {
		return report, err
	}
	defer func() { err = errors.Join(err, s.cluster.Close()) }()
	s.client, err = kgo.NewClient(kgo.SeedBrokers(s.cluster.Seeds()...))
	if err != nil {
		return report, err
	}
	defer s.client.Close()
	return s.measure(ctx, trials, products)
}

func (s *session) measure(ctx context.Context, trials []trial, products []bench.Contender) (Report, error) {
	// This case has the most transactions, so the broker's JVM compiles their code soonest.
	_, err := s.runOnce(ctx, trial{name: Call3, linkName: "0"}, products[0], "warm-up")
	if err != nil {
		return Report{}, err
	}
	var report Report
	var failures []error
	for _, t := range trials {
		rivals := slices.DeleteFunc(slices.Clone(products), func(p bench.Contender) bool {
			return !takesPart(p.Name, t.name)
		})
		if workloads[t.name].lightRate > 0 && len(rivals) > 0 {
			err := s.warmUpLight(ctx, t, rivals[0])
			if err != nil {
				return report, errors.Join(append(failures, err)...)
			}
		}
		for n := range s.Runs {
			// The broker gets cheaper as its JVM compiles, so each round measures the input again.
			if w := workloads[t.name]; w.lightRate > 0 && len(rivals) > 0 {
				s.inputShare, err = s.measureInput(ctx, w)
				if err != nil {
					return report, errors.Join(append(failures, err)...)
				}
				report.add(t, NoProduct, []reading{{InputShare, s.inputShare}})
			}
			for _, product := range rivals {
				readings, err := s.runOnce(ctx, t, product, fmt.Sprint(n+1))
				for errors.Is(err, errShortInput) {
					s.inputs[t.name].wanted *= 2
					readings, err = s.runOnce(ctx, t, product, fmt.Sprint(n+1))
				}
				report.add(t, product.Name, readings)
				failures = append(failures, err)
				if ctx.Err() != nil {
					return report, errors.Join(append(failures, ctx.Err())...)
				}
			}
		}
	}
	return report, errors.Join(failures...)
}
