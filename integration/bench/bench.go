// Package bench runs stream processors on the same Kafka broker, checks their results, and measures
// what they cost. It compares kolk with Kafka Streams. A plain franz-go loop shows what is possible
// at most. The contenders are processes that follow the contract in package contract.
//
// Only one contender runs at a time. The contenders take turns: run 1 of each, then run 2 of each.
// So a disturbance of the machine affects all of them. By default, the first run of each does not
// count, because a broker is slow in its first minute. Ratios and CPU seconds are more reliable
// than wall times.
//
// # What is measured
//
// Wall time begins when the contender is running. It ends when all input is committed and, under
// exactly-once, the output can be read by a consumer of committed records. Under at-least-once it
// ends when the output is complete. The last commit then comes with the close, and is checked.
//
// CPU is the user and system time of the process during the wall time. The start, which is long for
// a JVM, and the close are reported apart. Peak memory is resident memory with mapped files; the
// results file also has it without them. State size is the size of the directory after the close.
// "broker CPU" leaves out the brokers' JIT compiler, here and in the other drivers. The results file
// has its time. "other CPU" is the CPU that other processes used, without this program. If it is
// above a few percent, do not trust the wall times.
//
// A run counts only if its committed output equals a batch computation of the input. For counts,
// this is the last count of each key and window, and under exactly-once also the number of output
// records. For joins and deduplication, it is the number of records and a checksum that does not
// depend on their order. Other runs are marked WRONG.
//
// In the scenario timed-join, each record must have the row of its event time. Kafka Streams with its
// defaults and kolk with InLogOrder do not promise that, so their wrong rows are only counted.
//
// In the scenario dedup, Input.Records is the number of ids. All ids are kept in one task. Another
// tenth of the records repeats ids. Event time moves at a tenth of the usual speed. Kafka Streams
// has no such operator.
//
// Steady is a variant of the scenario count, for a state that is larger than memory. Input.Keys
// records come first and fill the state with all keys. Then come Input.Records updates of random
// keys. Only the updates are measured. They begin when each partition has all of its keys, so a few
// updates of the fastest partitions do not count. Peak memory includes the filling.
//
// Restore, restart and start are variants of the scenario count. Restore fills the state, stops the
// contender, and removes its state directory and its members in the group. Then it starts the
// contender again without new input. Restart does the same, but keeps the state directory and the
// group. Start has neither input nor state.
//
// # Known differences between the contenders
//
//   - Kafka Streams writes a changelog record for each update if its cache is off. The cache is
//     on only in the scenario count-cached. raw-changelog writes one record for each changed key
//     and commit.
//   - Kafka Streams does not leave its group when it closes. So a restart waits for the session
//     timeout of 45 s.
//   - raw keeps no durable state, and has one goroutine.
//   - A JVM compiles while it runs. This takes 7 to 10 CPU seconds in each run of Kafka Streams.
//     Compare runs of two lengths to get the cost of a record.
package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/contract"
	"github.com/kolkstreams/kolk/integration/kafka"
)

// The scenarios: the topologies of the contract, and variants of count.
const (
	Count       = "count"
	Steady      = "steady"
	CountCached = "count-cached"
	Window      = "window"
	Join        = "join"
	StreamJoin  = "ssjoin"
	Dedup       = "dedup"
	Avro        = "avro"
	Restore     = "restore"
	Start       = "start"
	Hop         = "hop"

	TimedSum     = "timed-sum"
	TimedJoin    = "timed-join"
	TimedProcess = "timed-process"
)

var scenarios = []string{Count, Steady, CountCached, Window, Join, StreamJoin, Dedup, Avro, Restore, Start, Hop,
	TimedSum, TimedJoin, TimedProcess}

// Options configure a session.
type Options struct {
	Contenders []string  // some of Kolk and the names beside it
	With       []string  // further contenders, as name=command
	Base       string    // if set, kolk at this commit is a further contender
	Scenarios  []string  // some of the scenarios above
	Guarantees []string  // some of contract.ExactlyOnce, contract.AtLeastOnce
	Runs       int       // counted runs of each contender
	WarmUp     int       // further runs before them, which do not count
	Threads    int       // workers of each contender
	Nodes      int       // brokers, unless KAFKA names a cluster
	Input      Input     // for all scenarios
	Progress   io.Writer // receives a line per run; may be nil
}

// validate returns an error that joins everything that is wrong.
func (o Options) validate() error {
	faults := []error{o.Input.validate()}
	for _, s := range o.Scenarios {
		if !slices.Contains(scenarios, s) {
			faults = append(faults, fmt.Errorf("unknown scenario %q: want one of %v", s, scenarios))
		}
	}
	for _, g := range o.Guarantees {
		if g != contract.ExactlyOnce && g != contract.AtLeastOnce {
			faults = append(faults, fmt.Errorf("unknown guarantee %q: want %s or %s", g, contract.ExactlyOnce,
				contract.AtLeastOnce))
		}
	}
	if o.Runs < 1 || o.WarmUp < 0 || o.Threads < 1 {
		faults = append(faults, fmt.Errorf("%d runs, %d before them, %d threads: want at least 1, 0 and 1", o.Runs, o.WarmUp,
			o.Threads))
	}
	return errors.Join(faults...)
}

// Run runs a session. A contender that fails is a result and not an error. Report.Wrong says
// whether all results were right.
func Run(ctx context.Context, o Options) (_ *Report, err error) {
	if err := o.validate(); err != nil {
		return nil, err
	}
	if o.Progress == nil {
		o.Progress = io.Discard
	}
	programs, err := os.MkdirTemp("", "bench-programs-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(programs)
	contenders, err := Build(ctx, programs, o.Contenders, o.With)
	if err != nil {
		return nil, err
	}
	if o.Base != "" {
		base, err := BuildBase(ctx, ".", o.Base, programs)
		if err != nil {
			return nil, err
		}
		base.scenarios = slices.DeleteFunc(slices.Clone(scenarios), isTimed) // releases up to 0.7.0 cannot build them
		contenders = append(contenders, base)
	}
	cluster, err := kafka.LaunchOrConnect(ctx, kafka.Config{Nodes: o.Nodes})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, cluster.Close()) }()
	s, err := newSession(cluster, o)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	for _, name := range o.Scenarios {
		if err := s.scenario(ctx, name, contenders); err != nil {
			return s.report, err
		}
	}
	return s.report, nil
}

// session has the broker on which the contenders run, one at a time.
type session struct {
	o       Options
	cluster *kafka.Cluster
	cl      *kgo.Client // producer of inputs, and admin
	adm     *kadm.Client
	work    string // state directories
	id      int64  // makes names unique
	serial  int
	report  *Report
}

func newSession(cluster *kafka.Cluster, o Options) (*session, error) {
	cl, err := kgo.NewClient(
		kgo.SeedBrokers(cluster.Seeds()...),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MaxBufferedRecords(200_000),
	)
	if err != nil {
		return nil, err
	}
	work, err := os.MkdirTemp("", "bench-")
	if err != nil {
		cl.Close()
		return nil, err
	}
	return &session{
		o: o, cluster: cluster, cl: cl, adm: kadm.NewClient(cl), work: work, id: time.Now().UnixMilli(),
		report: &Report{Input: o.Input, Brokers: len(cluster.Nodes()), CPUs: cpus()},
	}, nil
}

func (s *session) close() error {
	s.cl.Close()
	return os.RemoveAll(s.work)
}

// scenario loads an input, runs all contenders that support the scenario, and deletes the input.
func (s *session) scenario(ctx context.Context, name string, contenders []Contender) (err error) {
	topology, in := name, s.o.Input
	switch name {
	case Restore, Steady:
		topology = Count
	case Start:
		topology, in.Records = Count, 0
	}
	loading := time.Now()
	g, d, err := generate(name, fmt.Sprintf("bench-%d-%s", s.id, name), in)
	if err != nil {
		return err
	}
	if err := s.cluster.CreateTopics(ctx, int32(d.partitions), d.topics...); err != nil {
		return fmt.Errorf("input of %s: %w", name, err)
	}
	defer func() {
		_, failed := s.adm.DeleteTopics(context.WithoutCancel(ctx), d.topics...)
		err = errors.Join(err, failed)
	}()
	if err := g.produce(ctx, s.cl); err != nil {
		return fmt.Errorf("input of %s: %w", name, err)
	}
	if d.records >= 1_000_000 {
		syscall.Sync() // or writing the input to the disk would slow the first contender
	}
	fmt.Fprintf(s.o.Progress, "%s: %d records on the broker after %.1f s\n", name, d.records,
		time.Since(loading).Seconds())
	if name == Restore {
		return s.restores(ctx, d, contenders)
	}
	for n := -s.o.WarmUp; n < s.o.Runs; n++ {
		for _, guarantee := range s.o.Guarantees {
			for _, c := range contenders {
				if !c.runs(name) {
					continue
				}
				r := Result{Contender: c.Name, Scenario: name, Guarantee: guarantee, Threads: s.o.Threads, Run: n}
				if err := s.single(ctx, c, topology, d, &r); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// single runs a contender once, with topics and state of its own.
func (s *session) single(ctx context.Context, c Contender, topology string, d *dataset, r *Result) error {
	j, err := s.newJob(ctx, c, topology, r.Guarantee, d)
	if err != nil {
		return err
	}
	if r.Scenario == Start {
		err = s.toRunning(ctx, c, j, r)
	} else {
		err = s.measure(ctx, c, j, d, r)
	}
	return errors.Join(s.finish(ctx, r, err), s.remove(context.WithoutCancel(ctx), j))
}

// restores fills the state of each contender once. Then it measures several restores, and several
// restarts with the state in place.
func (s *session) restores(ctx context.Context, d *dataset, contenders []Contender) error {
	for _, guarantee := range s.o.Guarantees {
		for _, c := range contenders {
			if !c.runs(Restore) {
				continue
			}
			if err := s.restore(ctx, c, guarantee, d); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *session) restore(ctx context.Context, c Contender, guarantee string, d *dataset) (err error) {
	j, err := s.newJob(ctx, c, Count, guarantee, d)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.remove(context.WithoutCancel(ctx), j)) }()
	r := Result{Contender: c.Name, Scenario: "restore (filling)", Guarantee: guarantee, Threads: s.o.Threads}
	if err := s.finish(ctx, &r, s.measure(ctx, c, j, d, &r)); err != nil {
		return err
	}
	for _, scenario := range []string{Restore, restart} {
		for n := range s.o.Runs {
			r := Result{Contender: c.Name, Scenario: scenario, Guarantee: guarantee, Threads: s.o.Threads, Run: n}
			if err := s.finish(ctx, &r, s.again(ctx, c, j, &r)); err != nil {
				return err
			}
		}
	}
	return nil
}

// finish records a run. If the contender has failed, the session goes on. It ends only if ctx has
// ended.
func (s *session) finish(ctx context.Context, r *Result, failed error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if failed != nil {
		r.Wrong = failed.Error()
	}
	// A warm-up counts for nothing unless it failed.
	if r.Run >= 0 || r.Wrong != "" {
		s.report.Results = append(s.report.Results, *r)
	}
	kind := fmt.Sprintf("#%d", r.Run+1)
	if r.Run < 0 {
		kind = "warm-up"
	}
	fmt.Fprintf(s.o.Progress, "%s %s %s %s: wall %.2f s, CPU %.2f s, start %.2f s, broker %.2f s, other %.2f s, "+
		"peak %.0f MB %s\n",
		r.Scenario, r.Guarantee, r.Contender, kind, r.WallS, r.CPU, r.StartS, r.BrokerCPU, r.OtherCPU, r.PeakRSS, r.Wrong)
	return nil
}
