package chaos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/kafka"
)

// Options configure a run.
type Options struct {
	Seeds       []string      // brokers
	Proxies     []string      // if set, the instances use these addresses in place of Seeds
	Nodes       []*kafka.Node // the brokers that may be killed; none if the cluster belongs to somebody else
	Outages     *Outages      // of Nodes; runs that share Nodes share it
	Application string        // a name that no other run has used
	Job         string
	Guarantee   string
	Standbys    int
	Faults      int
	Seed        uint64
	Kinds       []Kind        // kinds of faults; nil means all that the brokers and the guarantee allow
	Calm        bool          // each fault waits until the group is at rest; for brokers in this process, see CalmKinds
	Overlap     float64       // share of the faults that do not wait until the group is at rest; zero means a third
	Rate        int           // records a second; zero means 2000
	Session     time.Duration // zero means 6 s, the least that brokers accept by default
	Commit      time.Duration // between two commits; at-least-once, five times as long; zero is kolk's default
	Partitions  int32         // partitions of each topic; zero means 4
	Replicas    int16         // replicas of each topic; zero means the brokers' default
	Dir         string        // for state, counters and logs
	Other       string        // path of another build of this program; every second instance that starts is one of these
	Progress    io.Writer     // gets a line for each fault
}

func (o *Options) fill() {
	if o.Overlap == 0 {
		o.Overlap = 1.0 / 3
	}
	if o.Rate == 0 {
		o.Rate = 2000
	}
	if o.Session == 0 {
		o.Session = 6 * time.Second
	}
	if o.Partitions == 0 {
		o.Partitions = 4
	}
	if o.Replicas == 0 {
		o.Replicas = -1
	}
	if o.Outages == nil {
		o.Outages = new(Outages)
	}
	if o.Progress == nil {
		o.Progress = io.Discard
	}
	if o.Kinds == nil {
		o.Kinds = Kinds(len(o.Nodes))
		if o.Calm {
			o.Kinds = CalmKinds
		}
		if o.Guarantee == AtLeastOnce || o.Other != "" { // these instances may not check their offsets
			o.Kinds = slices.DeleteFunc(slices.Clone(o.Kinds), func(k Kind) bool { return k == OldOffsets })
		}
		if o.Guarantee == AtLeastOnce {
			// A process that was frozen in the middle of a commit goes on to write its changelog
			// when it is thawed. Without transactions, this overwrites the changes of the new
			// owner. So does a member that is removed while it runs.
			o.Kinds = slices.DeleteFunc(slices.Clone(o.Kinds), func(k Kind) bool { return k == Zombie || k == Evict })
		}
	}
}

// processes is the number of instances at the start of a run.
const processes = 3

// replicaWeight divides the rate of the jobs in which each record causes many more, if topics have
// replicas. An instance with little memory takes only a few of them between two slow commits.
const replicaWeight = 8

// patience is how long an application may make no progress while it drains.
const patience = 90 * time.Second

// run is the state of a run.
type run struct {
	Options
	ctx     context.Context
	program Program
	job     Job // the program, if it is a job; otherwise nil
	random  *rand.Rand
	client  *kgo.Client
	adm     *kadm.Client
	fleet   *fleet
	began   time.Time
}

func newRun(ctx context.Context, o Options) *run {
	o.fill()
	r := &run{Options: o, ctx: ctx, random: rand.New(rand.NewPCG(o.Seed, 2)), began: time.Now()}
	r.fleet = &fleet{run: r}
	return r
}

// Run runs a job, causes the faults, and compares the results. An error means that the run could
// not be finished. This is as bad as a difference.
func Run(ctx context.Context, o Options) (c Comparison, err error) {
	r := newRun(ctx, o)
	if r.job, err = NewJob(o.Job, o.Application, o.Seed); err != nil {
		return c, err
	}
	r.program = r.job
	if r.client, err = kgo.NewClient(kgo.SeedBrokers(o.Seeds...), kgo.MetadataMinAge(250*time.Millisecond),
		kgo.UnknownTopicRetries(-1), // a broker that has just started may not know a topic yet
		kgo.ProducerLinger(0)); err != nil {
		return c, err
	}
	defer r.client.Close()
	r.adm = kadm.NewClient(r.client)
	defer func() { err = errors.Join(err, r.fleet.end()) }()
	if err := r.withLeaders(r.prepare); err != nil {
		return c, err
	}
	_, isBaskets := r.job.(*baskets)
	if isBaskets {
		r.Rate = max(1, r.Rate/basketsWeight)
	}
	if _, isForeign := r.job.(*foreign); len(r.Nodes) > 1 && (isBaskets || isForeign) {
		r.Rate = max(1, r.Rate/replicaWeight)
	}
	feed := Feed
	if _, isOrdered := r.job.(*ordered); isOrdered {
		feed, r.Rate = feedInOrder, max(1, r.Rate/orderedWeight)
	}
	feeder := feed(r.client, r.job, r.Rate)
	harm := r.harm()
	if err := errors.Join(harm, feeder.Stop(ctx)); err != nil {
		return c, err
	}
	err = r.withLeaders(func() (err error) { c, err = r.finish(); return err })
	return c, err
}

// prepare creates the topics and starts the first instances.
func (r *run) prepare() error {
	if err := Create(r.ctx, r.adm, r.Seeds, r.job, r.Partitions, r.Replicas); err != nil {
		return err
	}
	if err := produceAll(r.ctx, r.client, r.job.First()); err != nil {
		return err
	}
	return r.start()
}

// start starts the first instances and waits until all tasks run.
func (r *run) start() error {
	for _, sub := range []string{"seen", "log", "state"} {
		if err := os.MkdirAll(filepath.Join(r.Dir, sub), 0o755); err != nil {
			return err
		}
	}
	for range processes {
		if _, err := r.fleet.add(""); err != nil {
			return err
		}
	}
	return r.fleet.settled(time.Minute)
}

// Create creates the topics of a job. They keep their records for ever. It waits until the brokers
// at seeds know them, or an instance could end because its topics do not exist.
func Create(ctx context.Context, adm *kadm.Client, seeds []string, j Job, partitions int32, replicas int16) error {
	names := j.Inputs()
	for output := range j.Outputs() {
		names = append(names, output)
	}
	forever := "-1"
	made, err := adm.CreateTopics(ctx, partitions, replicas, map[string]*string{"retention.ms": &forever}, names...)
	if err == nil {
		err = made.Error()
	}
	if err != nil {
		return fmt.Errorf("create topics %v: %w", names, err)
	}
	return kafka.AwaitTopics(ctx, seeds, partitions, names...)
}

func (r *run) say(format string, args ...any) {
	fmt.Fprintf(r.Progress, "%7.1fs  %s\n", time.Since(r.began).Seconds(), fmt.Sprintf(format, args...))
}

// drained waits until everything that was produced is committed.
func (r *run) drained() error {
	return Drained(r.ctx, r.adm, r.Application, append(r.job.Inputs(), r.job.Internal()...), patience, r.fleet.unasked)
}

// touch updates every row and waits until that is committed.
func (r *run) touch() error { return r.settle(r.job.Touch()) }

// settle sends records and waits until they are committed.
func (r *run) settle(records []*kgo.Record) error {
	if err := produceAll(r.ctx, r.client, records); err != nil {
		return err
	}
	return r.drained()
}

// finish waits until the application is idle, checks all stores, and compares the results.
func (r *run) finish() (c Comparison, err error) {
	r.say("all faults done; draining")
	if err := r.drained(); err != nil {
		return c, err
	}
	r.say("every row is updated once more by those that are left")
	if err := r.touch(); err != nil {
		return c, err
	}
	if err := r.fleet.quit(); err != nil {
		return c, err
	}
	fresh, err := r.fleet.add("fresh")
	if err != nil {
		return c, err
	}
	e, err := fresh.Await(2*time.Minute, Named("ready"))
	if err != nil {
		return c, errors.Join(err, fresh.Unasked())
	}
	var rows int64
	for _, n := range e.Entries {
		rows += n
	}
	r.say("a fresh process restored %d rows in %.1f s; every row is updated once more", rows,
		e.At.Sub(fresh.Started).Seconds())
	if err := r.touch(); err != nil {
		return c, err
	}
	if last := r.job.Last(); len(last) > 0 {
		if err := r.settle(last); err != nil {
			return c, err
		}
	}
	if err := r.fleet.quit(); err != nil {
		return c, err
	}
	seen, err := addTallies(filepath.Join(r.Dir, "seen"), r.job.Slots())
	if err != nil {
		return c, err
	}
	return compare(r.ctx, r.Seeds, r.job, r.Guarantee, seen)
}
