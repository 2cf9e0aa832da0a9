package nexmark

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/kafka"
)

// Options says what to measure.
type Options struct {
	Root     string // of the checkout
	Queries  []Query
	Events   int
	Runs     int
	Seed     uint64
	Commit   time.Duration // between two commits of kolk
	KolkOnly bool
	Cold     bool      // no warm-up, and the start-up counts: for verdicts and profiles
	Profiles string    // a directory for CPU profiles of kolk; empty for none
	Progress io.Writer // gets a line for each job

	hasOwnBroker bool // even if KAFKA names one
}

// shortJob is how many times fewer events the job has whose cost counts as start-up.
const shortJob = 10

func (o Options) check() error {
	least := shortJob * fewest
	if o.Cold {
		least = fewest
	}
	if o.Events < least || o.Runs < 1 {
		return fmt.Errorf("%d events and %d runs are too few: at least %d and 1 are needed", o.Events, o.Runs, least)
	}
	return nil
}

// engine runs jobs.
type engine interface {
	fmt.Stringer
	run(context.Context, job) (usage, error)
	updates(Query) bool // see Query.updates
}

// job is a query from the start of a topic to its end.
type job struct {
	Query
	events, results string // topics
	profile         string // a file, or empty
}

// usage is what a job took: CPU seconds, and peak memory in MiB.
type usage struct {
	cpu, peak     float64
	seconds, anon float64 // only of kolk: see Contained
}

// session has what all jobs share.
type session struct {
	Options
	id      int64
	serial  int
	dir     string
	start   time.Time // of the events
	cluster *kafka.Cluster
	brokers string
	client  *kgo.Client
	admin   *kadm.Client
	judge   *Judge
	side    string
	inputs  map[Input]string
	filled  []string // topics
}

// withSession calls f with a broker and a judge.
func withSession(ctx context.Context, o Options, f func(*session) error) (err error) {
	if err := o.check(); err != nil {
		return err
	}
	// Brokers refuse records of the future, and delete old ones from changelogs of windows. The
	// costs take ten times the events.
	span := time.Duration(10*o.Events+leaps*leap) * time.Second / perSecond
	s := &session{Options: o, id: time.Now().UnixMilli(), start: time.Now().Add(-span).Truncate(time.Hour),
		inputs: map[Input]string{}}
	if s.dir, err = os.MkdirTemp("", "nexmark-"); err != nil {
		return err
	}
	defer os.RemoveAll(s.dir)
	if s.judge, err = StartJudge(ctx, s.dir); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.judge.Close()) }()
	launch := kafka.LaunchOrConnect
	if o.hasOwnBroker {
		launch = kafka.Launch
	}
	if s.cluster, err = launch(ctx, kafka.Config{}); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.cluster.Close()) }()
	s.brokers = strings.Join(s.cluster.Seeds(), ",")
	if s.client, err = kgo.NewClient(kgo.SeedBrokers(s.cluster.Seeds()...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.Lz4Compression()), kgo.ProducerBatchMaxBytes(256<<10)); err != nil {
		return err
	}
	defer s.client.Close()
	s.admin = kadm.NewClient(s.client)
	defer func() { err = errors.Join(err, s.delete(ctx, s.filled...)) }()
	if err := s.fillSide(ctx); err != nil {
		return err
	}
	return f(s)
}

// contender is one side of a comparison.
type contender struct {
	engine
	query  Query
	events int
	whole  bool // the start-up counts too
}

// Figure has the medians of a contender's runs.
type Figure struct {
	CPU   float64 // seconds per million events
	Peak  float64 // MiB
	Rows  int     // that the judge has compared
	Wrong error   // of the first run that was wrong
}

// compare runs the contenders by turns. Before and after these runs, each has a short job. The
// first warms it up. The cheaper of the two counts as start-up, and is subtracted with its events.
func (s *session) compare(ctx context.Context, all ...contender) ([]Figure, error) {
	figures := make([]Figure, len(all))
	cpu, peaks, shorts := make([][]float64, len(all)), make([][]float64, len(all)), make([][]float64, len(all))
	for run := range s.Runs + 2 {
		for i, c := range all {
			judged := &figures[i]
			isShort := run == 0 || run > s.Runs
			if isShort && (c.whole || s.Cold) {
				continue
			}
			if isShort {
				c.events, judged = c.events/shortJob, nil
			}
			u, err := s.run(ctx, c, judged)
			switch {
			case err != nil:
				return nil, fmt.Errorf("%s of %v with %d events: %w", c.query.Name, c.engine, c.events, err)
			case isShort:
				shorts[i] = append(shorts[i], u.cpu)
			default:
				cpu[i], peaks[i] = append(cpu[i], u.cpu), append(peaks[i], u.peak)
			}
		}
	}
	for i, c := range all {
		figures[i].CPU, figures[i].Peak = perMillion(c.events, cpu[i], shorts[i]), median(peaks[i])
		if figures[i].CPU <= 0 {
			return nil, fmt.Errorf("%s of %v cost no more than its start-up: use more events", c.query.Name, c.engine)
		}
	}
	return figures, nil
}

// perMillion returns the CPU seconds that a million further events cost.
func perMillion(events int, long, short []float64) float64 {
	if len(short) == 0 {
		return median(long) * 1e6 / float64(events)
	}
	return (median(long) - slices.Min(short)) * 1e6 / float64(events-events/shortJob)
}

func median(values []float64) float64 {
	v := slices.Sorted(slices.Values(values))
	return (v[(len(v)-1)/2] + v[len(v)/2]) / 2
}

// run runs one job. With a figure, it judges the result, and notes the verdict there.
func (s *session) run(ctx context.Context, c contender, f *Figure) (u usage, err error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute+time.Duration(c.events)*time.Millisecond)
	defer cancel()
	in := Input{Events: c.events, Seed: s.Seed, Start: s.start}
	j := job{Query: c.query}
	if j.events, err = s.events(ctx, in); err != nil {
		return u, err
	}
	began := time.Now()
	if j.results, err = s.newTopic(ctx, j.Name); err != nil {
		return u, err
	}
	defer func() { err = errors.Join(err, s.delete(ctx, j.results)) }()
	if f != nil && s.Profiles != "" {
		j.profile = filepath.Join(s.Profiles, j.Name+".pprof")
	}
	if u, err = c.run(ctx, j); err != nil {
		return u, err
	}
	verdict := "not judged"
	if f != nil {
		result := &Result{updates: c.updates(c.query)}
		if err := s.read(ctx, j.results, result); err != nil {
			return u, err
		}
		switch f.Rows, err = s.judge.Check(ctx, c.query, in, result); {
		case err == nil:
			verdict = fmt.Sprintf("%d rows right", f.Rows)
		case !errors.Is(err, ErrWrong):
			return u, err
		default:
			if verdict = err.Error(); f.Wrong == nil {
				f.Wrong = fmt.Errorf("%s of %v is %w", j.Name, c.engine, err)
			}
		}
	}
	fmt.Fprintf(s.Progress, "%-10s %-7v %8d events %6.2f CPU s %5.0f MiB %5.1f s  %s\n",
		j.Name, c.engine, c.events, u.cpu, u.peak, time.Since(began).Seconds(), verdict)
	return u, nil
}

// warmUp has queries that go through most of what Flink uses for the others: JSON and Kafka, joins,
// aggregates and RocksDB.
var warmUp = []string{"q0", "q4", "q0"}

// Run measures the queries. With an error it returns the rows that it has so far. Wrong results are
// no error here: see Report.Wrong.
func Run(ctx context.Context, o Options) (*Report, error) {
	report := &Report{Options: o}
	return report, withSession(ctx, o, func(s *session) (err error) {
		ours, err := s.buildKolk(ctx, "kolk", o.Root, o.Queries)
		if err != nil {
			return err
		}
		var theirs *flink
		if !o.KolkOnly {
			if theirs, err = startFlink(ctx, s.dir, s.brokers); err != nil {
				return err
			}
			defer func() { err = errors.Join(err, theirs.close()) }()
			for _, name := range warmUp {
				if o.Cold {
					break
				}
				if _, err := s.run(ctx, contender{engine: theirs, query: Query{Name: name}, events: o.Events}, nil); err != nil {
					return fmt.Errorf("warm Flink up with %s: %w", name, err)
				}
			}
		}
		for _, q := range o.Queries {
			all := []contender{{engine: ours, query: q, events: o.Events}}
			if _, has := flinkSQL[q.Name]; has && theirs != nil {
				all = append(all, contender{engine: theirs, query: q, events: o.Events})
			}
			figures, err := s.compare(ctx, all...)
			if err != nil {
				return err
			}
			row := Row{Query: q, Kolk: figures[0]}
			if len(figures) > 1 {
				row.Flink = &figures[1]
			}
			report.Rows = append(report.Rows, row)
		}
		return nil
	})
}
