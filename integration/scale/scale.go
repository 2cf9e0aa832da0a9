package scale

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/integration/bench"
	"github.com/kolkstreams/kolk/integration/kafka"
)

// Options says what to measure. Sizes are in MiB.
type Options struct {
	Trials   []string // some of Trials
	Products []string // bench.Kolk, bench.Streams
	Base     string   // if set, kolk at this commit is a further product
	Runs     int
	Keys     int           // rows of the aggregate; the other states follow from it
	Cache    int           // imitated page cache; 0 for that of the machine
	Memory   int           // Go's memory limit
	Heap     int           // of Kafka Streams
	Time     time.Duration // of a measurement
	WarmUp   time.Duration // before each
	Records  int           // of a backlog; 0 for as many as take Time
	Rate     int           // records a second of a trickle
	Sizes    []int         // of the state in the trial sizes
	Limits   []int         // of the container in the trials limits and nexmark
	Events   int           // of Nexmark
	Tasks    int
	Profiles string    // a directory for profiles of kolk; empty for none
	Progress io.Writer `json:"-"` // gets a line for each measurement
}

func (o Options) validate() error {
	var faults []error
	need := func(ok bool, format string, args ...any) {
		if !ok {
			faults = append(faults, fmt.Errorf(format, args...))
		}
	}
	for _, t := range o.Trials {
		need(slices.Contains(Trials, t), "unknown trial %q: want some of %v", t, Trials)
	}
	for _, p := range o.Products {
		need(p == bench.Kolk || p == bench.Streams, "unknown product %q: want kolk or streams", p)
	}
	for _, mib := range slices.Concat(o.Sizes, o.Limits, []int{o.Heap}) {
		need(mib > 0, "a size, limit or heap of %d MiB: want at least 1", mib)
	}
	need(o.Runs > 0 && o.Keys >= 4, "%d runs with %d keys: want at least 1 and 4", o.Runs, o.Keys)
	need(o.Tasks > 0 && o.Tasks%2 == 0, "%d tasks: want an even number, as each partition has two", o.Tasks)
	need(o.Rate > 0 && o.Time >= 10*time.Millisecond && o.Time.Seconds()*float64(o.Rate) >= 1,
		"%v at %d records a second: want at least 10ms and one record", o.Time, o.Rate)
	need(min(o.Cache, o.Memory, o.Records) >= 0, "cache %d, memory %d, records %d: none may be negative",
		o.Cache, o.Memory, o.Records)
	return errors.Join(faults...)
}

// session has what all turns share.
type session struct {
	Options
	cluster *kafka.Cluster
	dir     string
}

const brokerDir = "broker"

// Run runs the trials. With an error it returns what it has so far. A product that fails is no error
// here: see Report.Wrong.
func Run(ctx context.Context, o Options) (report *Report, err error) {
	report = &Report{Options: o}
	if err := o.validate(); err != nil {
		return report, err
	}
	if slices.ContainsFunc(o.plans(), func(p plan) bool { return p.cache > 0 }) {
		if err := checkDroppable(os.TempDir()); err != nil {
			return report, err
		}
	}
	if o.Profiles != "" {
		if err := os.MkdirAll(o.Profiles, 0o755); err != nil {
			return report, err
		}
	}
	s := &session{Options: o}
	if s.dir, err = os.MkdirTemp("", "scale-"); err != nil {
		return report, err
	}
	defer os.RemoveAll(s.dir)
	if len(o.plans()) > 0 {
		err = s.takeTurns(ctx, report)
	}
	if err == nil && o.has("nexmark") && slices.Contains(o.Products, bench.Kolk) {
		err = s.nexmark(ctx, report)
	}
	return report, err
}

func (s *session) takeTurns(ctx context.Context, report *Report) (err error) {
	products, err := bench.Build(ctx, s.dir, s.Products, nil)
	if err != nil {
		return err
	}
	if s.Base != "" {
		base, err := bench.BuildBase(ctx, ".", s.Base, s.dir)
		if err != nil {
			return err
		}
		products = append(products, base)
	}
	if s.cluster, err = kafka.Launch(ctx, kafka.Config{DataDir: filepath.Join(s.dir, brokerDir),
		Properties: map[string]string{
			"log.cleaner.backoff.ms":      "86400000", // a compaction would take disk and CPU from the product
			"log.segment.delete.delay.ms": "1000",     // the next turn needs the space
		}}); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.cluster.Close()) }()
	if p, isNeeded := s.brokerWarmUp(); isNeeded {
		_, err := s.take(ctx, p, products[0], 0)
		if err != nil {
			return fmt.Errorf("warm up the broker: %w", err)
		}
	}
	for run := 1; run <= s.Runs; run++ {
		for _, p := range s.plans() {
			for _, c := range products {
				if p.isKolkOnly && c.Name == bench.Streams {
					continue
				}
				samples, err := s.take(ctx, p, c, run)
				if ctx.Err() != nil {
					return ctx.Err()
				}
				report.add(fmt.Sprintf("%s %s #%d", p.name, c.Name, run), err, samples...)
			}
		}
		slices.Reverse(products) // so that none always meets what another has left behind
	}
	return nil
}
