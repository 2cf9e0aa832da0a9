package soak

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/state/diskfree"
)

// Limit is how much anything may grow from the first half to the second one: 1.2 allows 20 %. The
// warm-up does not count.
const Limit = 1.2

// Buffers limits the heap of Badger's buffers for tables, in bytes. Badger keeps eight buffers, and
// may use as many more.
const Buffers = 16 * 12 << 20

// Options configure a run.
type Options struct {
	Dir     string        // for the stores; created if it does not exist
	Steps   int           // number of steps, each Event long; at least twice the retention
	Event   time.Duration // event time of a step
	Pace    time.Duration // least wall time of a step; 0 runs as fast as it can
	Records int           // records in a step
	Commits int           // commits in a step; the last one begins a checkpoint
	Memory  int64         // bytes, for stores and Badger together
	Seed    uint64
	Leak    int // bytes for each record that stay in the heap and on disk, to test the judgement
	// Progress gets a line after each step. It may be nil.
	Progress io.Writer
}

// Defaults returns the options for a minute, at an hour of event time per second.
func Defaults() Options {
	return Options{Steps: 120, Event: 30 * time.Minute, Pace: time.Second / 2, Records: 30_000, Commits: 10,
		Memory: 128 << 20, Seed: 1}
}

func (o Options) validate() error {
	if o.Event <= 0 || o.Records < o.Commits || o.Commits < 1 || o.Memory < 1 {
		return fmt.Errorf("steps of %v with %d records, %d commits and %d bytes of memory: want more of everything", o.Event,
			o.Records, o.Commits, o.Memory)
	}
	if least := 2 * o.retained(); o.Steps < least {
		return fmt.Errorf("%d steps of %v are less than twice the retention of %v: want at least %d", o.Steps, o.Event,
			retention, least)
	}
	return nil
}

// retained returns how many steps the retention takes.
func (o Options) retained() int { return int((retention + o.Event - 1) / o.Event) }

// Run runs the task, and measures it after each step.
func Run(ctx context.Context, o Options) (_ *Report, err error) {
	if err := o.validate(); err != nil {
		return nil, err
	}
	if o.Progress == nil {
		o.Progress = io.Discard
	}
	top, err := build()
	if err != nil {
		return nil, err
	}
	t, err := open(top, o.Dir, o.Memory)
	if err != nil {
		return nil, err
	}
	r := &Report{WarmUp: max(o.retained(), o.Steps/3)}
	for _, d := range t.Sub.Stores {
		r.Columns = append(r.Columns, d.Name)
	}
	r.Columns = append(r.Columns, "disk", "heap", "buffers")
	fmt.Fprintln(o.Progress, r.head())
	in := feed{Options: o, rnd: newRandom(o.Seed)}
	var planted leak
	defer runtime.KeepAlive(&planted)
	for n := range o.Steps {
		began := time.Now()
		if err := in.step(t); err != nil {
			return r, fmt.Errorf("step %d: %w", n+1, err)
		}
		if err := planted.grow(o.Dir, o.Leak*o.Records); err != nil {
			return r, fmt.Errorf("plant the leak: %w", err)
		}
		s, err := t.look(time.Duration(n+1)*o.Event, o.Dir)
		if err != nil {
			return r, err
		}
		r.Samples = append(r.Samples, s)
		fmt.Fprintln(o.Progress, r.row(s))
		select {
		case <-ctx.Done():
			return r, ctx.Err()
		case <-time.After(o.Pace - time.Since(began)):
		}
	}
	return r, t.end()
}

// start is the event time of the first record.
var start = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)

// A user comes some twenty times within half an hour, and never again. Ids come once, except for
// one in repeats, which soon comes again.
const (
	perUser = 20
	repeats = 10
	nearby  = 2000
)

func newRandom(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, 1)) }

// feed returns the records of the task.
type feed struct {
	Options
	rnd  *rand.Rand
	made int
}

// step gives a task the records of a step.
func (f *feed) step(t *task) error {
	batch := make([]engine.Record, 0, f.Records/f.Commits)
	for n := range f.Commits {
		batch = batch[:0]
		for range f.Records*(n+1)/f.Commits - f.Records*n/f.Commits {
			batch = append(batch, f.next())
		}
		if err := t.process(batch); err != nil {
			return err
		}
		if err := t.commit(); err != nil {
			return err
		}
	}
	return t.checkpoint()
}

func (f *feed) next() engine.Record {
	i := f.made
	f.made++
	at := start.Add(time.Duration(float64(i)/float64(f.Records)*float64(f.Event)) - time.Duration(f.rnd.Int64N(int64(jitter))))
	user := max(0, i-f.rnd.IntN(f.Records)) / perUser
	id := i
	if i%repeats == repeats-1 {
		id = max(0, i-1-f.rnd.IntN(nearby))
	}
	return engine.Record{Key: fmt.Appendf(nil, "user-%010d", user), Value: scrambled(id), Time: at.UnixMilli()}
}

// scrambled returns an id of 16 bytes. The order of ids is not that of their numbers.
func scrambled(n int) []byte {
	x := uint64(n)
	for range 2 {
		x ^= x >> 31
		x *= 0x9e3779b97f4a7c15
	}
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, x), uint64(n))
}

// look measures the task when everything is written to disk and all garbage is collected.
func (t *task) look(event time.Duration, dir string) (s Sample, err error) {
	if err := t.settle(); err != nil {
		return s, err
	}
	s.Event, s.Records = event, t.next
	for _, live := range t.Stores().All() {
		s.Values = append(s.Values, live.Stats().Entries)
	}
	disk, _ := diskfree.Used(dir)
	runtime.GC() // twice, because the profile of allocations shows the state at the collection before
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	b := buffers()
	s.Values = append(s.Values, disk, int64(m.HeapAlloc)-b, b)
	return s, nil
}
